package years

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
)

// payloadParts matches an entry's envelope, and the payload in its readable form. The customer's events have none of their own.
var payloadParts = regexp.MustCompile(`,"envelope":"[^"]*"|,"payload":\{\}`)

// checkForgeries removes one thing at a time from this month's extract, before the customer checks the honest one. It removes
// each payload and each new step that a later one follows. Once a year, it also removes each event.
func (c *customer) checkForgeries() {
	lines := slices.Collect(strings.Lines(string(sure(os.ReadFile(c.extract(c.months))))))
	steps := stepsIn(c.extract(c.months))
	known := steps // the trust file is newer than some of the first month's
	if c.months > 1 {
		known = stepsIn(c.extract(c.months - 1))
	}
	for i, line := range lines {
		var l struct {
			Header, Envelope, Step string
			Explains               bool
		}
		must(json.Unmarshal([]byte(line), &l))
		isEvent := l.Header != "" && !l.Explains
		if isEvent && l.Envelope != "" {
			c.refuses("a payload", 5, slices.Replace(slices.Clone(lines), i, i+1, payloadParts.ReplaceAllString(line, "")))
		}
		without := slices.Delete(slices.Clone(lines), i, i+1)
		if isEvent && c.months%monthsPerYear == monthsPerYear/2 { // growth measures at a year's end, and counts that week's commands
			c.refuses("an event", 1, without)
		}
		if l.Step != "" && !slices.Contains(known, l.Step) && l.Step != steps[len(steps)-1] {
			c.refuses("a step", 1, without)
		}
	}
}

// refuses fails the story unless the customer's check of an extract that lacks something ends with a status.
func (c *customer) refuses(what string, status int, lines []string) {
	file := c.in("customer-forged.jsonl")
	write(file, []byte(strings.Join(lines, "")))
	if r := c.offline("verify", "--file", file, "--trust", c.firstTrust()); r.status != status {
		failf("in month %d, an extract without %s has the status %d: %v", c.months, what, r.status, r)
	}
	c.refused[what]++
}
