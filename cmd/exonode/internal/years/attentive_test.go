package years

import "fmt"

// codeDiskLow isn't part of the story. A node forecasts by its disk's last minutes, in which years pass here, and
// other stories write to the same disk. The part growth checks the ledger's own size.
const codeDiskLow = "disk_low"

// attentive reads the status once a week, and does only what it advises. Any harm fails the story.
type attentive struct {
	idle
	*story
	// followed has the keys of the items that he followed last week.
	followed map[string]bool
}

func newAttentive(s *story) operator { return &attentive{story: s} }

func (a *attentive) suffer(h harm) { must(h) }

func (a *attentive) week() {
	st := a.readCalmStatus()
	for _, it := range st.RunningOut {
		if a.followed[it.key()] {
			failf("last week's remedy hasn't helped: %s\n%s", it.Problem, it.Remedy)
		}
	}
	a.followed = a.followAll(st, func(item) bool { return true })
}

// readCalmStatus returns a status whose only problems are things that run out. He waits for other problems to pass, as
// a node that lags for a moment does. One that stays fails the story, since he knows no way to follow it.
func (a *attentive) readCalmStatus() (st status) {
	await("a problem to pass", func() error {
		st = a.readStatus()
		for _, p := range st.Health.Problems {
			if p.Code != codeRunningOut && p.Code != codeDiskLow {
				return fmt.Errorf("%s: %s\n%s", p.Code, p.Problem, p.Remedy)
			}
		}
		return nil
	})
	if st.exit != 0 {
		failf("the status has become a warning, although he follows each notice: %+v", st.Health.Problems)
	}
	return st
}
