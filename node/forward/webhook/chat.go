package webhook

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/text/wording"
)

// Format is the form of a message's body.
type Format string

const (
	// JSON has the request as data, for programs. Its messages are always signed.
	JSON Format = "json"
	// Text has only the field text, for Google Chat, Mattermost and Slack. Google Chat refuses unknown fields, and
	// Mattermost takes a field type for the type of its post.
	Text Format = "text"
	// Teams is an Adaptive Card, for a workflow of Microsoft Teams. Such a workflow posts only attachments.
	Teams Format = "teams"
)

// bodies return the value to send as JSON, by format.
var bodies = map[Format]func(*Request) any{
	JSON:  func(r *Request) any { return r.message() },
	Text:  func(r *Request) any { return object{"text": r.chatText()} },
	Teams: func(r *Request) any { return r.card() },
}

type object = map[string]any

// span is a part of a line. Users have chosen the text of a quoted one.
type span struct {
	text   string
	quoted bool
}

func plain(format string, args ...any) span { return span{text: fmt.Sprintf(format, args...)} }

// inert replaces what a chat interprets even in quoted text. Entities won't do, since only Slack decodes them.
var inert = strings.NewReplacer(
	"`", "'", // ends a code span
	"<", "‹", ">", "›", // mentions and links: <!channel>, <users/all>, <at>, <URL|label>
	"://", "[:]//", // Slack links a URL inside a code span
)

// braces matches a run of them. A card replaces {{DATE()}}, also after further braces.
var braces = regexp.MustCompile(`\{\{+`)

func quoted(text string) span {
	apart := func(run string) string { return strings.Join(strings.Split(run, ""), " ") }
	return span{shorten(braces.ReplaceAllStringFunc(inert.Replace(wording.Visible(text)), apart)), true}
}

// factsRoom limits the characters of a message's facts, so that the message has fewer than 4,000. Chats refuse or
// split longer ones, and a split can cut a code span open.
const factsRoom = 1200

// lines returns what a chat shows, without the link.
func (r *Request) lines() [][]span {
	first := []span{plain("Request %d by ", r.Sequence), quoted(r.Actor), plain(" in "), quoted(r.Cluster + "/" + r.Workspace), plain(": "), quoted(r.Kind)}
	if r.Subject != "" {
		first = append(first, plain(" "), quoted(r.subject()))
	}
	room := factsRoom
	for _, name := range slices.Sorted(maps.Keys(r.Facts)) {
		if r.Facts[name] == "" {
			continue
		}
		fact := quoted(name + " = " + r.Facts[name])
		room -= len([]rune(fact.text)) + len(", ``")
		if room < 0 {
			first = append(first, plain(", and more facts"))
			break
		}
		first = append(first, plain(", "), fact)
	}
	switch {
	case r.ended():
		return [][]span{first, {plain("Outcome: "), quoted(r.Outcome)}}
	case r.Lacks == "":
		return [][]span{first, {plain(approved)}}
	}
	// Names are quoted too: Mattermost finds a mention in the valid name "a.@all".
	lines := [][]span{first, {plain("It lacks "), quoted(r.Lacks), plain(", and expires at %s.", r.Expires.Format(time.RFC3339))}}
	if len(r.Reasons) > 0 {
		lines = slices.Insert(lines, 1, []span{plain("Held for: "), quoted(strings.Join(r.Reasons, "; "))})
	}
	if r.caution() != "" {
		lines = slices.Insert(lines, 1, []span{{text: r.caution()}})
	}
	if len(r.Teams) == 0 && len(r.Approvers) > 0 {
		lines = append(lines, []span{plain("Approvers: "), quoted(wording.Names(r.Approvers))})
	}
	return append(lines, []span{quoted(r.Command)})
}

// chatText returns the message in the markup that Google Chat, Mattermost and Slack share. The link is a bare URL,
// which all three recognise.
func (r *Request) chatText() string {
	var b strings.Builder
	for _, line := range r.lines() {
		for _, s := range line {
			if s.quoted && s.text != "" { // two backticks would pair up with later ones
				s.text = "`" + s.text + "`"
			}
			b.WriteString(s.text)
		}
		b.WriteByte('\n')
	}
	return strings.TrimSuffix(b.String()+r.URL, "\n")
}

// card returns the message for Teams. It uses text runs, since text blocks and facts interpret Markdown. Version 1.2
// is the first with text runs.
func (r *Request) card() object {
	var body []object
	for _, line := range r.lines() {
		var runs []object
		for _, s := range line {
			run := object{"type": "TextRun", "text": s.text}
			if s.quoted {
				run["fontType"] = "Monospace"
			}
			runs = append(runs, run)
		}
		body = append(body, object{"type": "RichTextBlock", "inlines": runs})
	}
	card := object{"type": "AdaptiveCard", "version": "1.2", "$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "body": body}
	if r.URL != "" {
		card["actions"] = []object{{"type": "Action.OpenUrl", "title": fmt.Sprint("Open request ", r.Sequence), "url": r.URL}}
	}
	return object{"type": "message", "attachments": []object{{"contentType": "application/vnd.microsoft.card.adaptive", "content": card}}}
}
