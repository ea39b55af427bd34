package gocode

import (
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

var (
	// sqlEvident matches text that is a writing statement, whichever function receives it.
	sqlEvident = regexp.MustCompile(`^(insert (\w+ ){0,2}into \S+.*(values|select|set)|replace into|merge into|update \S+( \S+){0,3} set .*=|delete from \S+( where|;|$)|(create|alter|drop|truncate) (table|index|unique index|view|trigger) )`)
	verbs      = regexp.MustCompile(`%[-+# 0-9.\[\]]*[a-zA-Z%]`)
)

// judgeStatement returns whether a string, or a prepared statement, changes data.
func (p *program) judgeStatement(v ssa.Value, in *frame) truth {
	writes := no
	for _, text := range p.statements(v, in) {
		writes = max(writes, judgeSQL(text))
	}
	return writes
}

// statements returns the texts that a string or a prepared statement may have, with holes.
func (p *program) statements(v ssa.Value, in *frame) []string {
	if all := (&composer{program: p, busy: map[origin]bool{}}).texts(v, in); len(all) > 0 {
		return all
	}
	return []string{hole}
}

// composer puts the parts of a statement together.
type composer struct {
	*program
	busy  map[origin]bool // a text can grow in a loop
	steps int
}

func (c *composer) texts(v ssa.Value, in *frame) (all []string) {
	for _, o := range c.origins(v, in) {
		if !c.busy[o] {
			c.busy[o] = true
			all = append(all, c.compose(o)...)
			delete(c.busy, o)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (c *composer) compose(o origin) []string {
	if k, ok := o.value.(*ssa.Const); ok {
		if constantOf(k, constant.String) != nil {
			return []string{constant.StringVal(k.Value)}
		}
		return []string{""}
	}
	c.steps++
	if c.steps > 5*followed {
		return []string{hole}
	}
	switch v := o.value.(type) {
	case *ssa.Parameter:
		c.ask(v)
	case *ssa.BinOp:
		return concat(c.texts(v.X, o.in), c.texts(v.Y, o.in))
	case *ssa.UnOp: // only this package can set an unexported field
		if f, ok := place(v.X).(*types.Var); ok && v.Op == token.MUL && !f.Exported() {
			if values, complete := c.stored(f); complete {
				var all []string
				for _, value := range values {
					all = append(all, c.texts(value, nil)...)
				}
				return all
			}
		}
	case *ssa.Call:
		return c.returned(v, o.in)
	}
	return []string{hole}
}

// concat appends texts. Only the beginning of a statement needs its alternatives apart, so later ones are all appended.
func concat(first, second []string) (all []string) {
	for _, a := range first {
		if plain := strings.Trim(plainSQL(a), "( "); plain != "" || len(second) == 0 {
			between := " "
			if strings.HasSuffix(plain, ";") { // each alternative begins a statement
				between = ";"
			}
			all = append(all, a+strings.Join(second, between))
			continue
		}
		for _, b := range second {
			all = append(all, a+b)
		}
	}
	return all
}

// returned returns the texts that another module's function makes of its arguments.
func (c *composer) returned(call *ssa.Call, in *frame) []string {
	f := call.Call.Method
	args := arguments(call)
	if f == nil {
		f = staticObject(call)
	}
	switch {
	case f == nil:
	case fullName(f) == "fmt.Sprintf":
		return c.format(args[0], args[1], in)
	case fullName(f) == "strings.Join" && len(elements(args[0])) > 0:
		all := []string{""}
		for _, item := range elements(args[0]) {
			all = concat(concat(all, c.texts(item, in)), c.texts(args[1], in))
		}
		return all
	case fullName(f) == "strings.Builder.String" || fullName(f) == "bytes.Buffer.String":
		return c.built(args[0], in)
	case fullName(f) == "strings.Replace" || fullName(f) == "strings.ReplaceAll":
		return c.replaced(c.texts(args[0], in), args[1:3], in)
	case fullName(f) == "strings.Replacer.Replace":
		if from := c.origins(args[0], in); len(from) == 1 {
			if made, ok := from[0].value.(*ssa.Call); ok && callName(made) == "strings.NewReplacer" && len(elements(made.Call.Args[0])) > 0 {
				return c.replaced(c.texts(args[1], in), elements(made.Call.Args[0]), from[0].in)
			}
		}
	case strings.HasPrefix(localName(f), "Select") && strings.EqualFold(f.Name(), "ToSQL"): // of a query builder
		return []string{"select " + hole}
	case strings.HasPrefix(localName(f), "Tx.Stmt"):
		return c.texts(args[len(args)-1], in)
	case c.known.passes(f):
		if i := slices.IndexFunc(args, func(a ssa.Value) bool { return isString(a.Type()) }); i >= 0 {
			return c.texts(args[i], in)
		}
	}
	return []string{hole}
}

// replaced returns texts both before and after pairs of old and new strings are replaced in them.
func (c *composer) replaced(texts []string, pairs []ssa.Value, in *frame) []string {
	all := slices.Clone(texts)
	for i := 0; i+1 < len(pairs); i += 2 {
		for _, old := range c.texts(pairs[i], in) {
			if strings.Contains(old, hole) {
				return append(all, hole)
			}
			for _, with := range c.texts(pairs[i+1], in) {
				for _, text := range texts {
					all = append(all, strings.ReplaceAll(text, old, with))
				}
			}
		}
	}
	slices.Sort(all)
	if len(all) > followed && !slices.ContainsFunc(all, writesSQL) { // a chain of calls doubles them
		return texts
	}
	return slices.Compact(all)
}

// format does what fmt.Sprintf does.
func (c *composer) format(format, list ssa.Value, in *frame) (all []string) {
	items := elements(list)
	for _, text := range c.texts(format, in) {
		made := []string{""}
		end := 0
		next := 0
		for _, at := range verbs.FindAllStringIndex(text, -1) {
			verb := text[at[0]:at[1]]
			value := []string{hole}
			if verb == "%%" {
				continue
			}
			if next < len(items) && !strings.Contains(text, "%[") {
				value = c.texts(items[next], in)
			}
			made = concat(concat(made, []string{text[end:at[0]]}), value)
			end = at[1]
			next++
		}
		all = append(all, concat(made, []string{text[end:]})...)
	}
	return all
}

// built returns the texts of a local strings.Builder. Each write that no other one always precedes may be the first.
func (c *composer) built(builder ssa.Value, in *frame) []string {
	if _, local := builder.(*ssa.Alloc); !local {
		return []string{hole}
	}
	var uses []ssa.Instruction
	for _, r := range referrers(builder) {
		if made, ok := r.(*ssa.MakeInterface); ok {
			uses = append(uses, referrers(made)...)
		} else if call, ok := r.(*ssa.Call); !ok || staticObject(call) == nil || !slices.Contains([]string{"String", "Grow", "Len"}, staticObject(call).Name()) {
			uses = append(uses, r)
		}
	}
	slices.SortStableFunc(uses, func(a, b ssa.Instruction) int { return int(a.Pos() - b.Pos()) })
	var first, rest []string
	for i, use := range uses {
		texts := []string{hole}
		reset := false
		if call, ok := use.(*ssa.Call); ok {
			name := callName(call)
			args := call.Call.Args
			switch {
			case strings.HasSuffix(name, ".WriteString") && len(args) == 2:
				texts = c.texts(args[1], in)
			case name == "fmt.Fprintf":
				texts = c.format(args[1], args[2], in)
			case strings.HasSuffix(name, ").Reset"):
				texts = []string{";"}
				reset = true
			}
		}
		if reset || slices.ContainsFunc(uses[:i], func(u ssa.Instruction) bool { return u.Block().Dominates(use.Block()) }) {
			rest = append(rest, texts...)
		} else {
			first = append(first, texts...)
		}
	}
	return concat(first, []string{strings.Join(rest, " ")})
}

// resemblesSQL returns the condition for a function that known.yaml doesn't list: one that returns the results of a
// database, as a module's own interface for *sql.DB does, or one that receives a writing statement.
func (p *program) resemblesSQL(f *types.Func, call ssa.CallInstruction) condition {
	if p.standard(f.Pkg()) || slices.Contains(p.known.Logs, packageOf(f)) || strings.HasSuffix(packageOf(f), "errors") || strings.HasPrefix(f.Name(), "Prepare") {
		return ""
	}
	for v := range f.Signature().Results().Variables() {
		if n := typeName(v.Type()); n != nil && n.Pkg() != nil && slices.Contains(p.known.Results, n.Pkg().Name()+"."+n.Name()) {
			if strings.Contains(f.Name(), "Exec") || strings.Contains(f.Name(), "Query") {
				return condQuery
			}
		}
	}
	if p.known.passes(f) && f.Name() != "Query" {
		return ""
	}
	for _, a := range call.Common().Args {
		if isString(a.Type()) && slices.ContainsFunc(p.statements(a, nil), func(text string) bool { return sqlEvident.MatchString(plainSQL(text)) }) {
			return condition(Database)
		}
	}
	return ""
}
