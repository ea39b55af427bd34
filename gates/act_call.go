package gates

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates/about"
)

// A call is an operation whose arguments have an entry of their own, of kind governance.call. That entry is in the
// caller's workspace, so it can be redacted. The call's request, permit or denial names it as its only cause.

func init() {
	define(Act{Kind: catalog.KindGovernanceStart, By: Caller, subject: field("permit_seq"), fold: foldStart})
	define(Act{Kind: catalog.KindGovernanceForgo, By: Caller, subject: field("permit_seq"), fold: foldForgo})
	define(Act{Kind: catalog.KindGovernanceRetract, By: Caller, Bumps: true, subject: field("request_seq"), fold: foldRetract})
}

// IsCall reports whether an event of a kind holds the arguments of a call.
func IsCall(workspace, kind string) bool {
	return about.Event{Workspace: workspace, Kind: kind}.IsCall()
}

// CallSubject returns the subject of the entry with a call's arguments.
func CallSubject(kind, subject string) string {
	if subject == "" {
		return kind
	}
	return kind + " " + subject
}

const callLink = "entry "

// CallLink returns the args_hash of a permit for the arguments in an entry. A real hash would let people guess
// them after a redaction.
func CallLink(seq uint64) string { return callLink + strconv.FormatUint(seq, 10) }

// CallOf reads the result of CallLink. ok is false for any other args_hash.
func CallOf(argsHash string) (seq uint64, ok bool) {
	digits, ok := strings.CutPrefix(argsHash, callLink)
	if !ok {
		return 0, false
	}
	seq, err := strconv.ParseUint(digits, 10, 63)
	return seq, err == nil && argsHash == CallLink(seq)
}

// ownPermit returns the position of the permit that an act names, if its principal holds it.
func (s *State) ownPermit(f *Fact) (int, error) {
	seq := f.Number("permit_seq")
	if f.Err != nil {
		return 0, f.Err
	}
	i, ok := position(s.docket.permits, seq, permitSequence)
	if !ok || s.docket.permits[i].Principal != f.Principal || s.docket.permits[i].Emergency {
		return 0, fmt.Errorf("%w: entry %d is not an open permit of %.80s", ErrNoPermit, seq, f.Principal)
	}
	return i, f.checkSubject(s)
}

// foldStart checks that a permit can be taken. The act's ID follows from the permit, so the chain has it only once.
func foldStart(s *State, f *Fact) error {
	i, err := s.ownPermit(f)
	if err == nil && s.Lapsed(s.docket.permits[i]) {
		return fmt.Errorf("%w: permit %d has expired", ErrNoPermit, s.docket.permits[i].Sequence)
	}
	return err
}

// foldForgo closes a permit whose operation didn't run.
func foldForgo(s *State, f *Fact) error {
	i, err := s.ownPermit(f)
	if err == nil {
		s.docket.permits = remove(s.docket.permits, i)
	}
	return err
}

// foldRetract checks an act that takes back the rejection of a call. It permits nothing: the leader only lets the call
// open a new request. The state has no rejections, so the leader compares the principals of the two entries then.
func foldRetract(s *State, f *Fact) error {
	seq := f.Number("request_seq")
	if f.Err != nil {
		return f.Err
	}
	if _, pending := s.Request(seq); pending || seq >= f.Sequence {
		return fmt.Errorf("request %d has not been rejected", seq)
	}
	if s.Suspended(f.Principal, catalog.SystemWorkspace, "") {
		return fmt.Errorf("%w: %.80s is suspended", ErrNotAllowed, f.Principal)
	}
	return f.checkSubject(s)
}
