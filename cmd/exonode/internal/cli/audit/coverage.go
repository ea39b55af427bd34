package audit

import (
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/node/checkpoints"
)

// checkCoverage finds how many entries of a verified chain are covered by a checkpoint that satisfies a policy. With full, it
// has to be all of them. A node's chain keeps growing, so the command fetches a checkpoint that covers what it has
// verified, and reads the chain again. Any other target has its history from the verification.
func checkCoverage(ctx context.Context, a *cli.App, t *cli.TargetFlags, s *cli.Target, v *cli.Verification, policy *checkpoint.Policy, beside *checkpoint.Note, full bool) error {
	if v.From > 0 {
		return cli.Usagef("--trust requires a chain from entry 0: this export begins at entry %d", v.From)
	}
	if beside != nil && !t.Live() && beside.Checkpoint.Size > v.Size {
		return cli.Failf(cli.CodeStale, moreCoverage(t, beside.Checkpoint.Size, true), "the checkpoint covers %d entries, but the chain has only %d", beside.Checkpoint.Size, v.Size)
	}
	open := targetOpener(ctx, a, t)
	notes := notesOf(beside)
	if node, live := s.Source.(livechain.Source); live && full {
		size := v.Size
		if beside != nil { // the chain has to contain that one, too
			size = max(size, beside.Checkpoint.Size)
		}
		note, err := fetchCheckpoint(ctx, a, node, size, policy)
		if err != nil {
			return fmt.Errorf("get a checkpoint that covers all %d entries: %w", size, err)
		}
		notes = append(notes, note)
		open = func() (chain.Source, func(), error) {
			return livechain.Source{Reader: node.Reader, End: note.Checkpoint.Size}, func() {}, nil
		}
	}
	history := s.History
	if t.Live() {
		history = checkpoints.NewHistory(open, notes...)
	}
	f, err := followTarget(ctx, a, t.File != "" && endsBeforeChange(policy, v.Size), history, policy)
	if err != nil {
		return err
	}
	v.SetCopy(f, "export")
	v.Result.Cover(f.Signed, full)
	v.Advice = "to check the others too, add --full-coverage"
	if !t.Live() {
		v.Advice = moreCoverage(t, *v.Result.Covered, beside != nil)
	}
	v.SetResult(v.Result)
	return nil
}

// notesOf returns a list with the checkpoint, unless that is nil.
func notesOf(note *checkpoint.Note) []*checkpoint.Note {
	if note == nil {
		return nil
	}
	return []*checkpoint.Note{note}
}

// endsBeforeChange reports whether a chain of some size ends before a change of keys that a policy was followed through.
func endsBeforeChange(policy *checkpoint.Policy, size uint64) bool {
	return slices.ContainsFunc(policy.Retired, func(r checkpoint.Retired) bool { return size <= r.Size })
}

// followTarget verifies a chain against a policy. A later policy shows a rollback, unless the chain is an earlier export: a
// followed policy replaces the caller's previous one, so it must accept the exports of that time.
func followTarget(ctx context.Context, a *cli.App, earlier bool, history *checkpoints.History, policy *checkpoint.Policy) (cli.FollowedCopy, error) {
	if earlier {
		return a.FollowCopy(ctx, history, policy)
	}
	f, err := a.FollowFrom(ctx, history, policy)
	if err != nil {
		return cli.FollowedCopy{}, err
	}
	return cli.FollowedCopy{Signed: f.Signed}, nil
}

// moreCoverage says how to get an export that a checkpoint covers in full. A checkpoint can only be compared with a chain
// that has all entries that it covers, so it comes first.
func moreCoverage(t *cli.TargetFlags, covered uint64, given bool) string {
	switch {
	case t.Data != "":
		return "start the node, and verify it while it runs"
	case given:
		return fmt.Sprintf("export what the checkpoint covers, with `exonode export --to %d`", covered)
	}
	return "run `exonode checkpoint > checkpoint.txt`, then `exonode export --to SIZE --out chain.jsonl` with the size in its second line, and verify with --file chain.jsonl --checkpoint checkpoint.txt"
}

// fetchCheckpoint returns a checkpoint that covers at least size entries. It waits for outside witnesses if the policy
// requires more than the cluster's voters.
func fetchCheckpoint(ctx context.Context, a *cli.App, node livechain.Source, size uint64, policy *checkpoint.Policy) (*checkpoint.Note, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	reader := node.Reader
	if policy.Quorum != "cluster" {
		reader = reader.Witnessed()
	}
	return reader.Checkpoint(ctx, size)
}
