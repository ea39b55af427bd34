package client

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/exonode/exonode/api"
)

// Debug returns a node's recent log, metrics, profiles, settings and state, by file name. nodeID names any
// member; "" is the node that responds. cpu is the duration of the CPU profile; 0 omits it. It requires the
// operator role, but no quorum.
func (c *Client) Debug(ctx context.Context, nodeID string, cpu time.Duration) (map[string][]byte, error) {
	return post[map[string][]byte](ctx, c, "/v1/debug", api.DebugRequest{NodeID: nodeID, CPUSeconds: cpu.Seconds()})
}

// SetLogLevel sets a node's log level (debug, info, warn or error) until it restarts. nodeID and the
// requirements are as for Debug.
func (c *Client) SetLogLevel(ctx context.Context, nodeID, level string) error {
	_, err := post[struct{}](ctx, c, "/v1/log-level", api.LogLevelRequest{NodeID: nodeID, Level: level})
	return err
}

// RotateNodeKey replaces a node's identity and cosigning keys, and returns once the old ones are retired.
// nodeID is as for Debug. It requires the operator role and a quorum.
func (c *Client) RotateNodeKey(ctx context.Context, nodeID string) error {
	_, err := post[struct{}](ctx, c, "/v1/node-key", api.NodeKeyRequest{NodeID: nodeID})
	return err
}

// RotateNodeKeys is like RotateNodeKey for one or more members, and returns a result for each. If the policy requires
// approval, it opens one request for all that it can reach. Repeat the call once that is approved.
func (c *Client) RotateNodeKeys(ctx context.Context, nodeIDs []string) ([]api.NodeKeyResult, error) {
	if len(nodeIDs) == 0 { // the node would rotate its own keys
		return nil, nil
	}
	res, err := post[api.NodeKeyResponse](ctx, c, "/v1/node-key", api.NodeKeyRequest{NodeIDs: nodeIDs})
	return res.Nodes, err
}

// RotateSecret replaces the cluster's secret; both are texts as in a cluster file. It returns the IDs of the members
// that get the new one when they return. It requires the operator role and a quorum, and may be repeated.
func (c *Client) RotateSecret(ctx context.Context, current, next string) (missing []string, err error) {
	res, err := post[api.SecretResponse](ctx, c, "/v1/secret", api.SecretRequest{Current: current, Next: next})
	return res.Missing, err
}

// maxMaintenance is the maximum size of a response to post, in bytes.
const maxMaintenance = 64 << 20

// post calls a plain route whose request and response are JSON, and doesn't repeat it.
func post[A any](ctx context.Context, c *Client, path string, request any) (A, error) {
	return postAs[A](ctx, c, once, path, func(context.Context) any { return request })
}

// postAs is post in any mode. It calls request for each attempt, with the attempt's context. If request is nil, it
// sends a GET instead.
func postAs[A any](ctx context.Context, c *Client, m mode, path string, request func(context.Context) any) (A, error) {
	return postThen(ctx, c, m, path, request, func(A, *endpoint, http.Header) {})
}

// postThen is like postAs. It also passes a successful answer to then, with its origin and its header.
func postThen[A any](ctx context.Context, c *Client, m mode, path string, request func(context.Context) any, then func(A, *endpoint, http.Header)) (A, error) {
	return try(ctx, c.Reader, m, func(ctx context.Context, ep *endpoint) (answer A, err error) {
		var body bytes.Buffer
		encoder := json.NewEncoder(&body)
		encoder.SetEscapeHTML(false) // the node records parts of the text as they are
		method := http.MethodPost
		if request == nil {
			method = http.MethodGet
		} else if err := encoder.Encode(request(ctx)); err != nil {
			return answer, &api.Error{Code: api.Malformed, Message: err.Error()}
		}
		req, err := http.NewRequestWithContext(ctx, method, ep.base+path, &body)
		if err != nil {
			return answer, err
		}
		req.Header.Set("Content-Type", "application/json")
		if err := c.authorizeRequest(req); err != nil {
			return answer, err
		}
		//exonode:exempt the node records the call as auth.decision
		res, err := c.http.Do(req)
		if err != nil {
			return answer, err
		}
		defer res.Body.Close()
		c.passWarnings(res.Header)
		b, err := io.ReadAll(io.LimitReader(res.Body, maxMaintenance))
		if err != nil {
			return answer, err
		}
		if res.StatusCode != http.StatusOK {
			return answer, refusal(res, b)
		}
		if err := json.Unmarshal(b, &answer); err != nil {
			return answer, err
		}
		then(answer, ep, res.Header)
		return answer, nil
	})
}
