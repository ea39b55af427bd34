package extract

import (
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/internal/text/plural"
)

// Keys says which keys vouch for an extract, if they aren't the trust file's current ones.
type Keys struct {
	// Changes counts the changes of keys that the extract's steps prove since the trust file. Changed is the time of the last one.
	Changes int    `json:"key_changes,omitempty"`
	Changed string `json:"keys_changed,omitempty"`
	// Retired is when the keys were retired, if only retired keys have signed.
	Retired string `json:"keys_retired,omitempty"`

	// Followed is the trust file after the steps, and Taken lists the steps that led there.
	Followed *checkpoint.Policy `json:"-"`
	Taken    []*checkpoint.Step `json:"-"`

	// recalled counts the first steps of Taken, which come from earlier checks.
	recalled int
	// strange is set if the trust file's keys have not signed a step of an earlier check.
	strange bool
}

// recall takes the steps of earlier checks from a trust file. It passes over those that the file is too old for.
func recall(trust *checkpoint.Policy, steps []*checkpoint.Step) Keys {
	k := Keys{Followed: trust}
	for _, step := range steps {
		if trust != nil && step.After <= k.Followed.Size && k.take(step) != nil {
			return Keys{Followed: trust, strange: true}
		}
	}
	k.recalled = len(k.Taken)
	return k
}

// follow takes an extract's steps. Without a trust file, it only checks their form.
func (k *Keys) follow(steps []string) error {
	for i, text := range steps {
		step, err := checkpoint.ParseStep([]byte(text))
		if err != nil {
			return fmt.Errorf("%w: step %d: %v", ErrFormat, i+1, err) //nolint:errorlint // it is the extract's format that is wrong
		}
		if k.Followed == nil {
			continue
		}
		if err := k.take(step); err != nil {
			return fmt.Errorf("%w; %s", err, mayBeForged(k.Followed))
		}
	}
	return nil
}

func (k *Keys) take(step *checkpoint.Step) error {
	next, err := k.Followed.Follow(step)
	if err != nil || next == k.Followed {
		return err
	}
	if len(next.Retired) > len(k.Followed.Retired) {
		k.Changes++
		k.Changed = entryjson.Time(step.Time)
	}
	k.Followed = next
	k.Taken = append(k.Taken, step)
	return nil
}

// mayBeForged is the advice for an extract that a trust file's keys don't lead to. With another file, a forgery would pass.
func mayBeForged(trust *checkpoint.Policy) string {
	if len(trust.Retired) > 0 {
		return "it may be forged with retired keys, so keep your trust file, and tell the provider"
	}
	return "it may be forged, so keep your trust file, and tell the provider"
}

// checkSigners follows the remembered steps, and then the extract's, from a trust file, which may be nil. It verifies
// the checkpoint with the result.
func (t *review) checkSigners(trust *checkpoint.Policy) (err error) {
	r := &t.result
	r.Keys = recall(trust, stepsIn(t.memory.of(r.Origin)))
	if err := r.follow(r.End.Steps); err != nil || trust == nil {
		return err
	}
	r.By, err = r.Followed.VerifyPast(r.End.Note, t.newest)
	if errors.Is(err, checkpoint.ErrQuorum) && !errors.Is(err, checkpoint.ErrRetired) {
		return t.explainTrust(err, r.Followed)
	}
	if err != nil {
		return err
	}
	if r.By.Retired != nil {
		r.Keys.Retired = entryjson.Time(r.By.Retired.Time)
	}
	r.Trusted = true
	return nil
}

// continues returns an error unless k begins with all steps that the previous extract leads through. If one could be left out
// now, its retired keys would count again next time.
func (k *Keys) continues(trust *checkpoint.Policy, previous []string) error {
	before := Keys{Followed: trust}
	if err := before.follow(previous); err != nil {
		return fmt.Errorf("the previous extract: %w", err)
	}
	sameText := func(a, b *checkpoint.Step) bool { return a.Text() == b.Text() }
	if n := len(before.Taken); n <= len(k.Taken) && slices.EqualFunc(before.Taken, k.Taken[:n], sameText) {
		return nil
	}
	return fmt.Errorf("%w: it lacks a change of keys that the previous one proves; either it was exported without steps, or it was "+
		"made with retired keys, so don't update your trust file from it", ErrPrevious)
}

// retiredLines returns the warning with which a verdict begins if only retired keys have signed.
func (r *Result) retiredLines() []string {
	if r.By.Retired == nil {
		return nil
	}
	return []string{r.By.Retired.Warning()}
}

// keyLines returns what a summary says about changed keys.
func (k *Keys) keyLines() []string {
	if k.Changes == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The keys have changed since your trust file, in %s that the previous keys have signed, the last at %s. "+
		"Only a check that remembers this one refuses the retired keys. For receipts, update your file with `exonode trust follow --file`.",
		plural.Of(k.Changes, "step"), toSecond(k.Changed))}
}
