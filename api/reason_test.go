package api_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake/csvjson"
)

func TestReasonTravels(t *testing.T) {
	sent := &api.Error{Code: api.TooLarge, Message: "m", Reason: "some", PayloadLimit: 100}
	err := fmt.Errorf("wrapped: %w", api.FromConnect(api.ToConnect(sent))) // the framed protocol uses the same message
	if api.ReasonOf(err) != "some" || api.PayloadLimitOf(err) != 100 {
		t.Errorf("as protobuf: %#v", api.AsError(err))
	}
	if b, _ := json.Marshal(sent.JSON()); string(b) != `{"code":"too_large","message":"m","reason":"some","payload_limit":100}` {
		t.Errorf("as JSON: %s", b)
	}
	if got := api.AsError(csvjson.NotUTF8()).Reason; got != "not_utf8" {
		t.Errorf("text in another encoding has the reason %q", got)
	}
}
