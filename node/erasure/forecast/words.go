package forecast

import (
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/plural"
)

const pausedNote = "Expiry is paused, so nothing expires until an operator resumes it."

// expiry returns the preview of a change that lets the payloads of a census expire.
func (c *Chain) expiry(t *census) api.Deletion {
	d := c.newDeletion()
	d.PayloadCounts = t.total
	d.Periods = t.periods
	d.Summary = "No payload would expire at once."
	if d.Payloads > 0 {
		d.Summary = plural.Long(d.Payloads, "payload") + " would expire at once, and could not be brought back."
	}
	if d.Later > 0 {
		d.Summary += fmt.Sprintf(" %s would be erased later, from %s on.", plural.Long(d.Later, "payload"), timeText(d.Next))
	}
	t.deleted.addTo(&d)
	note(&d, d.Needed, "payload", "Open requests, calls or reviews keep %s past the period, but only until they end.")
	return d
}

// note adds a sentence about a number of things, unless that is 0.
func note(d *api.Deletion, n uint64, thing, sentence string) {
	if n > 0 {
		d.Notes = append(d.Notes, fmt.Sprintf(sentence, plural.Long(n, thing)))
	}
}

func (c *Chain) paused() bool {
	_, paused := c.State.Jump()
	return paused
}

func (c *Chain) notePause(d *api.Deletion) {
	if c.paused() {
		d.Notes = append(d.Notes, pausedNote)
	}
}

// Sentence turns a message that begins with an English word into a sentence.
func Sentence(message string) string { return strings.ToUpper(message[:1]) + message[1:] + "." }

func timeText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
