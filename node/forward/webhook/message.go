package webhook

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/text/wording"
)

// Request is the data of a message; see docs/API.md. It never contains the event's payload.
type Request struct {
	Cluster  string `json:"cluster"`
	Sequence uint64 `json:"sequence"`
	// Hash is that of the request's entry. Unlike the sequence, it is unique across clusters and recoveries.
	Hash chain.Hash `json:"-"`
	// For a permit, Workspace, Kind and Subject are those of the operation to allow.
	Workspace string    `json:"workspace"`
	Kind      string    `json:"kind"`
	Subject   string    `json:"subject,omitempty"`
	Permit    bool      `json:"permit,omitempty"`
	Actor     string    `json:"actor"`
	Opened    time.Time `json:"opened"`
	Expires   time.Time `json:"expires"`
	Directions

	// These fields are set while the request is pending. Lacks is "" once it is approved.
	Facts     map[string]string `json:"facts,omitempty"`
	Reasons   []string          `json:"reasons,omitempty"` // the descriptions of the policy's items that apply
	Lacks     string            `json:"lacks,omitempty"`
	Teams     []wording.Team    `json:"teams,omitempty"`
	Approvers []string          `json:"approvers,omitempty"`
	Command   string            `json:"command,omitempty"`

	// These fields are set once it has ended. Entry records the end, at the time Ended. State is that of the
	// event, and Outcome a phrase such as "was rejected by anna: not on a Friday".
	Entry   uint64    `json:"entry,omitempty"`
	Ended   time.Time `json:"-"`
	State   string    `json:"state,omitempty"`
	Outcome string    `json:"outcome,omitempty"`
}

// Directions help a reader to find a request and its subject. They come from the sending node, not from the chain.
type Directions struct {
	// URL is the request's page in the console.
	URL string `json:"url,omitempty"`
	// Node has the name, address and ID of the node that is the subject, if there is one.
	Node string `json:"node,omitempty"`
}

// message is the body of a delivery in the format JSON.
type message struct {
	Type      string    `json:"type"`
	Timestamp time.Time `json:"timestamp"`
	Text      string    `json:"text"`
	Data      *Request  `json:"data"`
}

func (r *Request) ended() bool { return r.Outcome != "" }

func (r *Request) subject() string { return cmp.Or(r.Node, r.Subject) }

// event returns what a message about the request's current state reports, and when that happened.
func (r *Request) event() (what string, at time.Time) {
	if r.ended() {
		return "ended", r.Ended
	}
	return "opened", r.Opened
}

// messageID is the same for all attempts and leaders.
func (r *Request) messageID() string {
	what, _ := r.event()
	return fmt.Sprintf("msg_%x_%s", r.Hash[:16], what)
}

func (r *Request) message() message {
	what, at := r.event()
	return message{Type: "request." + what, Timestamp: at, Text: strings.TrimSuffix(r.text()+"\n"+r.URL, "\n"), Data: r}
}

const approved = "It is approved, and has not committed yet."

// caution returns a sentence for the approvers of an erasure, or "". Its reason and entries are payload, so they stay out.
func (r *Request) caution() string {
	if r.Workspace != catalog.SystemWorkspace || r.Kind != catalog.KindChainErase {
		return ""
	}
	return "This deletes their payloads, and can't be undone. Headers stay. Open the request for the reason, kinds and times."
}

func (r *Request) text() string {
	what := literal(r.Kind)
	if r.Subject != "" {
		what += " " + literal(r.subject())
	}
	for _, name := range slices.Sorted(maps.Keys(r.Facts)) {
		if r.Facts[name] != "" {
			what += ", " + literal(name+" = "+r.Facts[name])
		}
	}
	text := fmt.Sprintf("Request %d by %s in %s: %s\n", r.Sequence, literal(r.Actor), literal(r.Cluster+"/"+r.Workspace), what)
	switch {
	case r.ended():
		return text + "Outcome: " + literal(r.Outcome)
	case r.Lacks == "":
		return text + approved
	}
	if r.caution() != "" {
		text += r.caution() + "\n"
	}
	if len(r.Reasons) > 0 {
		text += "Held for: " + literal(strings.Join(r.Reasons, "; ")) + "\n"
	}
	text += fmt.Sprintf("It lacks %s, and expires at %s.\n", r.Lacks, r.Expires.Format(time.RFC3339))
	if len(r.Teams) == 0 && len(r.Approvers) > 0 {
		text += "Approvers: " + wording.Names(r.Approvers) + "\n"
	}
	return text + "`" + r.Command + "`"
}

// markup replaces what would end a code span, and what Slack and Google Chat interpret even inside one.
var markup = strings.NewReplacer("`", "'", "&", "&amp;", "<", "&lt;", ">", "&gt;")

// literal returns a user's text as a code span, in which chats see no mentions or formatting.
func literal(text string) string { return "`" + markup.Replace(shorten(wording.Visible(text))) + "`" }

// shorten cuts a long text, since chats refuse large messages.
func shorten(text string) string {
	const most = 300
	if all := []rune(text); len(all) > most {
		return string(all[:most]) + "…"
	}
	return text
}
