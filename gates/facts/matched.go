package facts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Matched tells people which values make a condition hold, as in `program "git", subcommand "push"`. It leaves out
// negations, has and all, so it can be "" for a condition that holds.
func (r *Reading) Matched(c *Condition) string {
	values, _ := r.matched(c, "")
	return strings.Join(slices.Compact(values), ", ")
}

// matched follows the first alternative that holds. list is the name of the innermost enclosing exists.
func (r *Reading) matched(c *Condition, list string) (values []string, holds bool) {
	name := cmp.Or(c.name, list)
	switch c.op {
	case "||":
		if values, holds = r.matched(c.operands[0], list); holds {
			return values, true
		}
		return r.matched(c.operands[1], list)
	case "&&":
		if values, holds = r.matched(c.operands[0], list); holds {
			if more, holds := r.matched(c.operands[1], list); holds {
				return append(values, more...), true
			}
		}
		return nil, false
	}
	if r.eval(c, false).answer != Yes {
		return nil, false
	}
	switch c.op {
	case "!", "has", "all":
	case "exists":
		for _, at := range r.places(c) {
			if r.flaw(at) != "" {
				continue
			} else if r.payload.starts(at, '[') {
				at.from++
			}
			for from, to := range r.payload.within(at.from, at.to) {
				r.elements = append(r.elements, place{from, to})
				values, holds = r.matched(c.operands[0], name)
				if r.elements = r.elements[:len(r.elements)-1]; holds {
					return values, true
				}
			}
		}
	default:
		for _, v := range r.values(c) {
			passes := func(t test) bool { answer, _ := t.on(&v, r.strict); return answer == Yes }
			if c.op == "!=" || slices.ContainsFunc(r.testsOf(c, c.op), passes) {
				return []string{fmt.Sprintf("%s %q%s", name, clip(v.text, 100), c.criterion())}, true
			}
		}
	}
	return nil, true
}

// criterion returns what a comparison looks for, unless the value that it has found says that.
func (c *Condition) criterion() string {
	text, isText := unquote(c.literal)
	switch {
	case c.op == "in", c.op == "==", isText && text == "":
		return ""
	case isText:
		return fmt.Sprintf(" (%s '%s')", c.op, clip(text, 40))
	}
	return fmt.Sprintf(" (%s %s)", c.op, c.literal)
}

func clip(text string, runes int) string {
	if start := fmt.Sprintf("%.*s", runes, text); start != text {
		return start + "…"
	}
	return text
}
