package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/view"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/plural"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/node"
)

// targetFlags select the chain to read: that of a cluster's node, a stopped node's data directory, or
// an export.
type targetFlags struct{ node, data, file string }

func (t *targetFlags) register(cmd *cobra.Command, a *app, file bool) {
	flags := cmd.Flags()
	flags.StringVar(&t.node, "node", "", "`node` to read from, by ID, start of an ID, name or address (default: the first that responds)")
	flags.StringVar(&t.data, "data", "", "data `directory` of a stopped node")
	if file {
		flags.StringVar(&t.file, "file", "", "export `file`")
	}
	_ = cmd.RegisterFlagCompletionFunc("node", func(cmd *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		return a.completeOnline(nodeWords)(cmd, nil, begun)
	})
}

func (t *targetFlags) check() error {
	given := 0
	for _, s := range []string{t.node, t.data, t.file} {
		if s != "" {
			given++
		}
	}
	if given > 1 {
		return usagef("--node, --data and --file name different chains: give one of them")
	}
	return nil
}

// live reports whether the chain is that of a running node.
func (t *targetFlags) live() bool { return t.data == "" && t.file == "" }

// again refuses standard input if the chain is read more than once.
func (t *targetFlags) again() error {
	if t.file == "-" {
		return usagef("--file is -, but --policy reads the chain several times: give it as a file")
	}
	return nil
}

func (a *app) verifyCommand() *cobra.Command {
	var t targetFlags
	var trust trustFlags
	var fullCoverage bool
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify the chain of a cluster, a stopped node or an export",
		Long: `Verify a chain from entry 0: encodings, hashes, times, payloads, the Merkle tree, and
that each event ID is unique. The command evaluates every verdict again under the policy
of its time. It also checks payloads against their schemas, the roles of submitters, and
the signatures of recorded checkpoints.

This shows that a chain is consistent, but not whose it is: anyone can create one. With
--policy, the chain's checkpoints must be signed by the keys in that file, or by keys
that the chain records as their successors. The output says how many entries a signed
checkpoint covers. With --full-coverage, a signed checkpoint must cover every entry; the
command gets a new one from the node. For a file, run "exonode checkpoint", then export
what it covers ("exonode export --to").

The command reads from a node. With --data, it reads a stopped node's directory, and
also checks its tiles and ID index. With --file, it reads an export.

The exit status is 1 if anything is wrong. The output names up to 1,000 wrong verdicts,
and counts the others. Verification stops at an unrecoverable error, such as a broken
link.`,
		Example: `  exonode verify --data /var/lib/exonode
  exonode verify --file chain.bin -o json
  zcat chain.jsonl.gz | exonode verify --file -
  exonode verify --file chain.bin --policy policy.txt --checkpoint checkpoint.txt --full-coverage`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := t.check(); err != nil {
				return err
			}
			if fullCoverage && trust.policy == "" {
				return usagef("--full-coverage is for --policy, which says whose checkpoints count")
			}
			policy, beside, err := trust.read(a)
			if err == nil && policy != nil {
				err = t.again()
			}
			if err != nil {
				return err
			}
			s, err := a.openTarget(cmd.Context(), &t)
			if err != nil {
				return a.badTarget(&t, err)
			}
			v := a.verify(cmd.Context(), s)
			if t.live() {
				defer s.close()
			} else {
				s.close()
			}
			switch {
			case v.isBad():
			case v.err != nil:
				return v.err
			case v.Size == 0:
				return noGenesis(s.ahead)
			case policy != nil:
				if err := a.coverage(cmd.Context(), &t, s, v, policy, beside, fullCoverage); err != nil {
					return err
				}
			}
			if err := a.show(v, v.print); err != nil {
				return err
			}
			if v.isBad() && v.err == nil {
				return errSilent
			}
			return v.err
		},
	}
	t.register(cmd, a, true)
	policyFlag(cmd, &trust.policy)
	cmd.Flags().StringVar(&trust.checkpoint, "checkpoint", "", "`file` with a checkpoint of the chain; requires --policy")
	cmd.Flags().BoolVar(&fullCoverage, "full-coverage", false, "fail unless a checkpoint that satisfies the policy covers all entries")
	return cmd
}

// partCoverage is the part to blame if no checkpoint covers an entry.
const partCoverage = "coverage"

// trustFlags select the keys to verify against.
type trustFlags struct{ policy, checkpoint string }

// read returns nil for flags that are not set.
func (f *trustFlags) read(a *app) (*checkpoint.Policy, *checkpoint.Note, error) {
	if f.policy == "" {
		if f.checkpoint != "" {
			return nil, nil, usagef("--checkpoint is for --policy, which says whose signatures count")
		}
		return nil, nil, nil
	}
	policy, err := a.readTrustPolicy(f.policy)
	if err != nil || f.checkpoint == "" {
		return policy, nil, err
	}
	note, err := a.readCheckpoint(f.checkpoint)
	return policy, note, err
}

// target is a chain to verify.
type target struct {
	name   string
	source chain.Source
	// head and root are the expected end of the chain; nil if unknown.
	head *chain.Head
	root *chain.Hash
	// tiles are the stored ones; nil if there are none.
	tiles chain.TileReader
	// lookup is the stored index of keys; nil if there is none.
	lookup func(chain.Key) (chain.Slot, bool, error)
	// ahead describes the commands in Raft's log beyond the chain; nil if unknown.
	ahead *node.LogAhead
	// export is set if the chain comes from one.
	export *export.Reader
	close  func()
}

func (a *app) openTarget(ctx context.Context, t *targetFlags) (*target, error) {
	switch {
	case t.data != "":
		return openData(t.data)
	case t.file != "":
		f := io.NopCloser(a.stdin)
		if t.file != "-" {
			var err error
			if f, err = os.Open(t.file); err != nil {
				return nil, misuse(codeFile, "", fmt.Errorf("open --file: %w", err))
			}
		}
		r, err := export.NewReader(savedExport(f))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("%s: %w", fileName(t.file), err), f.Close())
		}
		return &target{name: fileName(t.file), source: r, export: r, close: func() { f.Close() }}, nil
	}
	return a.openNode(ctx, t.node)
}

// openData opens the ledger of a stopped node, after the same checks of the directory that the node
// makes.
func openData(dir string) (*target, error) {
	const hint = "set --data to the directory that the node was started with"
	if _, err := os.Stat(dir); err != nil {
		return nil, failf(codeNoLedger, hint, "no data directory: %w", err)
	}
	genesis, err := node.DataGenesis(dir)
	if errors.Is(err, node.ErrNewerData) { // the directory is the right one
		return nil, err
	}
	if err != nil {
		return nil, failf("", hint, "%w", err)
	}
	store, err := ledger.OpenReadOnly(filepath.Join(dir, "ledger"), ledger.Options{})
	switch {
	case errors.Is(err, ledger.ErrLocked):
		return nil, failf("", "stop the node first, or verify it while it runs, with --addr", "%w", err)
	case errors.Is(err, ledger.ErrNotExist):
		return nil, failf("", hint, "%w", err)
	case err != nil:
		return nil, err
	}
	m := store.Meta()
	t := &target{
		name: dir, source: store.Source(), head: &m.Head, root: &m.Root, tiles: store.Source(), lookup: store.Source().Slot,
		close: func() { _ = store.Close() }, // no error matters after reading
	}
	ahead, err := node.ReadLogAhead(dir, m.Applied)
	if err == nil {
		t.ahead, err = &ahead, checkGenesis(store.Source(), genesis)
	}
	if err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// warnOfAhead warns if a stopped node's ledger may lack acknowledged entries.
func (a *app) warnOfAhead(t *target) {
	if t.ahead != nil && t.ahead.Commands > 0 {
		a.note("warning: the newest entries may be missing: Raft's log has %s that the ledger lacks. Start the node, stop it with SIGTERM, and try again",
			plural.Of(t.ahead.Commands, "command"))
	}
}

// checkGenesis compares entry 0 with the genesis that the data directory was created for. The verifier
// reports an entry that can't be read or doesn't match its header.
func checkGenesis(source chain.Source, want string) error {
	for r, err := range source.Records(context.Background(), 0, min(source.Size(), 1)) {
		if err != nil {
			return nil
		}
		e, err := r.Check()
		if err != nil || e.Envelope == nil {
			return nil
		}
		var genesis catalog.ChainGenesis
		if json.Unmarshal(e.Envelope.Payload, &genesis) != nil {
			return nil
		}
		if got := chain.GenesisHash([]byte(genesis.Document)).String(); got != want {
			return failf(codeGenesis, "the ledger and the directory's FORMAT file belong to different clusters: restore the one that was replaced",
				"entry 0 is genesis %s, but the data directory was created for %s", got, want)
		}
	}
	return nil
}

// errNoGenesis is the error for an empty chain.
var errNoGenesis = failf(codeNoGenesis, "a node has no chain before it forms or joins a cluster", "the chain is empty")

// noGenesis is errNoGenesis, or a better error if Raft's log has commands.
func noGenesis(ahead *node.LogAhead) error {
	if ahead == nil || ahead.Commands == 0 {
		return errNoGenesis
	}
	return failf(codeNoGenesis, "start the node, which applies committed commands, then try again",
		"the ledger is empty, but Raft's log still has %s", plural.Of(ahead.Commands, "command"))
}

// badTarget turns damage that is found when the target is opened into a verdict.
func (a *app) badTarget(t *targetFlags, err error) error {
	var c *ledger.CorruptError
	if !errors.As(err, &c) {
		return err
	}
	v := &verification{Source: t.data}
	if c.HasSequence {
		v.found(&c.Sequence, c.Part, err)
	} else {
		v.found(nil, c.Part, err)
	}
	if err := a.show(v, v.print); err != nil {
		return err
	}
	return errSilent
}

// verification is the outcome of verify.
type verification struct {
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
	// ReadOn counts entries beyond the head at which verification should have ended.
	ReadOn uint64 `json:"read_on"`
	Tiles  uint64 `json:"tiles_compared"`
	// Checkpoints counts the recorded checkpoints, each signed by a quorum of its voters.
	Checkpoints uint64 `json:"checkpoints_compared"`
	// Verdicts counts the replayed verdicts. Unknown ones can't be compared, since a payload is redacted.
	Replayed bool   `json:"governance_replayed"`
	Verdicts uint64 `json:"verdicts_replayed"`
	Unknown  uint64 `json:"verdicts_unknown"`
	// Payloads fit the schemas of their kinds. UnknownPayloads could not be compared.
	Payloads        uint64 `json:"payloads_checked"`
	UnknownPayloads uint64 `json:"payloads_unknown"`
	// Signed are events with a client's signature by a registered key.
	Signed uint64 `json:"signatures"`
	// Recoveries lists the entries that begin epochs, with the roles that they grant.
	Recoveries pastRecoveries `json:"recoveries,omitempty"`
	// Covered is how many of the first entries are covered by a checkpoint that satisfies the trusted
	// policy; nil without one.
	Covered *uint64 `json:"covered,omitempty"`
	// more says how to get a checkpoint that covers the rest.
	more string
	// Ahead describes the commands in Raft's log beyond the ledger of a data directory.
	Ahead *node.LogAhead `json:"raft_log,omitempty"`
	// Bad is the first bad entry. AllBad contains the first maxNamed that were found and the last one,
	// in order: wrong verdicts, and the error that ended verification. MoreBad counts the others.
	Bad     *badView  `json:"bad,omitempty"`
	AllBad  []badView `json:"all_bad,omitempty"`
	MoreBad int       `json:"more_bad,omitempty"`

	err error // of reading
}

// badView is a bad entry, or another bad part of the store.
type badView struct {
	Sequence *uint64 `json:"sequence,omitempty"`
	Part     string  `json:"part"`
	Problem  string  `json:"problem"`
}

func (v *verification) isBad() bool { return v.Bad != nil }

// maxNamed limits the memory for a chain in which every entry is bad.
const maxNamed = 1000

// found adds a bad entry in order of sequence: missing entries are found only at the end.
func (v *verification) found(seq *uint64, part string, err error) {
	i := len(v.AllBad)
	for seq != nil && i > 0 && *v.AllBad[i-1].Sequence > *seq {
		i--
	}
	v.AllBad = slices.Insert(v.AllBad, i, badView{Sequence: seq, Part: part, Problem: err.Error()})
	if len(v.AllBad) > maxNamed+1 {
		drop := maxNamed
		if i == drop { // keep the last one: it may have ended verification
			drop++
		}
		v.AllBad = slices.Delete(v.AllBad, drop, drop+1)
		v.MoreBad++
	}
	v.Bad = &v.AllBad[0]
}

// verify verifies a target from its beginning to its end.
func (a *app) verify(ctx context.Context, t *target) *verification {
	began := time.Now()
	bar := a.progress("verifying "+t.name, int64(t.source.Size()), false)
	replay := fsm.NewAudit()
	replay.Lookup = t.lookup
	ids := newUsedIDs(idsInMemory)
	defer ids.close()
	v := &verification{Source: t.name, Replayed: true, Ahead: t.ahead}
	replay.Wrong = func(seq uint64, err error) { v.found(&seq, string(chain.PartCheck), err) }
	options := chain.VerifyOptions{
		Head: t.head, Root: t.root, Tiles: t.tiles,
		Progress: func(p chain.Progress) { bar.set(p.Done) },
	}
	if t.export != nil {
		v.From = t.export.Info().From
	}
	v.Replayed = v.From == 0 // governance folds from entry 0
	options.Check = func(e *chain.Entry) error {
		v.Recoveries.note(e)
		if t.lookup == nil || !v.Replayed { // otherwise the replay looks up ids
			if err := ids.note(e); err != nil {
				return err
			}
		}
		if !v.Replayed {
			return nil
		}
		return replay.Check(e)
	}
	var report chain.VerifyReport
	if t.export != nil {
		report, v.err = export.Verify(ctx, t.export, options)
	} else {
		report, v.err = chain.Verify(ctx, t.source, options)
	}
	bar.done()
	again := ids.twice(func(first, again uint64) {
		v.found(&again, string(chain.PartCheck), fmt.Errorf("its event has the workspace, source and id of entry %d", first))
	})
	v.err = cmp.Or(v.err, again)
	v.Chain, v.Epoch, v.Entries, v.Bytes = report.ChainID, report.Epoch, report.Entries, report.Bytes
	v.Size, v.Hash, v.Root = report.Head.Size, report.Head.Hash, report.Root
	v.Redacted, v.ReadOn, v.Tiles, v.Checkpoints = report.Redacted, report.ReadOn, report.Tiles, report.Checkpoints
	if v.Size > 0 {
		v.Time = view.Time(report.Head.Time)
	}
	checked := replay.Report()
	v.Verdicts, v.Unknown, v.Signed = checked.Verdicts, checked.Unknown, checked.Signatures
	v.Payloads, v.UnknownPayloads = replay.Payloads()
	v.Seconds = time.Since(began).Seconds()
	var bad *chain.BadEntryError
	if errors.As(v.err, &bad) {
		v.found(&bad.Sequence, string(bad.Part), bad.Err)
		v.err = nil
	} else if errors.Is(v.err, export.ErrFormat) || errors.Is(v.err, export.ErrOrder) {
		v.found(nil, "export", v.err)
		v.err = nil
	}
	if v.OK = v.err == nil && !v.isBad(); v.isBad() && v.Bad.Sequence != nil {
		v.Entries = min(v.Entries, *v.Bad.Sequence-min(*v.Bad.Sequence, v.From))
	}
	return v
}

// maxBad is how many bad entries are printed besides the last, which may have ended verification.
const maxBad = 20

func (v *verification) printBad(p *page) {
	p.printf("NOT VERIFIED  %s\n", v.Source)
	for i, bad := range v.AllBad {
		if i >= maxBad && i < len(v.AllBad)-1 {
			continue
		}
		which, at := "next bad ", "the store"
		if i == 0 {
			which = "first bad"
		}
		if bad.Sequence != nil {
			at = fmt.Sprintf("entry %d", *bad.Sequence)
		}
		p.printf("  %s  %s (%s)\n  problem    %s\n", which, at, bad.Part, visible(bad.Problem))
		if i == 0 {
			p.printf("  good       %s before it\n", plural.Of(v.Entries, "entry"))
		}
	}
	if n := len(v.AllBad); n > maxBad+1 {
		p.printf("  in total   %d are bad: -o json names %d\n", n+v.MoreBad, n)
	} else if n > 1 {
		p.printf("  in total   %d are bad\n", n)
	}
	if v.Replayed {
		p.printf("  verdicts   %s\n", v.verdicts())
	}
	v.printAhead(p)
}

func (v *verification) print(p *page) {
	if v.isBad() {
		v.printBad(p)
		return
	}
	rate := ""
	if v.Seconds >= 1 { // otherwise, it is mostly the start
		rate = fmt.Sprintf(": %.0f entries/s", float64(v.Entries)/v.Seconds)
	}
	p.printf(`verified   %s
  chain      %s, epoch %d
  entries    %d (%d bytes) in %.2f s%s
  head       %d entries, %s
  time       %s
  root       %s
  redacted   %d
`, v.Source, v.Chain, v.Epoch, v.Entries, v.Bytes, v.Seconds, rate, v.Size, v.Hash, orDash(v.Time), v.Root, v.Redacted)
	if v.ReadOn > 0 {
		p.printf("  read on    by %d, to the redaction of a payload that was deleted meanwhile\n", v.ReadOn)
	}
	if v.Checkpoints > 0 {
		p.printf("  recorded   %s in the chain, consistent with it\n", plural.Of(v.Checkpoints, "checkpoint"))
	}
	if v.Tiles > 0 {
		p.printf("  tiles      %d compared\n", v.Tiles)
	}
	v.Recoveries.print(p)
	v.printAhead(p)
	switch {
	case v.Covered == nil:
		p.printf("  owner      not checked: to check who signed the chain, pass --policy FILE, from `exonode trust export`\n")
	case *v.Covered < v.Size:
		p.printf("  owner      the checkpoints in the chain cover only the first %d of %d entries: %s\n", *v.Covered, v.Size, v.more)
	default:
		p.printf("  owner      a checkpoint that satisfies the policy covers all %d entries\n", v.Size)
	}
	if v.Replayed {
		p.printf("  payloads   all fit the schemas of their kinds")
		if v.UnknownPayloads > 0 {
			p.printf(", except %d that can't be checked: redacted, withheld, or of an unknown kind", v.UnknownPayloads)
		}
		p.printf("\n  verdicts   %s\n", v.verdicts())
	} else {
		p.printf("  verdicts   not evaluated again: the export begins at entry %d\n", v.From)
	}
	if v.Signed > 0 {
		p.printf("  signatures %d by registered keys\n", v.Signed)
	}
}

// verdicts counts the replayed verdicts, and those that can't be checked because of a redaction.
func (v *verification) verdicts() string {
	text := fmt.Sprintf("%d evaluated again, with the same result", v.Verdicts)
	if v.Unknown > 0 {
		text += fmt.Sprintf(", %d cannot be checked, since the payload is redacted", v.Unknown)
	}
	return text
}

// printAhead mentions commands that may still change the result, such as the redaction of a missing
// payload.
func (v *verification) printAhead(p *page) {
	if v.Ahead != nil && v.Ahead.Commands > 0 {
		p.printf("  raft log   %s, up to index %d: the node applies what is committed at its next start\n", plural.Of(v.Ahead.Commands, "more command"), v.Ahead.Last)
	}
}
