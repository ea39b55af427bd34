package gates

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/fields"
)

// Retention is an item of a policy's retain list. The payloads that it selects expire after a period.
// chain.Sweep.RuleOf says which item applies if several select a payload.
type Retention struct {
	// What has the same forms as in a Protection.
	What string
	// For is the period in whole seconds, or Forever.
	For time.Duration
}

// Limits on the retain list.
const (
	// Forever is the period of payloads that never expire.
	Forever time.Duration = 0
	// MinRetention and MaxRetention limit all other periods.
	MinRetention = time.Minute
	MaxRetention = 36_500 * 24 * time.Hour
	// MaxRetentions limits the number of items.
	MaxRetentions = chain.MaxCutoffs
)

// Check returns an error if r can't be part of a policy.
func (r *Retention) Check() error {
	if err := CheckWhat(r.What); err != nil {
		return err
	}
	switch workspace, kinds := (&chain.Cutoff{What: r.What}).Selects(); {
	case workspace == catalog.SystemWorkspace:
		return errors.New("entries in workspace system never expire")
	case kinds == catalog.KindGovernanceCall:
		return errors.New("the arguments of a call expire with the call's kind: name that kind instead")
	case catalog.Reserved(kinds):
		return errors.New("kinds under chain.* and governance.* belong to the cluster, and never expire")
	case r.For != Forever && (r.For < MinRetention || r.For > MaxRetention || r.For%time.Second != 0):
		return errors.New("for: want whole seconds from 1m to 36500d, or forever")
	}
	return nil
}

// CompareRetentions orders items by What.
func CompareRetentions(a, b Retention) int { return strings.Compare(a.What, b.What) }

func (p *Policy) checkRetain() error {
	return checkSorted("retain", p.Retain, MaxRetentions, CompareRetentions, (*Retention).Check)
}

// Expires reports whether the policy lets any payload expire.
func (p *Policy) Expires() bool { return p != nil && p.ShortestRetention() != Forever }

// ShortestRetention returns the shortest period of the retain list, or Forever.
func (p *Policy) ShortestRetention() time.Duration {
	shortest := Forever
	for _, r := range p.Retain {
		if r.For != Forever && (shortest == Forever || r.For < shortest) {
			shortest = r.For
		}
	}
	return shortest
}

// Cutoffs returns the rules of a sweep at a time, in Unix nanoseconds.
func (p *Policy) Cutoffs(clock int64) []chain.Cutoff {
	var rules []chain.Cutoff
	for _, r := range p.Retain {
		rule := chain.Cutoff{What: r.What}
		if r.For != Forever {
			rule.Before = max(clock-int64(r.For), 0)
		}
		rules = append(rules, rule)
	}
	return rules
}

func (r *Retention) write(w *policyWriter) {
	w.text("what", r.What)
	if r.For == Forever {
		w.text("for", "forever")
	} else {
		w.text("for", strconv.FormatInt(int64(r.For/time.Second), 10)+"s")
	}
}

// readRetention isn't strict: DecodePolicy encodes the result again and compares it.
func readRetention(r *fields.Reader) Retention {
	seconds, _ := strconv.ParseUint(strings.TrimSuffix(r.Text("for"), "s"), 10, 32) // "forever" is 0
	return Retention{What: r.Text("what"), For: time.Duration(seconds) * time.Second}
}
