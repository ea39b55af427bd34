// Package preflight checks whether a node can start on this machine, for `exonode check`. It leaves
// nothing behind and prints nothing: each check returns findings with their remedies.
package preflight

import "fmt"

// Finding is the result of one check before a node's start.
type Finding struct {
	Check   string `json:"check"`
	Result  string `json:"result"`
	Message string `json:"message"`
	// Remedy is set unless the result is ResultOK.
	Remedy string `json:"remedy,omitempty"`
	// Cause is the error that Message quotes, if there is one. A caller may know a better message and remedy for it.
	Cause error `json:"-"`
}

// The results of a check.
const (
	ResultOK      = "ok"
	ResultWarning = "warning" // the node starts, but needs attention
	ResultFailed  = "failed"  // the node won't start or won't work
)

// Passed returns the finding of a check that passed.
func Passed(check, format string, args ...any) Finding {
	return Finding{Check: check, Result: ResultOK, Message: fmt.Sprintf(format, args...)}
}

// Warning returns a warning.
func Warning(check, remedy, format string, args ...any) Finding {
	return Finding{Check: check, Result: ResultWarning, Message: fmt.Sprintf(format, args...), Remedy: remedy}
}

func failed(check, remedy, format string, args ...any) Finding {
	return Finding{Check: check, Result: ResultFailed, Message: fmt.Sprintf(format, args...), Remedy: remedy}
}

// FailedWith returns the finding of a check that failed with an error.
func FailedWith(check, remedy string, err error) Finding {
	return Finding{Check: check, Result: ResultFailed, Message: err.Error(), Remedy: remedy, Cause: err}
}
