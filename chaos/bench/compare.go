package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
)

// Comparison measures the cost of a feature. It compares the event rate with the feature to the
// rate without it. Both are measured in turns, so other load on the machine affects both.
type Comparison struct {
	Name string `json:"name"`
	// With and Without are the medians of the rounds.
	With    Side `json:"with"`
	Without Side `json:"without"`
	// Share is With's rate in percent of Without's. Least is the required minimum; 0 means none.
	Share float64 `json:"share_percent"`
	// Half of the rounds have a share between Low and High. This shows how reliable the result is.
	Low    float64 `json:"low_percent"`
	High   float64 `json:"high_percent"`
	Least  float64 `json:"least_percent,omitempty"`
	Rounds int     `json:"rounds"`
}

// Side is one side of a comparison.
type Side struct {
	PerSecond float64 `json:"events_per_second"`
	// CPU is the processor time per event in microseconds, for all processes, and includes the work that
	// they put off. It is absent if this process didn't start them.
	CPU float64 `json:"cpu_us_per_event,omitempty"`
}

const (
	compareGate        = "compare=gate"
	compareRules       = "compare=rules"
	compareCheckpoints = "compare=checkpoints"

	// comparedRounds is the number of rounds per side. A round takes a fraction of a cell's time.
	comparedRounds = 12
	roundsInCell   = 5
)

// comparisons returns the comparisons to make, in order.
func (b *bench) comparisons() []Comparison {
	all := []Comparison{{Name: compareGate, Least: 85}}
	if len(b.cfg.Addresses) == 0 {
		all = append(all, Comparison{Name: compareRules}, Comparison{Name: compareCheckpoints, Least: 95})
	}
	return slices.DeleteFunc(all, func(c Comparison) bool { return !b.cfg.wanted(c.Name) })
}

// contender is a cluster with the cell to measure.
type contender struct {
	*bench
	admin *client.Client
	turn  Cell
}

func (b *bench) contender(admin *client.Client, gated bool) contender {
	short := *b
	short.cfg.Duration /= roundsInCell
	return contender{&short, admin, Cell{Client: GoClient, Target: Leader, Gated: gated, Writers: slices.Max(b.cfg.Writers)}}
}

// compare makes one comparison.
func (b *bench) compare(ctx context.Context, admin *client.Client, c Comparison) (err error) {
	b.next(c.Name)
	with := b.contender(admin, true)
	without := b.contender(admin, false)
	if len(b.cfg.Addresses) == 0 && c.Name != compareRules {
		// Use separate nodes: with a policy without rules to compare gates alone, or without
		// checkpoints.
		environment := "development"
		args := []string(nil)
		if c.Name == compareCheckpoints {
			environment = "production"
			args = []string{"--no-checkpoints"}
		}
		beside := &bench{cfg: b.cfg, report: b.report, ports: b.ports}
		if err := beside.start(ctx, lab.Config{Dir: filepath.Join(b.dir, "beside"), Environment: environment, Args: args}); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, beside.lab.Close(), os.RemoveAll(beside.dir)) }()
		other, err := beside.begin()
		if err != nil {
			return err
		}
		defer other.Close()
		without = beside.contender(other, c.Name == compareCheckpoints)
		if c.Name == compareGate {
			with = beside.contender(other, true)
		}
	}
	if err := c.measure(ctx, with, without); err != nil {
		return fmt.Errorf("%s: %w", c.Name, err)
	}
	b.report.Comparisons = append(b.report.Comparisons, c)
	return nil
}

// measure measures both sides in turns. The side that starts alternates.
func (c *Comparison) measure(ctx context.Context, with, without contender) error {
	var rounds [2][]Side
	sides := [2]contender{with, without}
	for _, s := range sides {
		if err := s.rest(ctx, c.Name); err != nil {
			return err
		}
	}
	for c.Rounds = range comparedRounds {
		for n := range sides {
			i := (n + c.Rounds) % 2
			round, err := sides[i].round(ctx, fmt.Sprintf("%s-%d-%d-", c.Name, c.Rounds, i))
			if err != nil {
				return err
			}
			rounds[i] = append(rounds[i], round)
		}
	}
	c.Rounds++
	c.With = medians(rounds[0])
	c.Without = medians(rounds[1])
	c.Share = 100 * c.With.PerSecond / c.Without.PerSecond
	var shares []float64
	for i := range rounds[0] {
		shares = append(shares, 100*rounds[0][i].PerSecond/rounds[1][i].PerSecond)
	}
	slices.Sort(shares)
	c.Low = shares[len(shares)/4]
	c.High = shares[len(shares)*3/4]
	return nil
}

// round measures one round. It ends once the nodes are idle: the work that they put off, such as checking verdicts,
// would otherwise slow the other side.
func (s contender) round(ctx context.Context, prefix string) (Side, error) {
	if err := s.leaderFirst(ctx, s.admin); err != nil {
		return Side{}, err
	}
	ackedBefore := s.acked.count
	usedBefore := cpuOf(s.procs)
	row, err := s.cell(ctx, s.turn, prefix)
	if err != nil {
		return Side{}, err
	}
	if err := s.rest(ctx, row.Name); err != nil {
		return Side{}, err
	}
	events := s.acked.count - ackedBefore
	used := cpuOf(s.procs) - usedBefore
	return Side{PerSecond: row.PerSecond, CPU: microsPer(used, events)}, nil
}

// rest waits until the nodes are idle, if this process started them.
func (s contender) rest(ctx context.Context, name string) error {
	if len(s.procs) == 0 {
		return nil
	}
	return s.awaitIdle(ctx, name, s.nodes())
}

func medians(rounds []Side) Side {
	return Side{
		PerSecond: median(rounds, func(s Side) float64 { return s.PerSecond }),
		CPU:       median(rounds, func(s Side) float64 { return s.CPU }),
	}
}

func median[T any](rows []T, of func(T) float64) float64 {
	var values []float64
	for _, r := range rows {
		values = append(values, of(r))
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

// text returns the result as text.
func (c *Comparison) text() string {
	what := map[string]string{
		compareGate:        "Events with a gate (only thresholds), compared with events without one",
		compareRules:       "The same with the twenty rules of the production policy",
		compareCheckpoints: "With checkpoints and cosigning, compared with a cluster without them",
	}[c.Name]
	aim := ""
	if c.Least > 0 {
		aim = fmt.Sprintf(" (target: at least %g%%, met)", c.Least)
		if c.Share < c.Least {
			aim = strings.Replace(aim, "met", "MISSED", 1)
		}
	}
	cpu := ""
	if c.With.CPU > 0 {
		cpu = fmt.Sprintf(", %.1f and %.1f µs of CPU time per event", c.With.CPU, c.Without.CPU)
	}
	return fmt.Sprintf("%s: %.1f%% of the rate%s.\n  %s and %s events/s%s; medians of %d alternating rounds, half of them between %.0f%% and %.0f%%.",
		what, c.Share, aim, number(c.With.PerSecond), number(c.Without.PerSecond), cpu, c.Rounds, c.Low, c.High)
}
