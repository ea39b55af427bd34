package runout

import (
	"crypto/x509"
	"fmt"
	"time"

	"github.com/exonode/exonode/internal/host/diskspace"
)

const (
	day = 24 * time.Hour
	// longestLead limits how long before its end something shows.
	longestLead = 30 * day
	// renewalLead is later than cert-manager's usual 15 days, but leaves a weekly reader two chances.
	renewalLead = 14 * day
	// longestLeaf is the longest life of a certificate that public authorities have issued since 2020.
	longestLeaf = 398 * day
	// imminent is how near harm to the whole cluster must be for a warning.
	imminent = 7 * day
)

// never is later than any date that matters.
var never = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// Period is the life of something. From is zero if it is unknown.
type Period struct {
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero"`
}

// lasting is the life of something that doesn't expire.
var lasting = Period{Until: never}

// Validity returns the life of a certificate.
func Validity(c *x509.Certificate) Period { return Period{From: c.NotBefore, Until: c.NotAfter} }

// dueFrom returns the time from which the end needs attention: the last quarter of the life, but at most longestLead.
func (p Period) dueFrom() time.Time {
	return p.Until.Add(-min(p.Until.Sub(p.From)/4, longestLead))
}

func (p Period) due(now time.Time) bool { return !now.Before(p.dueFrom()) }

// unrenewed is due for a certificate. It leaves time for a program's routine renewal, unless the certificate lasts too
// long for one, as an authority's does.
func (p Period) unrenewed(now time.Time) bool {
	return p.due(now) && (p.Until.Sub(now) <= renewalLead || p.Until.Sub(p.From) > longestLeaf)
}

func (p Period) over(now time.Time) bool { return !now.Before(p.Until) }

// pressing reports whether an end that harms the whole cluster deserves a warning.
func (p Period) pressing(now time.Time) bool { return p.due(now) && p.Until.Sub(now) <= imminent }

// shorter returns the period that ends first.
func shorter(a, b Period) Period {
	if b.Until.Before(a.Until) {
		return b
	}
	return a
}

// lifeOf returns the life of what an entry has created with an expiry, in Unix nanoseconds. It reads the entry only if
// the end is near. If that fails, the life begins at otherwise.
func (in *Input) lifeOf(sequence uint64, expires int64, otherwise time.Time) Period {
	if expires == 0 {
		return lasting
	}
	p := Period{Until: time.Unix(0, expires)}
	if !p.due(in.Now) {
		return p
	}
	p.From = in.TimeOf(sequence)
	if p.From.IsZero() {
		p.From = otherwise
	}
	return p
}

// expiry returns a phrase such as "expires at 2027-03-01T09:00:00Z, in 20 days".
func (p Period) expiry(now time.Time) string {
	if p.over(now) {
		return "expired at " + date(p.Until)
	}
	return "expires at " + moment(p.Until, now)
}

// moment returns a future time, and how far away it is.
func moment(t, now time.Time) string {
	return fmt.Sprintf("%s, in %s", date(t), diskspace.Roughly(t.Sub(now)))
}

func date(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// length returns the period's length as commands take it, such as "90d".
func (p Period) length() string {
	if p.From.IsZero() {
		return "DURATION"
	}
	d := p.Until.Sub(p.From).Round(time.Second)
	switch {
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}
