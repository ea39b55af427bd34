package server_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/node/server"
)

// TestContentTypeOfCalls checks the hint for curl, which sends JSON as a web form by default.
func TestContentTypeOfCalls(t *testing.T) {
	r := start(t, nil)
	for contentType, want := range map[string]int{
		"":                                  http.StatusUnsupportedMediaType,
		"application/x-www-form-urlencoded": http.StatusUnsupportedMediaType,
		"text/plain":                        http.StatusUnsupportedMediaType,
		"application/json":                  http.StatusOK,
		"Application/JSON;charset=UTF-8":    http.StatusOK,
		"application/json; charset=ascii":   http.StatusOK,
	} {
		header := map[string]string{}
		if contentType != "" {
			header["Content-Type"] = contentType
		}
		res, body := r.do(t, "POST", "/exonode.v1.LedgerService/Head", header, strings.NewReader("{}"))
		if res.StatusCode != want || want != http.StatusOK && !strings.Contains(body, "curl needs -H 'Content-Type: application/json'") {
			t.Errorf("%q: %s %s, want %d", contentType, res.Status, body, want)
		}
	}
}

// TestAuthorizationScheme checks the error for a token in another scheme. It must name the right
// scheme, and must not repeat the token.
func TestAuthorizationScheme(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	for _, value := range []string{"reader", "Token reader", "Basic cmVhZGVyOg==", "Bearer"} {
		res, body := r.do(t, "GET", "/v1/head", map[string]string{"Authorization": value}, nil)
		if res.StatusCode != http.StatusUnauthorized || !strings.Contains(body, "`Authorization: Bearer TOKEN`") || strings.Contains(body, "reader") {
			t.Errorf("%q: %s %s", value, res.Status, body)
		}
	}
}

// TestDeliveryConsent checks that Azure Event Grid gets the consent that it asks for before it
// delivers CloudEvents.
func TestDeliveryConsent(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	for token, want := range map[string]string{"submitter": "eventgrid.azure.net", "reader": "", "": ""} {
		header := make(http.Header)
		authorizeAs(header, token)
		res, body := r.do(t, "OPTIONS", "/v1/events", map[string]string{"Authorization": header.Get("Authorization"), "WebHook-Request-Origin": "eventgrid.azure.net"}, nil)
		if got := res.Header.Get("WebHook-Allowed-Origin"); got != want || (res.StatusCode == http.StatusOK) != (want != "") {
			t.Errorf("as %q: %s %q %s", token, res.Status, got, body)
		}
		if want != "" && (res.Header.Get("Allow") != "POST" || res.Header.Get("WebHook-Allowed-Rate") != "*") {
			t.Errorf("headers %v", res.Header)
		}
	}
}

func TestNameOfRegisteredKind(t *testing.T) {
	r := start(t, nil)
	c := exonodev1connect.NewCatalogServiceClient(r.http, r.url)
	_, err := c.RegisterKind(t.Context(), &exonodev1.RegisterKindRequest{Kind: &exonodev1.Kind{Name: "OrderPlaced"}})
	if e := wantCode(t, err, api.PayloadInvalid); e.Field != "data.kind" || !strings.Contains(e.Hint, "event.orderplaced") {
		t.Errorf("%+v", e)
	}
}
