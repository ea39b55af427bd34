// Package gocode finds state changes in Go code that can succeed without a checked record.
//
// A change writes a file or a database, starts a process, calls another system, or modifies memory
// that the team names. A record is a call to Exonode's client, or to a function that audit.yaml
// names. It is checked if the function can't succeed after the record has failed.
//
// A change is safe only if the analysis has found its record. One that it doesn't reach is a finding.
package gocode

import (
	"cmp"
	"context"
	"strings"
)

// Config says what to analyse.
type Config struct {
	// Dir is a directory of the module; "" is the working directory. Audit.yaml is read from the
	// module's root, if it exists.
	Dir string
	// Patterns select packages, as for "go build". The default is ./...
	Patterns []string
}

// Result is the outcome of an analysis. Everything in it is sorted, so equal code gives equal results.
type Result struct {
	// Module is the module's path, and Root its directory.
	Module string `json:"module"`
	Root   string `json:"-"`
	// Packages is the number of packages that were analysed.
	Packages int `json:"packages"`
	// Changes are all state changes, recorded or not.
	Changes []Change `json:"changes"`
	// Findings are the changes that lack a checked record, and exemptions that lack a reason.
	Findings []Finding `json:"findings"`
	// Exemptions are those of the code and of audit.yaml.
	Exemptions []Exemption `json:"exemptions"`
	// Problems are errors in packages. Such a package is analysed as far as it was understood.
	Problems []Problem `json:"problems,omitempty"`
	// Skipped are the files that weren't analysed, or only in part.
	Skipped []Skipped `json:"skipped,omitempty"`
}

// Skipped is a file that wasn't analysed, such as one for another operating system.
type Skipped struct {
	// File is relative to the module's root, with slashes.
	File   string `json:"file"`
	Reason string `json:"reason"`
}

// Position is a range of source code. Lines and columns begin at 1, and columns count bytes, as in
// Go's coverage profiles.
type Position struct {
	// Package is the import path. With the base name of File, it names the file in coverage profiles.
	Package string `json:"package"`
	// File is relative to the module's root, with slashes.
	File      string `json:"file"`
	Line      int    `json:"line"`
	Column    int    `json:"column"`
	EndLine   int    `json:"end_line"`
	EndColumn int    `json:"end_column"`
}

// Compare orders positions by file, line and column.
func (p Position) Compare(o Position) int {
	return cmp.Or(strings.Compare(p.File, o.File), p.Line-o.Line, p.Column-o.Column)
}

// Change is a place in the code that changes state.
type Change struct {
	// ID stays the same if lines move. It is a hash of the function, of what is changed, and of how
	// many equal changes the function makes before this one.
	ID string `json:"id"`
	Position
	// Function contains the change, such as "(*Store).Delete" or "main.func1".
	Function string `json:"function"`
	// What names the called function, such as "os.WriteFile", or the assigned type and field.
	What string `json:"what"`
	// Effect says what is changed.
	Effect Effect `json:"effect"`
	// Kind is that of the entry that must exist if the change ran; "" is unknown.
	Kind string `json:"kind,omitempty"`
	// Permit reports that permission must come first.
	Permit bool `json:"permit,omitempty"`
	// Records are the calls that record the change, on any path.
	Records []Record `json:"records,omitempty"`
	// Gap reports that the change can succeed without a checked record, or wasn't analysed. Its finding has the
	// same ID, unless the change is exempt.
	Gap bool `json:"gap"`
	// Exempt is the reason why no record is needed.
	Exempt string `json:"exempt,omitempty"`
}

// Effect is what a change affects.
type Effect string

// The effects.
const (
	File     Effect = "file"
	Database Effect = "database"
	Process  Effect = "process"
	Outside  Effect = "outside" // another system
	Memory   Effect = "memory"
)

// Record is a call that records changes.
type Record struct {
	Position
	// Call is the function called.
	Call string `json:"call"`
	// Kind is the entry's kind; "" is unknown.
	Kind string `json:"kind,omitempty"`
	// Permit reports that the call also obtains permission before the change.
	Permit bool `json:"permit,omitempty"`
}

// Finding is something to correct.
type Finding struct {
	// ID is that of the change.
	ID   string `json:"id"`
	Rule Rule   `json:"rule"`
	Position
	Function string `json:"function,omitempty"`
	// Declaration is the function or variable at the top level of the file that contains the change.
	Declaration string `json:"declaration,omitempty"`
	What        string `json:"what"`
	// Why says in a sentence why this is a finding, and Remedy what to do.
	Why    string `json:"why"`
	Remedy string `json:"remedy"`
	// Path leads from an entry point to the change. The last step is the change.
	Path []Step `json:"path,omitempty"`
	// Entries are all entry points that reach the change without a record.
	Entries []string `json:"entries,omitempty"`
	// Routes lead to the change without a record, one from each function that has any.
	Routes []Route `json:"routes,omitempty"`
}

// Route leads from a function to a change that it, and its callers, can leave without a record.
type Route struct {
	// Function is its full name, such as "example.com/shop/store.(*Store).Delete". The closures of a function
	// are numbered.
	Function string `json:"function"`

	name        string // as in Entries
	entry       bool   // it is one of them
	rule        Rule
	why, remedy string
	path        []Step
}

// Step is one call on the path from an entry point to a change.
type Step struct {
	Position
	// Function contains the call, and Call is what it calls.
	Function string `json:"function"`
	Call     string `json:"call"`
}

// Rule is the reason for a finding.
type Rule string

// The rules.
const (
	Unrecorded  Rule = "unrecorded"       // there is a path without any record
	Unchecked   Rule = "unchecked-record" // there is a record, but success doesn't depend on it
	Unpermitted Rule = "unpermitted"      // permission must come first, but doesn't
	Unexplained Rule = "unexplained"      // an exemption has no reason
	Unanalysed  Rule = "unanalysed"       // the analysis doesn't reach the change, or can't follow a way to it

	// Package reconcile finds these while a program runs.
	NoEntry   Rule = "no-entry"  // there was a record, but no entry
	Unstopped Rule = "unstopped" // the ledger refused or was away, but the change happened
)

// Exemption declares changes that need no record.
type Exemption struct {
	Position
	Reason string `json:"reason"`
	// Changes counts the changes without a record to which it applies.
	Changes int `json:"changes"`
}

// Problem is an error in a package.
type Problem struct {
	Package string `json:"package"`
	// Message begins with the position, if that is known.
	Message string `json:"message"`
}

// Analyse finds the state changes of a module, and those among them that can succeed without a
// checked record.
func Analyse(ctx context.Context, cfg Config) (*Result, error) {
	m, err := load(ctx, &cfg)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		return nil, err
	}
	s, err := readSettings(m.root)
	if err != nil {
		return nil, err
	}
	if err := m.checkNames(s); err != nil {
		return nil, err
	}
	p := build(m, s)
	p.scan()
	if err := p.summariseAll(ctx); err != nil {
		return nil, err
	}
	return p.result(), nil
}
