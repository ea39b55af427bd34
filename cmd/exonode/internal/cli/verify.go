package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger/losses"
)

// TrustFlags select the keys to verify against.
type TrustFlags struct{ Policy, Checkpoint string }

// Read reads the policy and the checkpoint that the flags name. Each is nil if its flag is not set.
func (f *TrustFlags) Read(a *App) (*checkpoint.Policy, *checkpoint.Note, error) {
	if f.Policy == "" {
		if f.Checkpoint != "" {
			return nil, nil, Usagef("--checkpoint is for --trust, which says whose signatures count")
		}
		return nil, nil, nil
	}
	policy, err := a.ReadTrustPolicy(f.Policy)
	if err != nil || f.Checkpoint == "" {
		return policy, nil, err
	}
	note, err := a.ReadCheckpoint(f.Checkpoint)
	return policy, note, err
}

// ErrNoGenesis is the error for an empty chain.
var ErrNoGenesis = Failf(CodeNoGenesis, "a node has no chain before it forms or joins a cluster", "the chain is empty")

// Verification is the outcome of verify.
type Verification struct {
	OK       bool       `json:"ok"`
	Source   string     `json:"source"`
	Chain    chain.ID   `json:"chain"`
	Epoch    uint64     `json:"epoch"`
	From     uint64     `json:"from"`
	Entries  uint64     `json:"entries"`
	Bytes    uint64     `json:"bytes"`
	Seconds  float64    `json:"seconds"`
	Size     uint64     `json:"size"`
	Hash     chain.Hash `json:"hash"`
	Root     chain.Hash `json:"root"`
	Time     string     `json:"time,omitempty"`
	Redacted uint64     `json:"redacted"`
	Expired  uint64     `json:"expired,omitempty"`
	// Lost counts the payloads that are absent because of Losses. Rest is set if a loss has ended the replay.
	Lost   uint64         `json:"lost,omitempty"`
	Losses chain.Losses   `json:"losses,omitempty"`
	Rest   *verifier.Rest `json:"verified_after_loss,omitempty"`
	// ReadOn counts entries beyond the head at which verification should have ended.
	ReadOn uint64 `json:"read_on"`
	Tiles  uint64 `json:"tiles_compared"`
	// Checkpoints counts the recorded checkpoints, each signed by a quorum of its voters.
	Checkpoints uint64 `json:"checkpoints_compared"`
	// Verdicts counts the replayed verdicts. Unknown ones can't be compared, since a payload is redacted.
	Replayed bool   `json:"governance_replayed"`
	Verdicts uint64 `json:"verdicts_replayed"`
	Unknown  uint64 `json:"verdicts_unknown"`
	// Cosigned counts the results of conditions whose payload is redacted, and Unrecorded those whose payload the
	// chain never had.
	Cosigned   uint64 `json:"results_cosigned,omitempty"`
	Unrecorded uint64 `json:"results_unrecorded,omitempty"`
	// Payloads fit the schemas of their kinds. UnknownPayloads could not be compared.
	Payloads        uint64 `json:"payloads_checked"`
	UnknownPayloads uint64 `json:"payloads_unknown"`
	// Signed are events with a client's signature by a registered key.
	Signed uint64 `json:"signatures"`
	// Recoveries lists the entries that begin epochs, with the roles that they grant.
	Recoveries []verifier.Recovery `json:"recoveries,omitempty"`
	// Covered is how many of the first entries are covered by a checkpoint that satisfies the trusted
	// policy; nil without one.
	Covered *uint64 `json:"covered,omitempty"`
	// Newer counts the entries after a backup's end that the trusted policy knows of.
	Newer uint64 `json:"newer_entries,omitempty"`
	// KeysRetired is when the keys were retired, if only retired keys have signed.
	KeysRetired string `json:"keys_retired,omitempty"`
	// Ahead describes the commands in Raft's log beyond the ledger of a data directory.
	Ahead *datadir.LogAhead `json:"raft_log,omitempty"`
	// Bad is the first of AllBad, which lists the problems of the result. MoreBad counts those that it omits.
	Bad     *badView  `json:"bad,omitempty"`
	AllBad  []badView `json:"all_bad,omitempty"`
	MoreBad int       `json:"more_bad,omitempty"`

	// Result is the source of the fields above.
	Result *verifier.Result `json:"-"`
	// Advice says how to get a checkpoint that covers the entries after Covered.
	Advice string `json:"-"`
	// Retired has the keys of KeysRetired.
	Retired *checkpoint.Retired `json:"-"`
	what    string
}

// SetCopy notes what a later policy has shown about a copy, such as "backup".
func (v *Verification) SetCopy(f FollowedCopy, what string) {
	v.what = what
	v.Newer = f.Newer
	v.Retired = f.Retired
	v.KeysRetired = f.RetiredTime()
}

// badView is a bad entry, or another bad part of the store.
type badView struct {
	Sequence *uint64 `json:"sequence,omitempty"`
	Part     string  `json:"part"`
	Problem  string  `json:"problem"`
}

// IsBad reports whether the chain has a problem.
func (v *Verification) IsBad() bool { return v.Bad != nil }

// Verify verifies a target from its beginning to its end. An error means that verification could not finish.
// The result is never nil, and has the problems that were found until then.
func (a *App) Verify(ctx context.Context, t *Target) (*Verification, error) {
	began := time.Now()
	bar := a.LongProgress("verifying "+t.Name, t.Source.Size())
	t.IndexProgress = bar.Indexes
	o := verifier.Observer{Progress: func(p chain.Progress) { bar.Set(p.Done) }}
	gathersHistory := t.History != nil && t.From() == 0
	o.After = func(e *chain.Entry, state verifier.State) error {
		if gathersHistory {
			t.History.Add(e, state)
		}
		if t.Each == nil {
			return nil
		}
		return t.Each(e)
	}
	r, err := verifier.Verify(ctx, t.Chain, o)
	bar.Done()
	v := &Verification{
		Source:          t.Name,
		Chain:           r.ChainID,
		Epoch:           r.Epoch,
		From:            r.From,
		Bytes:           r.Bytes,
		Seconds:         time.Since(began).Seconds(),
		Size:            r.Head.Size,
		Hash:            r.Head.Hash,
		Root:            r.Root,
		Redacted:        r.Redacted,
		Expired:         r.Expired,
		Lost:            r.Lost,
		Losses:          r.Losses,
		Rest:            r.Rest,
		ReadOn:          r.ReadOn,
		Tiles:           r.Tiles,
		Checkpoints:     r.Checkpoints,
		Replayed:        r.Replayed(),
		Verdicts:        r.Replay.Verdicts,
		Unknown:         r.Replay.Unknown,
		Signed:          r.Replay.Signatures,
		Cosigned:        r.Replay.Cosigned,
		Unrecorded:      r.Replay.Unrecorded,
		Payloads:        r.Payloads,
		UnknownPayloads: r.UnknownPayloads,
		Recoveries:      r.Recoveries,
		Ahead:           t.Ahead,
	}
	if v.Size > 0 {
		v.Time = entryjson.Time(r.Head.Time)
	}
	v.SetResult(r)
	return v, err
}

// SetResult copies a result's problems and coverage into v.
func (v *Verification) SetResult(r *verifier.Result) {
	v.Result = r
	v.OK = r.Err() == nil
	v.Entries = r.Good()
	v.Covered = r.Covered
	v.MoreBad = r.MoreProblems
	v.Bad = nil
	v.AllBad = nil
	for _, p := range r.Problems {
		text := p.Err.Error()
		if p.Part == verifier.PartCoverage && v.Advice != "" {
			text += ": " + v.Advice
		}
		v.AllBad = append(v.AllBad, badView{Sequence: p.Sequence, Part: string(p.Part), Problem: text})
	}
	if len(v.AllBad) > 0 {
		v.Bad = &v.AllBad[0]
	}
}

// MaxBad is how many bad entries are printed besides the last, which may have ended verification.
const MaxBad = 20

func (v *Verification) printBad(p *Page) {
	p.Printf("NOT VERIFIED  %s\n", v.Source)
	for i, bad := range v.AllBad {
		if i >= MaxBad && i < len(v.AllBad)-1 {
			continue
		}
		which := "next bad "
		at := "the store"
		if i == 0 {
			which = "first bad"
		}
		if bad.Sequence != nil {
			at = fmt.Sprintf("entry %d", *bad.Sequence)
		}
		p.Printf("  %s  %s (%s)\n  problem    %s\n", which, at, bad.Part, Visible(bad.Problem))
		if i == 0 {
			p.Printf("  good       %s before it\n", plural.Of(v.Entries, "entry"))
		}
	}
	if n := len(v.AllBad); n > MaxBad+1 {
		p.Printf("  in total   %d are bad: -o json names %d\n", n+v.MoreBad, n)
	} else if n > 1 {
		p.Printf("  in total   %d are bad\n", n)
	}
	if v.Replayed {
		p.Printf("  verdicts   %s\n", v.verdicts())
	}
	if r := v.Rest; r != nil {
		p.Printf("  lost       %s\n", losses.Describe(v.Losses...))
		p.Printf("  checked    the hashes and links of entries %d to %d, but not their verdicts\n", r.From, r.To-1)
		p.Printf("  head       %d entries, %s\n  root       %s\n", r.To, r.Hash, r.Root)
	}
	v.printAhead(p)
}

// Print prints the outcome for people.
func (v *Verification) Print(p *Page) {
	p.Printf("%s\n", v.summary())
	if v.IsBad() {
		v.printBad(p)
		return
	}
	rate := ""
	if v.Seconds >= 1 { // a shorter run mostly measures start-up time
		rate = fmt.Sprintf(": %.0f entries/s", float64(v.Entries)/v.Seconds)
	}
	p.Printf(`verified   %s
  chain      %s, epoch %d
  entries    %d (%d bytes) in %.2f s%s
  head       %d entries, %s
  time       %s
  root       %s
  redacted   %d
`, v.Source, v.Chain, v.Epoch, v.Entries, v.Bytes, v.Seconds, rate, v.Size, v.Hash, OrDash(v.Time), v.Root, v.Redacted)
	if v.Expired > 0 {
		p.Printf("  expired    %d\n", v.Expired)
	}
	if v.Lost > 0 {
		p.Printf("  lost       %d, among %s\n", v.Lost, losses.Describe(v.Losses...))
	}
	if v.ReadOn > 0 {
		p.Printf("  read on    by %d, to the redaction or expiry of a payload that was deleted meanwhile\n", v.ReadOn)
	}
	if v.Checkpoints > 0 {
		p.Printf("  recorded   %s in the chain, consistent with it\n", plural.Of(v.Checkpoints, "checkpoint"))
	}
	if v.Tiles > 0 {
		p.Printf("  tiles      %d compared\n", v.Tiles)
	}
	v.printRecoveries(p)
	v.printAhead(p)
	switch {
	case v.Covered == nil:
		p.Printf("  signed     not checked: to check who signed the chain, pass --trust FILE, from `exonode trust export`\n")
	case *v.Covered < v.Size:
		p.Printf("  signed     the checkpoints in the chain cover only the first %d of %d entries: %s\n", *v.Covered, v.Size, v.Advice)
	default:
		p.Printf("  signed     a checkpoint that satisfies the trust file covers all %d entries\n", v.Size)
	}
	if v.Newer > 0 {
		p.Printf("  newer      %s\n", NewerText(v.Newer, v.what))
	}
	if v.Replayed {
		p.Printf("  payloads   none breaks its kind's schema")
		if v.UnknownPayloads > 0 {
			p.Printf("; %d had nothing to check (no schema, or %s or withheld)", v.UnknownPayloads, strings.ReplaceAll(v.erased(), " or", ","))
		}
		p.Printf("\n  verdicts   %s\n", v.verdicts())
	} else {
		p.Printf("  verdicts   not evaluated again: the export begins at entry %d\n", v.From)
	}
	if v.Signed > 0 {
		p.Printf("  signatures %d by registered keys\n", v.Signed)
	}
}

// verdicts counts the replayed verdicts, and those that can't be checked because of a redaction.
func (v *Verification) verdicts() string {
	text := fmt.Sprintf("%d evaluated again, with the same result", v.Verdicts)
	if v.Unknown > 0 {
		text += fmt.Sprintf(", %d cannot be checked, since the payload is %s", v.Unknown, v.erased())
	}
	if v.Cosigned > 0 {
		text += fmt.Sprintf("; results of conditions that rest on the cosigners alone, since the payload is %s: %d", v.erased(), v.Cosigned)
	}
	if v.Unrecorded > 0 {
		text += fmt.Sprintf("; results that rest on the leader alone, since the payload was never recorded: %d", v.Unrecorded)
	}
	return text
}

// printAhead mentions commands that may still change the result, such as the redaction of a missing
// payload.
func (v *Verification) printAhead(p *Page) {
	if v.Ahead != nil && v.Ahead.Commands > 0 {
		p.Printf("  raft log   %s, up to index %d: the node applies what is committed at its next start\n", plural.Of(v.Ahead.Commands, "more command"), v.Ahead.Last)
	}
}

func (v *Verification) printRecoveries(p *Page) {
	for _, r := range v.Recoveries {
		p.Printf("  recovery   entry %d begins epoch %d\n", r.Sequence, r.Epoch)
		for _, g := range r.Grants {
			p.Printf("  granted    %s by that recovery, without approval, with a new token and key\n", Visible(GrantText(g)))
		}
	}
}

// GrantText returns a grant in the form of --grant.
func GrantText(g gates.Regrant) string {
	roles := make([]string, len(g.Roles))
	for i, r := range g.Roles {
		roles[i] = string(r)
	}
	return g.Principal + "=" + strings.Join(roles, ",")
}
