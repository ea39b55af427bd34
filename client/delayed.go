package client

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
)

const (
	// signsSilence is how long a node that has begun to send signs of life may be silent. It sends one every five seconds.
	signsSilence = 15 * time.Second
	// maxDelayedHead limits the line with the status and the headers.
	maxDelayedHead = 64 << 10
)

// errDelayedHead counts as a broken connection: the call's outcome is unknown.
var errDelayedHead = fmt.Errorf("the delayed response has no status: %w", io.ErrUnexpectedEOF)

// AskForSigns returns a transport that asks nodes for signs of life, so that proxies don't end slow requests. It returns
// the response that follows the signs. A [Client] does this by itself. Use it for other requests, such as a monitor's.
func AskForSigns(next http.RoundTripper) http.RoundTripper { return unwrapper{next} }

// unwrapper is the transport of AskForSigns. docs/API.md has the format, under "Behind a proxy".
type unwrapper struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (u unwrapper) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		return u.next.RoundTrip(r)
	}
	asking := *r
	asking.Header = r.Header.Clone()
	asking.Header.Set("Accept", cmp.Or(r.Header.Get("Accept"), "*/*")+", "+api.DelayedType)
	res, err := u.next.RoundTrip(&asking)
	if err != nil {
		return nil, err
	}
	mediaType, _, _ := strings.Cut(res.Header.Get("Content-Type"), ";") // a proxy may add a charset
	if mediaType != api.DelayedType {
		return res, nil
	}
	if err := unwrap(res); err != nil {
		_ = res.Body.Close() // it was only read
		return nil, err
	}
	return res, nil
}

// asksForSigns reports whether a request has passed an unwrapper, and got its header.
func asksForSigns(r *http.Request) bool {
	return strings.HasSuffix(r.Header.Get("Accept"), api.DelayedType)
}

// unwrap turns a delayed response into the one that it contains.
func unwrap(res *http.Response) error {
	rest := bufio.NewReaderSize(res.Body, maxDelayedHead)
	line, err := afterSigns(rest, res.Body)
	if err != nil {
		return err
	}
	var head struct {
		Status int
		Header http.Header
	}
	if json.Unmarshal(line, &head) != nil || head.Status < http.StatusOK {
		return errDelayedHead
	}
	res.StatusCode = head.Status
	res.Status = fmt.Sprintf("%d %s", head.Status, http.StatusText(head.Status))
	// The other outer headers stay, since they may reveal a proxy.
	res.Header.Del("Content-Type")
	res.Header.Del("Content-Length")
	maps.Copy(res.Header, head.Header)

	var body io.Reader = rest
	res.ContentLength = -1
	if n, err := strconv.ParseInt(res.Header.Get("Content-Length"), 10, 64); err == nil {
		res.ContentLength = n
		body = &sizedReader{body, n}
	}
	// The transport has asked for gzip, but can't see it in here.
	if res.Header.Get("Content-Encoding") == "gzip" {
		if body, err = gzip.NewReader(body); err != nil {
			return unexpected(err)
		}
		res.Header.Del("Content-Encoding")
		res.Header.Del("Content-Length")
		res.ContentLength = -1
	}
	res.Body = struct {
		io.Reader
		io.Closer
	}{body, res.Body}
	return nil
}

// afterSigns returns the first line that isn't empty. If the signs stop, it closes body, from which r reads.
func afterSigns(r *bufio.Reader, body io.Closer) ([]byte, error) {
	// A proxy may pass the headers on, and hold the body. So silence means nothing until a sign has come through.
	if _, err := r.Peek(1); err != nil {
		return nil, unexpected(err)
	}
	silence := time.AfterFunc(signsSilence, func() { _ = body.Close() }) // the read then fails
	for {
		line, err := r.ReadSlice('\n')
		if !silence.Stop() {
			return nil, errStalled
		}
		if err != nil {
			return nil, unexpected(err)
		}
		if len(line) > 1 {
			return line, nil
		}
		silence.Reset(signsSilence)
	}
}

// unexpected returns the error of a read that needed more bytes.
func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// sizedReader fails if a body ends early. A proxy that speaks HTTP/1.0 to the node can't notice that, and a part of a
// protobuf message can be a valid message.
type sizedReader struct {
	body io.Reader
	left int64
}

// Read implements io.Reader.
func (s *sizedReader) Read(p []byte) (int, error) {
	n, err := s.body.Read(p)
	s.left -= int64(n)
	if s.left > 0 {
		return n, unexpected(err)
	}
	return n, err
}
