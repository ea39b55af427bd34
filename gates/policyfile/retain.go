package policyfile

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// This file reads, writes, compares and describes the list retain.

var retainFields = []string{"what", "for"}

const forever = "forever"

var errPeriod = errors.New("want a period such as 400d, 12h or 10m (minutes), or forever")

// FormatPeriod writes the period of a retain item as a document has it.
func FormatPeriod(d time.Duration) string {
	if d == gates.Forever {
		return forever
	}
	return FormatDuration(d)
}

// retain reads the document's retain items into p.
func (r *reader) retain(document item, p *gates.Policy) {
	p.Retain = merge(r, document, "retain", nil, gates.CompareRetentions, func(n *yaml.Node, path string) (x gates.Retention, _ bool) {
		before := len(r.problems)
		m := r.mapping(n, path, retainFields...)
		required(r, m, "what", &x.What, r.checked(gates.CheckWhat))
		required(r, m, "for", &x.For, r.period)
		if len(r.problems) > before {
			return x, false
		}
		if err := x.Check(); err != nil {
			r.problem(n, path, "%v", err)
		}
		r.selects(n, path, x.What)
		return x, false
	})
}

// period reads a period with its units. A bare number is refused: 400 must not be taken for seconds.
func (r *reader) period(n *yaml.Node, path string) time.Duration {
	if n.Value == forever {
		return gates.Forever
	}
	d, err := parseDuration(n.Value, gates.MaxRetention, gates.MaxRetention)
	switch {
	case n.Kind != yaml.ScalarNode || errors.Is(err, errDuration):
		r.problem(n, path, "%v", errPeriod)
	case err != nil:
		r.problem(n, path, "%v", err)
	case d < gates.MinRetention:
		r.problem(n, path, "want at least 1m, or forever")
	}
	return d
}

// doubtRetain warns about items that may not do what their author expects.
func (r *reader) doubtRetain(p *gates.Policy) {
	for _, x := range p.Retain {
		name := "retain[" + x.What + "]"
		_, kind := (&chain.Cutoff{What: x.What}).Selects()
		if catalog.ValidName(kind) && p.UnknownKinds != gates.AcceptUnknown && !r.exists(p, kind) && !slices.Contains(p.Declared(), kind) {
			r.doubtOf(name, kind+" is not a known kind: check its spelling, since its events may otherwise fall under a wider item")
		}
		if x.For != gates.Forever && x.For < time.Hour && p.Environment == gates.Production {
			r.doubtOf(name, fmt.Sprintf("these payloads expire after %d minutes: m is not months, so write a longer period in days, such as 400d", x.For/time.Minute))
		}
	}
}

func writeRetain(root *mapping, list []gates.Retention) {
	if len(list) == 0 {
		return
	}
	root.add("retain", items(list, nil, nil, func(*mapping, *gates.Retention) {}, func(m *mapping, x *gates.Retention) {
		m.Style = yaml.FlowStyle
		m.name("what", x.What)
		m.name("for", FormatPeriod(x.For))
	}))
}

func (v *values) retain(list []gates.Retention) {
	v.section++
	for _, x := range list {
		v.add("retain["+x.What+"].for", FormatPeriod(x.For))
	}
}

func retainSchema() object {
	s := described("The selected payloads expire after a period.", retainFields, object{
		"what": object{"description": "A kind (app.deploy), a family (app.*) or *. A workspace may come first (debug/*).", "type": "string"},
		"for":  object{"description": "The period, such as 400d or 12h, or forever.", "type": "string", "minLength": 2, "pattern": `^(forever|(\d+d)?(\d+h)?(\d+m)?(\d+s)?)$`},
	})
	s["required"] = retainFields
	return list("When payloads expire. A narrower item overrides a wider one; otherwise, the longest period applies.", gates.MaxRetentions, s)
}
