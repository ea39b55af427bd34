package idtoken

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// GitHub requests the ID token of a GitHub Actions job. The job finds requestURL and requestToken in its environment.
func GitHub(ctx context.Context, requestURL, requestToken, audience string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, requestURL, nil)
	if err != nil {
		return "", fmt.Errorf("request the job's ID token: %w", err)
	}
	query := req.URL.Query()
	query.Set("audience", audience)
	req.URL.RawQuery = query.Encode()
	req.Header.Set("Authorization", "Bearer "+requestToken)
	res, err := clientFor(requestURL, network).Do(req)
	if err != nil {
		return "", fmt.Errorf("request the job's ID token: %w", err)
	}
	defer res.Body.Close()
	var answer struct{ Value string }
	if res.StatusCode != http.StatusOK || json.NewDecoder(res.Body).Decode(&answer) != nil || answer.Value == "" {
		return "", fmt.Errorf("request the job's ID token: the response has none (%s)", res.Status)
	}
	return answer.Value, nil
}
