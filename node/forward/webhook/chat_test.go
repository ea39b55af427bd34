package webhook

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func pending() *Request {
	return &Request{
		Cluster: "shop", Sequence: 7, Workspace: "prod", Kind: "payment.send", Actor: "ci", Subject: "a & b", Facts: map[string]string{"amount": "1500"},
		Lacks: "1 approval by approver", Approvers: []string{"ann"}, Command: "exonode request approve 7", Expires: time.Unix(0, 0).UTC(),
		Directions: Directions{URL: "https://console.invalid/ui/#inbox/7"},
	}
}

func body(t *testing.T, f Format, r *Request) string {
	b, err := json.Marshal(bodies[f](r))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestChatBodies(t *testing.T) {
	want := "Request 7 by `ci` in `shop/prod`: `payment.send` `a & b`, `amount = 1500`\nIt lacks `1 approval by approver`, and expires at 1970-01-01T00:00:00Z.\n" +
		"Approvers: `ann`\n`exonode request approve 7`\nhttps://console.invalid/ui/#inbox/7"
	var fields map[string]string
	if err := json.Unmarshal([]byte(body(t, Text, pending())), &fields); err != nil || len(fields) != 1 || fields["text"] != want {
		t.Errorf("got %q, want only the text %q: %v", fields, want, err)
	}

	var m struct {
		Type        string
		Attachments []struct {
			ContentType string
			Content     struct {
				Type string
				Body []struct {
					Type    string
					Inlines []struct{ Type, Text string }
				}
				Actions []struct{ Type, URL string }
			}
		}
	}
	if err := json.Unmarshal([]byte(body(t, Teams, pending())), &m); err != nil || m.Type != "message" || len(m.Attachments) != 1 ||
		m.Attachments[0].ContentType != "application/vnd.microsoft.card.adaptive" || m.Attachments[0].Content.Type != "AdaptiveCard" {
		t.Fatalf("%+v: %v", m, err)
	}
	card, shown := m.Attachments[0].Content, ""
	for _, block := range card.Body {
		for _, run := range block.Inlines {
			if block.Type == "RichTextBlock" && run.Type == "TextRun" {
				shown += run.Text
			}
		}
		shown += "\n"
	}
	if len(card.Actions) != 1 || card.Actions[0].Type != "Action.OpenUrl" || shown+card.Actions[0].URL != strings.ReplaceAll(want, "`", "") {
		t.Errorf("the card shows %q and %v", shown, card.Actions)
	}
}

// TestChatsGetNoMarkup puts markup into every text that a user chooses.
func TestChatsGetNoMarkup(t *testing.T) {
	const markup = "MARK` @channel <!here> <users/all> <at>x</at> [a](https://b.invalid) {{DATE(x)}} {{{DATE(x)}}\n# \u202e\\"
	spans := regexp.MustCompile("`[^`\n]+`")
	for _, outcome := range []string{"", markup} {
		r := &Request{
			Cluster: markup, Workspace: markup, Kind: markup, Subject: markup, Facts: map[string]string{markup: markup},
			Reasons: []string{markup}, Lacks: markup, Approvers: []string{markup}, Command: markup, Outcome: outcome,
		}
		if rest := spans.ReplaceAllString(r.chatText(), ""); strings.Contains(rest, "MARK") || strings.ContainsAny(rest, "`@#") {
			t.Errorf("outside code spans: %s", rest)
		}
		for _, f := range []Format{Text, Teams} {
			for _, active := range []string{`\u003c`, "https://", "{{DATE", "\u202e"} {
				if b := body(t, f, r); strings.Contains(b, active) {
					t.Errorf("%s has %s: %s", f, active, b)
				}
			}
		}
	}
}

func TestLongMessagesFit(t *testing.T) {
	r := pending()
	long := strings.Repeat("語", 5000)
	r.Actor, r.Workspace, r.Kind, r.Subject, r.Lacks, r.Command, r.Approvers[0] = long, long, long, long, long, long, long
	r.Reasons = []string{long, long}
	for _, value := range []string{"1", long} {
		for i := range 64 {
			r.Facts[fmt.Sprint("f", i)] = value
		}
		if text, card := r.chatText(), body(t, Teams, r); utf8.RuneCountInString(text) > 4000 || len(card) > 20_000 || !strings.HasSuffix(text, r.URL) {
			t.Errorf("the text has %d characters, and the card %d bytes", utf8.RuneCountInString(text), len(card))
		}
	}
}

func TestOnlyChatsNeedNoSecret(t *testing.T) {
	for format := range bodies {
		e, err := LoadFormatted(nil, "https://chat.invalid", format, "")
		if (err != nil) != (format == JSON) {
			t.Fatalf("%s: %v", format, err)
		} else if err != nil {
			continue
		}
		e.client.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
			if signature := r.Header.Get("Webhook-Signature"); signature != "" {
				t.Errorf("%s is signed without a secret: %s", format, signature)
			}
			return answer(http.StatusAccepted)
		})
		if err := e.Post(t.Context(), "id", nil, time.Now()); err != nil {
			t.Error(err)
		}
	}
	if _, err := LoadFormatted(nil, "https://chat.invalid", "slack", ""); !errors.Is(err, ErrFormat) {
		t.Error(err)
	}
}

func TestReasons(t *testing.T) {
	r := pending()
	r.Reasons = []string{"A large payment", "A new payee"}
	for f := range bodies {
		if got := body(t, f, r); !strings.Contains(got, "A large payment; A new payee") {
			t.Errorf("format %s: %s", f, got)
		}
	}
}

func TestErasureCaution(t *testing.T) {
	for f := range bodies {
		for workspace, want := range map[string]bool{"system": true, "prod": false} { // only acts take effect
			r := pending()
			r.Workspace, r.Kind, r.Subject = workspace, "chain.erase", "1550 entries"
			if got := body(t, f, r); strings.Contains(got, "can't be undone") != want || !strings.Contains(got, "1550 entries") {
				t.Errorf("format %s, workspace %s: %s", f, workspace, got)
			}
		}
	}
}
