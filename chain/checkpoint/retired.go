package checkpoint

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// retiredComment starts a line with a Retired. Other programs ignore it, since they would accept its keys at any size.
const retiredComment = "# exonode retired "

// ErrRetired is wrapped, along with ErrQuorum, if retired keys have signed something that is later than their step.
var ErrRetired = errors.New("retired keys have signed it")

// Retired is a set of keys that a step has replaced. Thieves may have them by now.
type Retired struct {
	// Size and Time are those of the step. The keys vouch for no larger tree, and for no later entry.
	Size uint64
	Time int64
	// Threshold is how many of the voters must sign.
	Threshold int
	// Keys are the log's, followed by the Ed25519 key of each voter. Those have the type Cosigner.
	Keys []Key
}

// Date returns when the keys were retired, for people.
func (r *Retired) Date() string { return time.Unix(0, r.Time).UTC().Format(time.RFC3339) }

// Warning is what a verdict says if only these keys have signed.
func (r *Retired) Warning() string {
	return fmt.Sprintf("Only retired keys have signed this: they stopped being enough by %s. "+
		"Rely on it only if you already had it before those keys could have been stolen.", r.Date())
}

func (r *Retired) line() string {
	return fmt.Sprintf("%s%d %d %d %s\n", retiredComment, r.Size, r.Time, r.Threshold, joinKeys(r.Keys))
}

// split returns the log's keys, and those of each voter.
func (r *Retired) split() (log []Key, voters [][]Key) {
	for _, k := range r.Keys {
		if k.Type == Cosigner {
			voters = append(voters, []Key{k})
		} else {
			log = append(log, k)
		}
	}
	return log, voters
}

// parseRetired parses the items after retiredComment.
func parseRetired(items []string) (Retired, error) {
	var numbers [3]uint64
	if len(items) < len(numbers) {
		return Retired{}, formatError("retired keys: want a size, a time, a threshold and keys")
	}
	for i := range numbers {
		n, err := parseDecimal(items[i])
		if err != nil {
			return Retired{}, formatError("retired keys: %.40q: %w", items[i], err)
		}
		numbers[i] = n
	}
	keys, err := parseKeys(items[len(numbers):])
	if err != nil {
		return Retired{}, err
	}
	r := Retired{Size: numbers[0], Time: int64(numbers[1]), Keys: keys}
	log, voters := r.split()
	if len(log) == 0 || slices.ContainsFunc(log, func(k Key) bool { return k.Name != log[0].Name }) {
		return Retired{}, formatError("retired keys: want the keys of one log")
	}
	names := make(map[string]bool)
	for _, keys := range voters {
		names[keys[0].Name] = true
	}
	if len(names) < len(voters) {
		return Retired{}, formatError("retired keys: a voter is listed twice")
	}
	if numbers[2] < 1 || numbers[2] > uint64(len(voters)) {
		return Retired{}, formatError("retired keys: threshold %d, want 1 to %d", numbers[2], len(voters))
	}
	r.Threshold = int(numbers[2])
	return r, nil
}

// Before returns p as it was with one of its retired sets of keys. The caller must keep to that set's limits.
func (p *Policy) Before(r *Retired) *Policy {
	log, voters := r.split()
	out := p.WithVoters(voters, r.Threshold).withLogKeys(log...)
	out.Size = r.Size
	out.Retired = nil
	return out
}

// VerifyPast is like Verify, but also accepts retired keys if the note is no larger than their step, and newest is no later.
// newest is the latest time of the entries that the caller takes as proven, in Unix nanoseconds.
//
// Use it for a proof that someone has kept, and show Judgement.Retired. For a log's present state, use Verify.
func (p *Policy) VerifyPast(n *Note, newest int64) (Judgement, error) {
	current, refused := p.Verify(n)
	if !errors.Is(refused, ErrQuorum) {
		return current, refused
	}
	var exceeded *Retired
	for _, r := range slices.Backward(p.Retired) {
		log, _ := r.split()
		if log[0].Name != n.Checkpoint.Origin {
			continue
		}
		j, err := p.Before(&r).Verify(n)
		switch {
		case err != nil:
		case n.Checkpoint.Size <= r.Size && newest <= r.Time:
			j.Retired = &r
			return j, nil
		case exceeded == nil:
			exceeded = &r
		}
	}
	if exceeded != nil {
		return current, fmt.Errorf("%w, but they were enough only until %s, and for the first %d entries; it may be forged, so keep your trust file (%w)",
			ErrRetired, exceeded.Date(), exceeded.Size, refused)
	}
	return current, refused
}
