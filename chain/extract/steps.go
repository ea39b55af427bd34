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
}

// follow takes an extract's steps from a trust file, which may be nil. It then only checks their form.
func follow(trust *checkpoint.Policy, steps []string) (Keys, error) {
	k := Keys{Followed: trust}
	for i, text := range steps {
		step, err := checkpoint.ParseStep([]byte(text))
		if err != nil {
			return Keys{}, fmt.Errorf("%w: step %d: %v", ErrFormat, i+1, err) //nolint:errorlint // it is the extract's format that is wrong
		}
		if trust == nil {
			continue
		}
		next, err := k.Followed.Follow(step)
		if err != nil {
			return Keys{}, err
		}
		if next == k.Followed {
			continue
		}
		if len(next.Retired) > len(k.Followed.Retired) {
			k.Changes++
			k.Changed = entryjson.Time(step.Time)
		}
		k.Followed = next
		k.Taken = append(k.Taken, step)
	}
	return k, nil
}

// checkSigners follows the extract's steps from a trust file, which may be nil, and verifies its checkpoint with the result.
func (t *review) checkSigners(trust *checkpoint.Policy) (err error) {
	r := &t.result
	if r.Keys, err = follow(trust, r.End.Steps); err != nil || trust == nil {
		return err
	}
	r.By, err = r.Followed.VerifyPast(r.End.Note, t.newest)
	if errors.Is(err, checkpoint.ErrQuorum) {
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
	before, err := follow(trust, previous)
	if err != nil {
		return fmt.Errorf("the previous extract: %w", err)
	}
	sameText := func(a, b *checkpoint.Step) bool { return a.Text() == b.Text() }
	if n := len(before.Taken); n <= len(k.Taken) && slices.EqualFunc(before.Taken, k.Taken[:n], sameText) {
		return nil
	}
	return fmt.Errorf("%w: it lacks a change of keys that the previous one proves; either it was exported without --steps, or it was "+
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
		"Your file still trusts the retired keys, until you update it from this extract with `exonode trust follow --file`.",
		plural.Of(k.Changes, "step"), toSecond(k.Changed))}
}
