package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

// Two histories of a chain can have the same epoch: a cluster and a clone of its disks, or a cluster that went back to a
// snapshot. So the owner's epoch doesn't prove that the archive is this cluster's. The published checkpoints do.
//
// A leader reads them before each change, and publishes only if all of its epoch are in its chain. So a checkpoint of
// another history is always among the newest ones. Signatures aren't checked: a cluster that went back may not know the
// key, and anyone who could plant a checkpoint could also delete the archive.

const (
	// comparedCheckpoints is the number of newest checkpoints that are compared with the chain.
	comparedCheckpoints = 16
	// maxClaim limits the size of an owner's object. It has room for a million retired checkpoints.
	maxClaim = 64 << 20
	// Older builds take an object with this suffix for the claim itself.
	contestedSuffix = ".contested"
)

// Published identifies a checkpoint in the archive.
type Published struct{ Size, Hash uint64 }

// String returns the name of its object, without folder and suffix.
func (p Published) String() string { return fmt.Sprintf("%016d-%016x", p.Size, p.Hash) }

func parsePublished(name string) (p Published, ok bool) {
	size, hash, _ := strings.Cut(name, "-")
	p.Size, _ = strconv.ParseUint(size, 10, 63)
	p.Hash, _ = strconv.ParseUint(hash, 16, 64)
	return p, p.String() == name
}

// Chain is one history of a chain.
type Chain struct {
	Epoch, Size uint64
	// Root returns the root of the first size entries, which are at most Size. It is zero if it can never be told.
	Root func(ctx context.Context, size uint64) (chain.Hash, error)
}

// ForeignError means that the archive has a checkpoint of a chain's own epoch that isn't in that chain.
type ForeignError struct {
	Location, Object string
	// Size is that of the checkpoint, and Have that of the chain. Size is 0 if only the other history has seen both.
	Size, Have uint64
	// taken is set if the archive was handed over to the other history.
	taken bool
}

// Error implements error.
func (e *ForeignError) Error() string {
	switch {
	case e.taken:
		return fmt.Sprintf("%s was handed over to another history of this epoch (%s)", e.Location, e.Object)
	case e.Size == 0:
		return fmt.Sprintf("two histories of this epoch have used %s (%s)", e.Location, e.Object)
	case e.Size > e.Have:
		return fmt.Sprintf("%s has a checkpoint of this epoch with %d entries, more than this chain has (%s)", e.Location, e.Size, e.Object)
	}
	return fmt.Sprintf("%s has a checkpoint of this epoch whose %d entries are not those of this chain (%s)", e.Location, e.Size, e.Object)
}

// tree is what a checkpoint or a handover says about a chain. The zero value says nothing.
type tree struct {
	epoch, size uint64
	root        chain.Hash
	// settled is set once the tree needs no more comparing.
	settled bool
}

// Judge compares an archive's checkpoints with a chain. It remembers what it has read. The zero value is ready to use.
type Judge struct {
	// claim is the name of the owner's object. If that is a handover, taken is the new owner's tree. It retires all
	// smaller checkpoints, and those in retired.
	claim   string
	taken   *tree
	retired []Published
	trees   map[Published]*tree
	// after is where the next listing may begin.
	after string
	// other is the epoch of the last claim that was listed, unless that was the chain's own.
	other *uint64
}

// Compare returns the size of the largest published tree of the chain's epoch. If another history of that epoch uses the
// archive, the error is a *ForeignError. An archive that another epoch has claimed isn't compared.
func (j *Judge) Compare(ctx context.Context, b Bucket, l *Listing, c Chain) (published uint64, err error) {
	if l.Owners > 0 && l.Owner != c.Epoch {
		*j = Judge{after: b.afterCheckpoints(), other: new(l.Owner)}
		return 0, nil
	}
	if l.Owners > 0 {
		j.other = nil
	}
	if err := j.readClaim(ctx, b, l); err != nil {
		return 0, err
	}
	k := comparison{judge: j, bucket: b, chain: c, trees: map[Published]*tree{}}
	oldest := k.checkNewest(ctx, l.Checkpoints)
	k.compareTree(ctx, j.claim, j.taken, false)
	k.checkRetired(ctx)

	j.trees = k.trees
	if k.failure == nil {
		j.after = max(j.after, strings.TrimSuffix(b.checkpointName(oldest), ".txt"))
	}
	if k.foreign != nil {
		return 0, k.foreign
	}
	if l.Contested {
		return 0, &ForeignError{Location: b.String(), Object: j.claim + contestedSuffix}
	}
	return max(k.published, j.taken.size), cmp.Or(k.failure, ctx.Err())
}

// Owner returns the epoch to which the archive belongs, by the listing that Compare saw last. If the claim is lost, that
// is the other epoch that was seen to have it, or else the epoch of the largest checkpoint. An archive that has no
// checkpoint either is the caller's own.
func (j *Judge) Owner(l *Listing, own uint64) uint64 {
	if l.Owners > 0 {
		return l.Owner
	}
	if j.other != nil && len(l.Checkpoints) > 0 {
		return *j.other
	}
	for _, p := range slices.Backward(l.Checkpoints) {
		if t := j.trees[p]; t != nil && t.size > 0 {
			return t.epoch
		}
	}
	return own
}

// comparison is the state of one call of Compare.
type comparison struct {
	judge  *Judge
	bucket Bucket
	chain  Chain

	// trees has the checkpoints that the judge will remember.
	trees map[Published]*tree
	// published is the size of the largest tree of the chain's epoch that is settled.
	published uint64
	// foreign is set once a tree has shown that another history uses the archive.
	foreign *ForeignError
	// failure is the first error that leaves the result unknown.
	failure error
}

// checkNewest checks the newest checkpoints that aren't retired. It returns the oldest one that the next listing needs.
func (k *comparison) checkNewest(ctx context.Context, checkpoints []Published) Published {
	j := k.judge
	counted := 0
	for _, p := range slices.Backward(checkpoints) {
		if p.Size < j.taken.size {
			break
		}
		if _, retired := slices.BinarySearchFunc(j.retired, p, byName); retired {
			continue
		}
		t := k.checkCheckpoint(ctx, p, false)
		if t.settled && t.epoch == k.chain.Epoch {
			k.published = max(k.published, t.size)
		}
		// An earlier epoch's larger checkpoints don't count, or they could hide those of this epoch.
		if t.epoch == k.chain.Epoch || p.Size <= k.chain.Size {
			counted++
		}
		if counted == comparedCheckpoints {
			return p
		}
	}
	return Published{Size: j.taken.size}
}

// checkRetired checks the first retired checkpoints that are larger than the handover's tree.
func (k *comparison) checkRetired(ctx context.Context) {
	j := k.judge
	first, _ := slices.BinarySearchFunc(j.retired, Published{Size: j.taken.size + 1}, byName)
	end := min(first+comparedCheckpoints, len(j.retired))
	for _, p := range j.retired[first:end] {
		k.checkCheckpoint(ctx, p, true)
	}
}

// checkCheckpoint compares a checkpoint with the chain, and returns its tree. After a failure, it reads no more objects.
func (k *comparison) checkCheckpoint(ctx context.Context, p Published, retired bool) *tree {
	object := k.bucket.checkpointName(p)
	t := k.judge.trees[p]
	if t == nil {
		if k.failure != nil {
			return new(tree)
		}
		var err error
		t, err = k.bucket.readCheckpoint(ctx, p)
		if err != nil {
			k.noteError(ctx, object, t, err)
			if t.settled {
				k.trees[p] = t
			}
			return t
		}
	}
	k.compareTree(ctx, object, t, retired)
	k.trees[p] = t
	return t
}

// compareTree notes what a tree shows. The chain must have it, unless it is retired, and then it must not.
func (k *comparison) compareTree(ctx context.Context, object string, t *tree, retired bool) {
	if t.settled || t.epoch != k.chain.Epoch || t.size == 0 {
		return
	}
	has := false
	lacks := true
	if t.size <= k.chain.Size {
		root, err := k.chain.Root(ctx, t.size)
		if err != nil {
			k.noteError(ctx, object, t, err)
			return
		}
		// A zero root is unknown, so the chain neither has nor lacks the tree.
		has = root == t.root
		lacks = root != t.root && !root.IsZero()
	}
	conflicts := lacks
	if retired {
		conflicts = has
	}
	if !conflicts {
		t.settled = true
		return
	}
	taken := retired || t == k.judge.taken
	if k.foreign == nil || taken {
		k.foreign = &ForeignError{Location: k.bucket.String(), Object: object, Size: t.size, Have: k.chain.Size, taken: taken}
	}
}

// noteError notes that a tree couldn't be compared.
func (k *comparison) noteError(ctx context.Context, object string, t *tree, err error) {
	if k.published > 0 {
		// An old checkpoint, or its entries, may be in cold storage. It is enough that a newer one is ours.
		t.settled = ctx.Err() == nil
		return
	}
	k.failure = cmp.Or(k.failure, fmt.Errorf("compare %s with the chain: %w", object, err))
}

func byName(a, b Published) int {
	return cmp.Or(cmp.Compare(a.Size, b.Size), cmp.Compare(a.Hash, b.Hash))
}

// readCheckpoint returns the zero tree for an object that has vanished or is damaged. The result isn't nil.
func (b Bucket) readCheckpoint(ctx context.Context, p Published) (*tree, error) {
	content, err := b.readSmall(ctx, b.checkpointName(p), checkpoint.MaxNote)
	note, malformed := checkpoint.ParseNote(content)
	if err != nil || malformed != nil || publishedAs(note.Checkpoint.Size, content) != p {
		return new(tree), err
	}
	c := note.Checkpoint
	epoch, _ := strconv.ParseUint(c.Origin[strings.LastIndexByte(c.Origin, '/')+1:], 10, 64)
	return &tree{epoch: epoch, size: c.Size, root: c.Root}, nil
}

// readSmall returns the beginning of an object, or nothing if it is missing.
func (b Bucket) readSmall(ctx context.Context, name string, limit int64) ([]byte, error) {
	ctx, _, stop := limitSilence(ctx, b.Bucket, requestTimeout)
	defer stop()
	body, err := b.Get(ctx, name, 0, limit)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	defer body.Close() // nothing was written
	content, err := io.ReadAll(body)
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return content, nil
}

// readClaim reads the owner's object if it is new.
func (j *Judge) readClaim(ctx context.Context, b Bucket, l *Listing) error {
	var name string
	if l.Owners > 0 {
		name = b.claimName(l.Owners, l.Owner)
	}
	if name == j.claim && j.taken != nil {
		return nil
	}
	var content []byte
	if l.Owners > 0 {
		var err error
		if content, err = b.readSmall(ctx, name, maxClaim); err != nil {
			return err
		}
	}
	*j = Judge{claim: name, taken: &tree{epoch: l.Owner}, trees: map[Published]*tree{}, other: j.other}
	for line := range strings.Lines(string(content)) {
		switch words := strings.Fields(line); {
		case len(words) == 3 && words[0] == "tree":
			if err := j.taken.root.UnmarshalText([]byte(words[2])); err == nil {
				j.taken.size, _ = strconv.ParseUint(words[1], 10, 63)
			}
		case len(words) == 2 && words[0] == "retired":
			p, _ := parsePublished(words[1])
			j.retired = append(j.retired, p)
		}
	}
	return nil
}

// Claim makes an epoch the owner, in place of the one in a listing. It retires no checkpoint.
func (b Bucket) Claim(ctx context.Context, l *Listing, epoch uint64) error {
	return b.putClaim(ctx, l, epoch, "")
}

// Take hands the archive over to the history that has a tree, and retires the checkpoints of a listing. Every other
// history of that epoch lacks the tree or has a retired checkpoint beyond it, and so stops changing the archive. The tree must
// be newer than the listing. Nothing is deleted, since checkpoints may be locked.
func (b Bucket) Take(ctx context.Context, l *Listing, epoch, size uint64, root chain.Hash) error {
	var text strings.Builder
	fmt.Fprintf(&text, "tree %d %s\n", size, root)
	i, _ := slices.BinarySearchFunc(l.Checkpoints, Published{Size: size}, byName)
	for _, p := range l.Checkpoints[i:] {
		fmt.Fprintf(&text, "retired %v\n", p)
	}
	return b.putClaim(ctx, l, epoch, text.String())
}

// contest stops all histories from changing the archive, until one of them takes it.
func (b Bucket) contest(ctx context.Context, l *Listing) error {
	const text = "Two histories of this epoch have used this archive. Neither may change it before `exonode cluster take-archive`.\n"
	return b.Put(ctx, b.claimName(l.Owners, l.Owner)+contestedSuffix, strings.NewReader(text), int64(len(text)), time.Time{})
}

func (b Bucket) putClaim(ctx context.Context, l *Listing, epoch uint64, details string) error {
	text := fmt.Sprintf("Epoch %d of chain %s may change this archive.\n%s", epoch, b.ChainID, details)
	return b.Put(ctx, b.claimName(l.Owners+1, epoch), strings.NewReader(text), int64(len(text)), time.Time{})
}

// Future returns a *ForeignError if the archive has a tree of an epoch with more than size entries, and otherwise nil, even
// if the archive can't be read. Unlike Judge.Compare, it lists little and needs no entries.
func (b Bucket) Future(ctx context.Context, epoch, size uint64) error {
	l, err := b.read(ctx, b.checkpointName(Published{Size: size}), false)
	if err == nil {
		unknown := func(context.Context, uint64) (chain.Hash, error) { return chain.Hash{}, nil }
		_, err = new(Judge).Compare(ctx, b, l, Chain{epoch, size, unknown})
	}
	if foreign, ok := errors.AsType[*ForeignError](err); ok && foreign.Size > size {
		return foreign
	}
	return nil
}
