package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/nodeuser"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
)

// Failure is an error of the command itself, with a code and a hint.
type Failure struct {
	// Code is "" if the wrapped error has one.
	Code Code
	// Hint says what to do. It is "" if the error's text does.
	Hint string
	// Usage is set if the command line or the configuration is wrong. The exit status is then 2.
	Usage bool
	Err   error
}

// Error implements error.
func (e *Failure) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *Failure) Unwrap() error { return e.Err }

// Failf returns an error with a code and a hint.
func Failf(c Code, hint, format string, args ...any) error {
	return &Failure{Code: c, Hint: hint, Err: fmt.Errorf(format, args...)}
}

// Usagef returns an error about the command line.
func Usagef(format string, args ...any) error {
	return Misuse(CodeUsage, "", fmt.Errorf(format, args...))
}

// Misuse returns an error about the command line or the configuration, with a code and a hint. If c
// is "", the code of err is used.
func Misuse(c Code, hint string, err error) error {
	return &Failure{Code: c, Hint: hint, Usage: true, Err: err}
}

// ErrSilent is an error whose text the command has printed already.
var ErrSilent = errors.New("failed")

// Is reports whether err wraps an error of type E.
func Is[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// Explain formats an error for the user: what is wrong, its code, and what to do.
func (pr *Printer) Explain(err error) string {
	if errors.Is(err, ErrSilent) {
		return ""
	}
	if hint := pr.hintForNetwork(err); hint != "" {
		_, own := pr.Describe(err)
		err = &Failure{Code: Code(CodeOf(err)), Hint: strings.TrimPrefix(own+"; "+hint, "; "), Err: err}
	}
	if pr.Output == "json" {
		b, _ := json.Marshal(map[string]ErrorView{"error": pr.NewErrorView(err)}) // strings and numbers always encode
		return string(b)
	}
	text, hint := pr.Describe(err)
	attached, _ := errors.AsType[Attachment](err)
	if attached != "" {
		text = strings.TrimSpace(strings.TrimSuffix(text, PlainText(attached)))
	}
	if text == "interrupted" { // the code says that
		text = "stopped before the command had finished"
	}
	text = fmt.Sprintf("exonode: %s (%s)", text, CodeOf(err))
	if hint != "" {
		text += "\n  " + hint
	}
	// Errors quote what users submitted. Only the first line starts at the margin, so no other can pass for a result.
	lines := strings.Split(pr.escapeQuoted(text, err), "\n")
	for i := range lines {
		lines[i] = Visible(lines[i])
		if i > 0 && lines[i] != "" && lines[i][0] != ' ' {
			lines[i] = "  " + lines[i]
		}
	}
	return strings.TrimSuffix(strings.Join(lines, "\n")+"\n"+wording.Harmless(string(attached)), "\n")
}

// Attachment is the text of a file that couldn't be saved. Wrap it at the end of an error, and Explain prints it as
// it is, below the error.
type Attachment string

// Error implements error.
func (a Attachment) Error() string { return string(a) }

// escapeQuoted escapes the texts that a message may quote as they are: the command's arguments, and a path or a
// node's message in err.
func (pr *Printer) escapeQuoted(message string, err error) string {
	var texts []string
	if e, ok := errors.AsType[*api.Error](err); ok {
		texts = append(texts, api.Blank(e.Message))
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		texts = append(texts, failed.Path)
	}
	for _, text := range append(texts, pr.args...) {
		if _, value, ok := strings.Cut(text, "="); ok && text[0] == '-' {
			text = value
		}
		text = strings.TrimRight(text, " \t\n") // or it could match the end of a line
		if escaped := Visible(text); escaped != text {
			message = strings.ReplaceAll(message, text, escaped)
		}
	}
	return message
}

// Describe splits an error into what is wrong and what the user of this command can do about it. It removes secrets
// from both, since errors quote the command line.
func (pr *Printer) Describe(err error) (text, hint string) {
	text, hint = split(err)
	if denied := nodeuser.PermissionHint(err); denied != "" {
		hint = denied
	}
	usable := pr.flags.isOwnOrServers
	if hint == HintOf(err) { // it is about this process
		usable = pr.flags.isOwn
	}
	text = pr.fitQuotedHint(text, err)
	hint = fitHint(hint, usable)
	return api.Blank(text), api.Blank(hint)
}

func split(err error) (text, hint string) {
	if line, ok := errors.AsType[*client.LineError](err); ok {
		text, hint = split(line.Err)
		return fmt.Sprintf("line %d: %s", line.Line, text), hint
	}
	if own, ok := errors.AsType[*Failure](err); ok && own.Hint != "" {
		return PlainText(err), own.Hint
	}
	incomplete, isIncomplete := errors.AsType[*client.IncompleteError](err)
	if isIncomplete && !incomplete.Sent {
		if e, ok := errors.AsType[*api.Error](incomplete); ok && e.Code == api.Unauthorized {
			return e.Message + ": nothing was submitted", e.Hint
		} else if ok {
			return e.Message, e.Hint
		}
	}
	if errors.Is(err, context.Canceled) && !isIncomplete {
		return "interrupted", ""
	}
	if e, ok := errors.AsType[*api.Error](err); ok && !isIncomplete {
		return e.Message, e.Hint
	}
	if wrongPort(err) {
		hint = "check the port in --addr: the API's port is 7482 by default; if the address is a proxy's, check that the proxy reaches the nodes"
	} else if wrongCertificate(err) {
		hint = certificateHint(err)
	} else if !isIncomplete {
		hint = HintOf(err)
	}
	return PlainText(err), hint
}

// wrongPort reports whether an address has the usual port for peers, or every address accepted the
// connection and then closed it, as a node's other ports do.
func wrongPort(err error) bool {
	e, ok := errors.AsType[*client.UnreachableError](err)
	if ok && slices.ContainsFunc(e.Tried, func(t client.Attempt) bool {
		return strings.HasSuffix(t.Address, fmt.Sprintf(":%d", node.DefaultPeerPort))
	}) {
		return true
	}
	return ok && len(e.Tried) > 0 && !slices.ContainsFunc(e.Tried, func(t client.Attempt) bool {
		return !errors.Is(t.Err, io.EOF) && !errors.Is(t.Err, io.ErrUnexpectedEOF)
	})
}

// PlainText returns the text of an error without package names.
func PlainText(err error) string {
	return packageNames().ReplaceAllString(strings.TrimSpace(err.Error()), "$1")
}

// packageNames match the package names with which errors begin, at the start or after a colon. They
// help programmers, but not users.
var packageNames = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(^|: )(?:(?:chain|checkpoint|checkpoints|client|discovery|export|fsm|gates|ledger|membership|node|raftstore|receipt|server|signing|transport): )+`)
})

// HintOf says what to do about an error of another package.
func HintOf(err error) string {
	if errors.Is(err, datadir.ErrDamaged) {
		return "" // its text has the remedy
	}
	if Is[*ledger.CorruptError](err) {
		return replaceDamaged
	}
	for _, k := range known {
		if errors.Is(err, k.err) {
			return k.hint
		}
	}
	return ""
}

// ErrorView is the JSON form of an error.
type ErrorView struct {
	Code     string  `json:"code"`
	Message  string  `json:"message"`
	Hint     string  `json:"hint,omitempty"`
	Field    string  `json:"field,omitempty"`
	Sequence *uint64 `json:"sequence,omitempty"`
}

// NewErrorView returns the JSON form of an error.
func (pr *Printer) NewErrorView(err error) ErrorView {
	v := ErrorView{Code: CodeOf(err)}
	v.Message, v.Hint = pr.Describe(err)
	if e, ok := errors.AsType[*api.Error](err); ok {
		v.Field = e.Field
		if e.HasSequence {
			v.Sequence = &e.Sequence
		}
	}
	return v
}

// statusError is an error with an exit status of its own.
type statusError struct {
	status int
	err    error
}

func (e *statusError) Error() string { return e.err.Error() }
func (e *statusError) Unwrap() error { return e.err }

// WithStatus returns an error that makes the program exit with the given status.
func WithStatus(status int, err error) error { return &statusError{status, err} }

// ExitStatus returns the exit status for a command's error.
func ExitStatus(err error) int {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	if own, ok := errors.AsType[*Failure](err); ok && own.Usage || errors.Is(err, node.ErrConfig) || errors.Is(err, node.ErrClusterFile) {
		return ExitUsage
	}
	if waits(err) {
		return ExitWaiting
	}
	return ExitFailure
}

// WhyNoAnswer explains in a few words why a node did not respond.
func WhyNoAnswer(err error) string {
	if e, ok := errors.AsType[*api.Error](err); ok {
		return e.Message
	}
	if e, ok := errors.AsType[*client.UnreachableError](err); ok && len(e.Tried) > 0 {
		return e.Tried[len(e.Tried)-1].Brief()
	}
	return PlainText(err)
}
