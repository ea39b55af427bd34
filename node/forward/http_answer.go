package forward

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/exonode/exonode/api/otlp"
	"github.com/exonode/exonode/node/forward/webhook"
)

// answer is a receiver's response.
type answer struct {
	status     int
	retryAfter time.Duration
	body       []byte
}

// refusal is an answer other than full success. It has none of the receiver's text, which can repeat a header or a payload.
type refusal struct {
	webhook.RefusedError
	// content is set if the content or size of an entry may be the cause.
	content bool
	// blamesTime is set if the answer says that a record is too old or too new.
	blamesTime bool
	detail     string
}

func (r *refusal) Error() string {
	if r.detail == "" {
		return r.RefusedError.Error()
	}
	return fmt.Sprintf("%v (%s)", &r.RefusedError, r.detail)
}

func (r *refusal) Unwrap() error { return &r.RefusedError }

func refusesContent(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.content
}

func (a *answer) refusal(detail string) *refusal {
	return &refusal{
		RefusedError: webhook.RefusedError{Status: a.status, RetryAfter: a.retryAfter},
		blamesTime:   blamesTime.Match(a.body),
		detail:       detail,
	}
}

// judgeStatus applies the rules that all formats share.
func judgeStatus(a *answer) *refusal {
	switch a.status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		r := a.refusal("")
		r.content = a.retryAfter == 0 // with a delay, the condition is temporary: RFC 9110, section 15.5.14
		return r
	case http.StatusUnauthorized, http.StatusForbidden:
		return a.refusal("check the token in headers-file")
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusUnsupportedMediaType:
		return a.refusal("check the URL and the format")
	case http.StatusMultiStatus:
		return a.refusal("it may have refused some entries")
	}
	switch {
	case a.status/100 == 3:
		return a.refusal("redirects aren't followed: set the final URL")
	case a.status/100 != 2:
		return a.refusal("")
	case strings.HasPrefix(http.DetectContentType(a.body), "text/html"):
		return a.refusal("with a web page: check the URL")
	}
	return nil
}

// splunkCodes has codes from Splunk's page "Troubleshoot HTTP Event Collector". Many share the status 400.
var splunkCodes = map[int]struct {
	meaning string
	content bool
}{
	1:  {"the token is disabled", false},
	2:  {"headers-file needs `Authorization: Splunk TOKEN`", false},
	3:  {"headers-file needs `Authorization: Splunk TOKEN`", false},
	4:  {"the token in headers-file is invalid", false},
	6:  {"invalid data format", true},
	7:  {"the token may not write to the index", false},
	9:  {"the server is busy", false},
	10: {"turn off the token's indexer acknowledgement", false},
	12: {"the event is missing", true},
	13: {"the event is blank", true},
	15: {"invalid indexed fields", true},
	17: {"the URL is that of the health check", false},
}

// judgeSplunk ignores invalid-event-number. Not every receiver that sends it has kept the earlier events.
func judgeSplunk(a *answer) *refusal {
	r := judgeStatus(a)
	var body struct{ Code uint8 }
	if json.Unmarshal(a.body, &body) != nil || body.Code == 0 {
		return r
	}
	code, known := splunkCodes[int(body.Code)]
	if r == nil && !known { // a success with a warning
		return nil
	}
	if r == nil {
		r = a.refusal("")
	}
	r.detail = fmt.Sprint("Splunk's code ", body.Code)
	if known {
		r.detail += ": " + code.meaning
	}
	if a.status == http.StatusBadRequest && !code.content {
		r.content = false
	}
	return r
}

// judgeOTLP also reads a partial success: https://opentelemetry.io/docs/specs/otlp/#partial-success-1.
// That doesn't say which records were rejected, so finding them repeats some of the others.
func judgeOTLP(a *answer) *refusal {
	if r := judgeStatus(a); r != nil {
		return r
	}
	rejected, err := otlp.Rejected(a.body)
	if err != nil {
		return a.refusal("but not in OTLP: check the URL and the format")
	}
	if rejected == 0 {
		return nil
	}
	r := a.refusal("with rejected records")
	r.content = true
	return r
}
