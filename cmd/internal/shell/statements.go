package shell

import (
	"cmp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// stream is what a command reads or prints.
type stream struct {
	// text is empty if it isn't known.
	text string
	// file is the absolute path of redirected input.
	file string
	// piped says that it comes from another command.
	piped bool
}

type function struct {
	name            string
	body            *syntax.Stmt
	called, running bool
}

// script reads a text in the current shell. As in a shell, the statements before a syntax error count.
func (r *reader) script(text string, in stream) {
	if !r.spend(len(text)) {
		return
	}
	var list []*syntax.Stmt
	for s, err := range syntax.NewParser().StmtsSeq(strings.NewReader(text)) {
		if err != nil {
			r.doubt("syntax error: " + err.Error())
			break
		}
		list = append(list, s) // its here-document may not have been read yet
	}
	r.statements(list, in)
}

// statements returns the output of a list, if it has only one statement and that is known.
func (r *reader) statements(list []*syntax.Stmt, in stream) (output string) {
	for _, s := range list {
		output = r.statement(s, in)
	}
	if len(list) != 1 {
		return ""
	}
	return output
}

func (r *reader) statement(s *syntax.Stmt, in stream) (output string) {
	if s == nil || !r.enter() {
		return ""
	}
	defer r.leave()
	var targets []string
	for _, redirect := range s.Redirs {
		word := r.text(redirect.Word)
		switch redirect.Op {
		case syntax.Hdoc, syntax.DashHdoc:
			in = stream{text: r.document(redirect)}
		case syntax.WordHdoc:
			in = stream{text: word + "\n"}
		case syntax.RdrIn:
			in = r.open(word)
		case syntax.DplIn:
		default:
			if redirect.Op == syntax.DplOut && strings.Trim(word, "0123456789-") == "" {
				continue
			}
			r.change(word)
			if redirect.N == nil || redirect.N.Value == "1" {
				targets = append(targets, r.resolve(word))
			}
		}
	}
	if s.Background {
		r.subshell(func() { r.command(s.Cmd, in) })
	} else {
		output = r.command(s.Cmd, in)
	}
	for _, target := range targets {
		r.store(target, output)
		output = ""
	}
	return output
}

// open returns the contents of a file, as far as the script has written them.
func (r *reader) open(name string) stream {
	p := r.resolve(name)
	return stream{text: r.written[p], file: p, piped: p == substituted}
}

// store adds to what a file may hold. Earlier text stays, since a branch may have skipped this command.
func (r *reader) store(p, text string) {
	if text != "" && !isStream(p) && r.spend(len(r.written[p])+len(text)) {
		r.written[p] += text
	}
}

func (r *reader) command(cmd syntax.Command, in stream) (output string) {
	switch c := cmd.(type) {
	case nil:
		if in.file != "" { // $(<file)
			return r.run([]string{"cat"}, in)
		}
	case *syntax.CallExpr:
		return r.simple(c, in)
	case *syntax.BinaryCmd:
		return r.chain(c, in)
	case *syntax.Block:
		return r.statements(c.Stmts, in)
	case *syntax.Subshell:
		r.subshell(func() { output = r.statements(c.Stmts, in) })
	case *syntax.TimeClause:
		return r.statement(c.Stmt, in)
	case *syntax.IfClause:
		for ; c != nil; c = c.Else {
			r.branch(func() {
				r.statements(c.Cond, in)
				r.statements(c.Then, in)
			})
		}
	case *syntax.CaseClause:
		r.text(c.Word)
		for _, item := range c.Items {
			r.branch(func() { r.within(item, in) })
		}
	case *syntax.WhileClause:
		r.loop(func() {
			r.statements(c.Cond, in)
			r.statements(c.Do, in)
		})
	case *syntax.ForClause:
		r.forLoop(c, in)
	case *syntax.FuncDecl:
		if c.Name != nil && r.spend(len(c.Name.Value)) {
			f := &function{name: c.Name.Value, body: c.Body}
			r.functions[f.name] = f
			r.declared = append(r.declared, f)
		}
	case *syntax.DeclClause:
		r.declare(c)
	default:
		r.within(c, in)
	}
	return output
}

// within reads the statements and substitutions below a node that runs nothing itself.
func (r *reader) within(node syntax.Node, in stream) {
	syntax.Walk(node, func(n syntax.Node) bool {
		if s, ok := n.(*syntax.Stmt); ok {
			r.branch(func() { r.statement(s, in) })
			return false
		}
		return n != nil && r.spend(0)
	})
}

// chain reads a pipeline, or a list with && and ||. The parser nests these to the left, to any depth.
func (r *reader) chain(c *syntax.BinaryCmd, in stream) (output string) {
	isPipe := func(c *syntax.BinaryCmd) bool { return c.Op == syntax.Pipe || c.Op == syntax.PipeAll }
	links := []*syntax.BinaryCmd{c}
	for r.spend(0) {
		left, ok := c.X.Cmd.(*syntax.BinaryCmd)
		if !ok || isPipe(left) != isPipe(c) || len(c.X.Redirs) > 0 {
			break
		}
		c = left
		links = append(links, left)
	}
	slices.Reverse(links)
	if isPipe(c) {
		r.subshell(func() { output = r.statement(c.X, in) })
		for _, link := range links {
			r.subshell(func() { output = r.statement(link.Y, stream{text: output, piped: true}) })
		}
		return output
	}
	r.statement(c.X, in)
	mark := len(r.undo)
	previous := c.Op
	for _, link := range links {
		if link.Op == syntax.OrStmt || previous == syntax.OrStmt {
			r.forget(mark)
			mark = len(r.undo)
		}
		r.statement(link.Y, in)
		previous = link.Op
	}
	r.forget(mark)
	return ""
}

func (r *reader) forLoop(c *syntax.ForClause, in stream) {
	iter, ok := c.Loop.(*syntax.WordIter)
	if !ok {
		r.within(c.Loop, in)
		r.loop(func() { r.statements(c.Do, in) })
		return
	}
	items := r.fields(iter.Items...)
	if !iter.InPos.IsValid() {
		items = r.lookup("@")
	}
	if len(items) == 0 {
		items = []string{unknown}
	}
	rounds := func() {
		for _, item := range items {
			if r.spend(len(c.Do)) {
				r.set(iter.Name.Value, []string{item})
				r.statements(c.Do, in)
			}
		}
	}
	if slices.ContainsFunc(items, vague) {
		r.loop(rounds)
	} else {
		r.branch(rounds)
	}
}

func (r *reader) simple(c *syntax.CallExpr, in stream) (output string) {
	words := r.fields(c.Args...)
	for _, a := range c.Assigns {
		r.assign(a)
	}
	if len(words) == 0 {
		return ""
	}
	for _, a := range c.Assigns {
		r.exported[a.Name.Value] = true
	}
	mark := len(r.undo)
	output = r.run(words, in)
	if f := r.functions[words[0]]; f != nil {
		r.invoke(f, words[1:], in)
		output = ""
	}
	for _, a := range slices.Backward(r.undo[max(0, mark-len(c.Assigns)):mark]) { // they held only for this command
		r.set(a.name, a.value)
	}
	return output
}

func (r *reader) invoke(f *function, args []string, in stream) {
	if f.running {
		r.doubt("the function " + f.name + " calls itself")
		return
	}
	f.called = true
	f.running = true
	outer := r.variables["@"]
	r.branch(func() { // its variables may be local
		r.set("@", args)
		r.statement(f.body, in)
	})
	r.variables["@"] = outer
	f.running = false
}

// assign calls set once.
func (r *reader) assign(a *syntax.Assign) {
	var value []string
	switch {
	case a.Index != nil:
		r.within(a, stream{})
	case a.Array != nil:
		value = []string{}
		for _, element := range a.Array.Elems {
			if element.Index != nil {
				r.within(element.Index, stream{})
			}
			value = append(value, r.fields(element.Value)...)
		}
		if a.Append && r.spend(workPerStep*len(r.lookup(a.Name.Value))) {
			value = slices.Concat(r.lookup(a.Name.Value), value)
		}
	default:
		value = []string{r.text(a.Value)}
		if old := r.first(a.Name.Value); a.Append && r.spend(len(old)) {
			value[0] = old + value[0]
		}
	}
	r.set(a.Name.Value, value)
}

// declare reads export, local and their like.
func (r *reader) declare(c *syntax.DeclClause) {
	words := []string{c.Variant.Value}
	plain := true
	for _, a := range c.Args {
		if a.Name == nil {
			word := r.text(a.Value)
			words = append(words, word)
			if name, _, ok := strings.Cut(word, "="); ok {
				r.set(name, nil)
			}
			plain = plain && (!strings.HasPrefix(word, "-") || strings.Trim(word, "-agrx") == "")
			continue
		}
		name := a.Name.Value
		if c.Variant.Value == "export" {
			r.exported[name] = true
		}
		if a.Naked {
			words = append(words, name)
			continue
		}
		r.assign(a)
		words = append(words, name+"="+cmp.Or(r.first(name), "''"))
		if !plain { // such as a reference to another variable
			r.set(name, nil)
		}
	}
	r.run(words, stream{})
}
