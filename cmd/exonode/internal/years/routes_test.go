package years

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/timing/wait"
)

// A route is the way in which a service submits.
type route int

const (
	overHTTP route = iota
	withClient
)

// send submits events concurrently at this week's entrance, and returns an error or nil for each.
func (s *services) send(orders []order) []error {
	transport := &http.Transport{TLSClientConfig: s.certificates.clientTLS(), ForceAttemptHTTP2: true, MaxConnsPerHost: 1}
	defer transport.CloseIdleConnections()
	errs := make([]error, len(orders))
	var sending sync.WaitGroup
	for i, o := range orders {
		if o.from.route == overHTTP {
			sending.Go(func() { errs[i] = s.post(transport, o) })
			continue
		}
		secure := s.certificates.clientTLS()
		if cert := o.from.certificate; cert != nil {
			secure.Certificates = []tls.Certificate{{Certificate: [][]byte{cert.Raw}, PrivateKey: cert.key}}
		}
		c := s.cluster.connectWith(s.cluster.entrance, secure, o.from.token.text)
		sending.Go(func() {
			defer c.Close()
			_, errs[i] = c.Append(s.ctx, o.event)
		})
	}
	sending.Wait()
	return errs
}

// post submits a CloudEvent. It retries while the cluster is unavailable, as during an election.
func (s *services) post(transport http.RoundTripper, o order) error {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	for {
		status, body, err := s.postOnce(ctx, transport, o)
		switch {
		case err != nil:
			return err
		case status < http.StatusMultipleChoices:
			return nil
		case status < http.StatusInternalServerError || !wait.For(ctx, time.Second/10):
			return refusalIn(status, body)
		}
	}
}

func refusalIn(status int, body []byte) error {
	refusal := new(api.Error)
	if err := json.Unmarshal(body, refusal); err != nil {
		return fmt.Errorf("HTTP status %d: %s", status, body)
	}
	return refusal
}

func (s *services) postOnce(ctx context.Context, transport http.RoundTripper, o order) (status int, body []byte, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+s.cluster.entrance.api+"/v1/events", bytes.NewReader(o.event.Payload))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Authorization", "Bearer "+o.from.token.text)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Ce-Specversion", "1.0")
	req.Header.Set("Ce-Workspace", o.event.Workspace)
	req.Header.Set("Ce-Source", o.event.Source)
	req.Header.Set("Ce-Type", o.event.Kind)
	req.Header.Set("Ce-Id", o.event.ID)
	res, err := transport.RoundTrip(req)
	if err != nil {
		return 0, nil, err
	}
	defer res.Body.Close()
	body, err = io.ReadAll(res.Body)
	return res.StatusCode, body, err
}
