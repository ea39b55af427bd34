package backupstore

import (
	"errors"
	"testing"
	"time"
)

const keptFor = 8 * 24 * time.Hour

// threeSeries returns a situation with a sound series of each of the last three days. The third is the current one.
func threeSeries() *situation {
	now := time.Date(2027, 3, 4, 0, 0, 0, 0, time.UTC)
	s := &situation{current: 2, keep: keptFor, node: now, own: now, working: true, room: -1}
	for i := range 3 {
		began := now.AddDate(0, 0, i-3)
		x := Series{ID: began.Format(idTime) + "-aaaaaaaa", parts: 1, last: index{Since: began}}
		x.Base.Size = uint64(100 * (i + 1))
		s.series = append(s.series, standing{Series: x})
	}
	return s
}

// TestOnlyASoundSeriesReplacesAnother checks that the oldest series waits for one from which a restore would work.
func TestOnlyASoundSeriesReplacesAnother(t *testing.T) {
	for name, test := range map[string]struct {
		change    func(second *standing)
		successor int
	}{
		"sound":            {func(*standing) {}, 1},
		"of equal length":  {func(x *standing) { x.Base.Size = 100 }, 1},
		"without parts":    {func(x *standing) { x.parts = 0 }, 2},
		"without an end":   {func(x *standing) { x.damage = errors.New("the index is lost") }, 2},
		"faulty":           {func(x *standing) { x.faulty = true }, 2},
		"shorter":          {func(x *standing) { x.Base.Size = 99 }, 2},
		"misdated":         {func(x *standing) { x.last.Since = x.last.Since.AddDate(1, 0, 0) }, 2},
		"of another epoch": {func(x *standing) { x.Epoch++ }, 2},
	} {
		s := threeSeries()
		test.change(&s.series[1])
		want := fate{successor: test.successor, due: s.series[test.successor].since().Add(keptFor / 2)}
		if got := s.fate(0); got != want {
			t.Errorf("if the second series is %s: got %+v, want %+v", name, got, want)
		}
	}
}

// TestSeriesWithUniqueDataStays checks each reason why the current series may lack something that an old one has.
func TestSeriesWithUniqueDataStays(t *testing.T) {
	for name, test := range map[string]struct {
		change func(old, current *standing)
		stays  bool
	}{
		"nothing":                 {func(_, _ *standing) {}, false},
		"a loss before it began":  {func(old, current *standing) { current.last.LastLoss = old.Base.Size - 1 }, false},
		"a loss since":            {func(old, current *standing) { current.last.LastLoss = old.Base.Size }, true},
		"more lost payloads":      {func(_, current *standing) { current.last.Lost = 1 }, true},
		"an unknown end":          {func(old, _ *standing) { old.damage = errors.New("the index is lost") }, true},
		"another epoch":           {func(old, _ *standing) { old.Epoch++ }, true},
		"a new key":               {func(_, current *standing) { current.Keys = []string{"new"} }, true},
		"a key that isn't needed": {func(old, _ *standing) { old.Keys = []string{"old"} }, false},
		"a check's veto":          {func(old, _ *standing) { old.kept = "the chain differs" }, true},
	} {
		s := threeSeries()
		test.change(&s.series[0], &s.series[2])
		if f := s.fate(0); (f.stays != "") != test.stays || f.due.IsZero() != test.stays {
			t.Errorf("%s: got %+v, want it to stay: %t", name, f, test.stays)
		}
	}
}

// TestObstaclesWithdrawTheDate checks that an erased person gets no date that the store can't meet.
func TestObstaclesWithdrawTheDate(t *testing.T) {
	// withRoom makes each series 100 bytes, except the current one.
	withRoom := func(s *situation, free, current int64) {
		s.room = free
		s.series[0].last.Total = 100
		s.series[1].last.Total = 100
		s.series[2].last.Total = current
	}
	for name, test := range map[string]struct {
		change func(*situation)
		late   bool
	}{
		"nothing":                 {func(*situation) {}, false},
		"a writer that is ahead":  {func(s *situation) { s.own = s.own.AddDate(0, 0, 1) }, true},
		"a writer that is behind": {func(s *situation) { s.own = s.own.AddDate(0, 0, -1) }, true},
		"a legal hold":            {func(s *situation) { s.series[0].lock.Hold = true }, true},
		"a short lock":            {func(s *situation) { s.series[0].lock.Until = s.node.AddDate(0, 0, 3) }, false},
		"a long lock":             {func(s *situation) { s.series[0].lock.Until = s.node.Add(keptFor) }, true},
		"room after deletions":    {func(s *situation) { withRoom(s, 0, 200) }, false},
		"a full disk":             {func(s *situation) { withRoom(s, 0, 201) }, true},
		"room in a series that stays": {func(s *situation) {
			withRoom(s, 0, 200)
			s.series[0].Epoch++
		}, true},
	} {
		s := threeSeries()
		test.change(s)
		if why := s.whyLate(); (why != "") != test.late {
			t.Errorf("%s: got %q", name, why)
		}
		if until := s.series[0].lock.Until; !test.late && s.fate(0).due.Before(until) {
			t.Errorf("%s: the series is due at %v, but locked until %v", name, s.fate(0).due, until)
		}
	}
}

// TestMisdatedSeriesBecomesOverdue checks that a date in the future doesn't let a series outlast the period unnoticed.
func TestMisdatedSeriesBecomesOverdue(t *testing.T) {
	s := threeSeries()
	s.series[0].last.Since = s.node.AddDate(1, 0, 0)
	limit := s.limit(s.series[1].since())
	for now, want := range map[time.Time]bool{limit: false, limit.Add(time.Second): true} {
		s.node = now
		if got := s.fate(0).overdue; got != want {
			t.Errorf("at %v: overdue is %t", now, got)
		}
	}
}

func TestUnusedSeriesAreMarkedWithoutKeep(t *testing.T) {
	for name, test := range map[string]struct {
		change                  func(old, current *standing)
		superseded, otherLedger bool
	}{
		"nothing":        {func(_, _ *standing) {}, false, false},
		"another epoch":  {func(old, _ *standing) { old.Epoch++ }, true, false},
		"a new key":      {func(_, current *standing) { current.Keys = []string{"new"} }, true, false},
		"another ledger": {func(old, _ *standing) { old.kept = otherLedgerStays }, false, true},
	} {
		s := threeSeries()
		s.keep = 0
		s.series[0].parts = 1
		test.change(&s.series[0], &s.series[2])
		if got := s.describe(0, false); got.Superseded != test.superseded || got.OtherLedger != test.otherLedger {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
