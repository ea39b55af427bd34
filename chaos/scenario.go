package chaos

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/yamldoc"
)

// ErrScenario is wrapped if a scenario is invalid. The message names the field.
var ErrScenario = errors.New("scenario")

// Scenario describes a run, as read from a file.
type Scenario struct {
	// Title describes the scenario in a line.
	Title string `yaml:"title"`
	// About is a longer description.
	About string `yaml:"about"`
	// Nodes is the number of nodes, and Length the duration of the faults. The defaults are 5 and
	// one minute.
	Nodes  int           `yaml:"nodes"`
	Length time.Duration `yaml:"length"`
	// Args are additional arguments for every `exonode serve`.
	Args []string `yaml:"args"`
	// Workload describes the clients.
	Workload Workload `yaml:"workload"`
	// Steps are faults with fixed times, and Random those that the seed determines.
	Steps  []Step  `yaml:"steps"`
	Random *Random `yaml:"random"`
	// Limits are the minimum requirements for progress.
	Limits check.Limits `yaml:"limits"`
}

// Step is a fault that happens once or repeatedly.
type Step struct {
	// At is the time of the first occurrence. It counts from the start of the faults, a few seconds
	// after the start of the load, and must be less than the scenario's length.
	At time.Duration `yaml:"at"`
	// Every repeats the step until the end. 0 means once.
	Every time.Duration `yaml:"every"`
	// Do is the action, in the syntax of ParseAction.
	Do string `yaml:"do"`
	// For is the time after which the fault is healed. 0 means the end of the run.
	For time.Duration `yaml:"for"`
	// Expect lists what must happen during the fault.
	Expect Expected `yaml:"expect"`
	// Leader is the name of the node that led when the step was recorded. From this step on, that name
	// stands for the node that leads now, and the other way round.
	Leader string `yaml:"leader"`
}

// Random describes a schedule that the seed determines.
type Random struct {
	// Faults are the kinds to choose from. If it is empty, all kinds are used that are possible
	// with the scenario's nodes.
	Faults []string `yaml:"faults"`
	// Every is the mean time between two faults, and For the mean duration of a fault. The defaults
	// are 6 s and 4 s.
	Every time.Duration `yaml:"every"`
	For   time.Duration `yaml:"for"`
}

// Defaults of a scenario.
const (
	defaultNodes  = 5
	defaultLength = time.Minute
	defaultEvery  = 6 * time.Second
	defaultFor    = 4 * time.Second
)

// MaxNodes is the maximum initial number of nodes.
const MaxNodes = 9

//go:embed scenarios/*.yaml
var builtIn embed.FS

// Scenarios returns the names of the built-in scenarios.
func Scenarios() (names []string) {
	entries, _ := builtIn.ReadDir("scenarios") // it is embedded
	for _, e := range entries {
		names = append(names, strings.TrimSuffix(e.Name(), ".yaml"))
	}
	return names
}

// LoadScenario reads a built-in scenario by name, or a file.
func LoadScenario(name string) (*Scenario, error) {
	b, err := builtIn.ReadFile(path.Join("scenarios", name+".yaml"))
	if err != nil {
		if b, err = smallfile.Text(name, smallfile.Settings); err != nil {

			return nil, fmt.Errorf("%w: %q is neither a file (%w) nor one of %s", ErrScenario, name, err, strings.Join(Scenarios(), ", "))
		}
	}
	s, err := ParseScenario(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

// ParseScenario parses and validates a scenario in YAML.
func ParseScenario(b []byte) (*Scenario, error) {
	d := yaml.NewDecoder(bytes.NewReader(b))
	d.KnownFields(true)
	s := &Scenario{Nodes: defaultNodes, Length: defaultLength, Workload: defaultWorkload}
	if err := d.Decode(s); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: %s", ErrScenario, unknownField.ReplaceAllStringFunc(yamldoc.Explain(err, b).Error(), explainField))
	}
	if err := d.Decode(new(yaml.Node)); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: the file has more than one document: remove everything after the second ---, or move it to another file", ErrScenario)
	}
	if s.Workload.Readers == 0 && s.Limits.Least == nil {
		s.Limits.Least = map[history.Kind]int{history.Append: 1}
	}
	if r := s.Random; r != nil {
		r.Every = cmp.Or(r.Every, defaultEvery)
		r.For = cmp.Or(r.For, defaultFor)
	}
	return s, s.Validate()
}

// unknownField matches the decoder's error for an unknown field.
var unknownField = regexp.MustCompile(`field (\S+) not found in type (\S+)`)

// explainField rewrites that error for authors of scenarios.
func explainField(text string) string {
	m := unknownField.FindStringSubmatch(text)
	hint := ""
	if m[2] == "chaos.Step" {
		hint = `; inside braces, quote a value that contains a comma: do: "partition n1 n2,n3"`
	}
	return fmt.Sprintf("there is no field %q%s", m[1], hint)
}

// SetLength changes the duration of the faults, and drops the steps that would start later. It
// returns the number of dropped steps.
func (s *Scenario) SetLength(length time.Duration) (dropped int) {
	before := len(s.Steps)
	s.Length = length
	s.Steps = slices.DeleteFunc(slices.Clone(s.Steps), func(st Step) bool { return st.At >= length })
	return before - len(s.Steps)
}

// SetFaults replaces the scenario's random faults by those of the given kinds. Its steps lose their expectations,
// since they no longer happen alone.
func (s *Scenario) SetFaults(kinds []string) {
	s.Steps = slices.Clone(s.Steps)
	for i := range s.Steps {
		s.Steps[i].Expect = nil
	}
	r := Random{Every: defaultEvery, For: defaultFor}
	if s.Random != nil {
		r = *s.Random
	}
	r.Faults = kinds
	s.Random = &r
}

// Faults returns the number of faults for a seed. It is 0 if the length is too short for any.
func (s *Scenario) Faults(seed uint64) (int, error) {
	plan, err := s.Schedule(seed)
	return countFaults(plan), err
}

// Breaks reports whether the scenario has any faults.
func (s *Scenario) Breaks() bool { return len(s.Steps) > 0 || s.Random != nil }

// Validate returns an error for the first invalid field.
func (s *Scenario) Validate() error {
	if s.Nodes < 1 || s.Nodes > MaxNodes {
		return fmt.Errorf("%w: nodes is %d, want 1 to %d", ErrScenario, s.Nodes, MaxNodes)
	}
	if s.Length <= 0 {
		return fmt.Errorf("%w: length is %v, want more than 0", ErrScenario, s.Length)
	}
	for i, st := range s.Steps {
		if err := s.validateStep(&st); err != nil {
			return fmt.Errorf("%w: steps[%d]%w", ErrScenario, i, err)
		}
	}
	if r := s.Random; r != nil {
		if r.Every < 100*time.Millisecond || r.For < 0 {
			return fmt.Errorf("%w: random.every is %v and random.for %v, want at least 100ms and 0", ErrScenario, r.Every, r.For)
		}
		for _, f := range r.Faults {
			kind, ok := faultKinds[f]
			if !ok {
				return fmt.Errorf("%w: random.faults: %q is invalid; use one of %s", ErrScenario, f, strings.Join(FaultKinds(), ", "))
			}
			if s.Nodes < kind.nodes {
				return fmt.Errorf("%w: random.faults: %s needs at least %d nodes, but there %s only %d", ErrScenario, f, kind.nodes, map[bool]string{true: "is", false: "are"}[s.Nodes == 1], s.Nodes)
			}
		}
	}
	if err := s.validateSiteLoss(); err != nil {
		return fmt.Errorf("%w: %w", ErrScenario, err)
	}
	if err := validateLimits(&s.Limits); err != nil {
		return fmt.Errorf("%w: limits%w", ErrScenario, err)
	}
	if n := s.Limits.Least[history.Member]; n > 0 && !s.movesMembers() {
		return fmt.Errorf("%w: limits.least: member is %d, but no step or random fault changes the members: add one, such as do: replace any, or remove the limit", ErrScenario, n)
	}
	return s.Workload.validate()
}

// movesMembers reports whether the scenario may change the cluster's members.
func (s *Scenario) movesMembers() bool {
	return s.Random.movesMembers() || slices.ContainsFunc(s.Steps, func(st Step) bool {
		a, err := ParseAction(st.Do)
		return err == nil && changesMembers(a.Verb)
	})
}

// movesMembers reports whether random faults may change the cluster's members. r may be nil.
func (r *Random) movesMembers() bool {
	return r != nil && (len(r.Faults) == 0 || slices.Contains(r.Faults, "members"))
}

// validateStep returns errors that start with the field.
func (s *Scenario) validateStep(st *Step) error {
	if st.At < 0 || st.Every < 0 || st.For < 0 {
		return errors.New(": at, every and for must not be negative")
	}
	if st.At >= s.Length {
		return fmt.Errorf(".at is %v, but the length is only %v", st.At, s.Length)
	}
	if st.Every > 0 && st.Every < 100*time.Millisecond {
		return fmt.Errorf(".every is %v, want at least 100ms", st.Every)
	}
	a, err := ParseAction(st.Do)
	if err != nil {
		return fmt.Errorf(".do: %w", err)
	}
	if a.Fault > 0 {
		return errors.New(".do: faults have no IDs in a scenario; to heal one, give its step a `for`")
	}
	if a.For > 0 && st.For > 0 {
		return errors.New(": both do and for have a duration; remove one")
	}
	// A repeated step may become possible after other nodes have joined.
	last := st.At
	if st.Every > 0 {
		last += (s.Length - st.At - 1) / st.Every * st.Every
	}
	nodes := s.nodesBy(last)
	if err := a.fits(nodes); err != nil {
		return fmt.Errorf(".do: %w", err)
	}
	if st.Leader != "" && !isNode(st.Leader, nodes) {
		return fmt.Errorf(".leader is %q, want a node from n1 to n%d", st.Leader, nodes)
	}
	if _, err := st.Expect.parse(&a, nodes); err != nil {
		return fmt.Errorf(".expect: %w", err)
	}
	return nil
}

// nodesBy returns the maximum number of nodes that may exist by a time. New nodes continue the
// numbering.
func (s *Scenario) nodesBy(at time.Duration) int {
	n := s.Nodes
	for _, st := range s.Steps {
		a, err := ParseAction(st.Do)
		addsNode := slices.Contains([]string{"join", "replace", verbClone, verbStandby}, a.Verb)
		if err != nil || !addsNode || st.At >= at {
			continue
		}
		n++
		if st.Every > 0 {
			n += int((at - st.At - 1) / st.Every)
		}
	}
	if r := s.Random; r.movesMembers() && r.Every > 0 {
		n += int(2 * at / r.Every) // the intervals are at least half of the mean
	}
	return n
}

// validateLimits returns errors that start with the field.
func validateLimits(l *check.Limits) error {
	for kind, n := range l.Least {
		if !slices.Contains(history.Kinds(), kind) {
			return fmt.Errorf(".least: %q is invalid; use one of %s", kind, list(history.Kinds()))
		}
		if n < 0 {
			return fmt.Errorf(".least: %s is %d, want at least 0", kind, n)
		}
	}
	for kind := range l.ByKind {
		if !slices.Contains(recordedKinds(), kind) {
			return fmt.Errorf(".by_kind: %q is invalid; use one of %s", kind, strings.Join(recordedKinds(), ", "))
		}
	}
	if l.Replicas < 0 {
		return fmt.Errorf(".replicas is %d, want at least 0", l.Replicas)
	}
	for _, b := range append(slices.Collect(maps.Values(l.ByKind)), l.Overall, l.Fault) {
		if r := b.Rate; r != nil && !(*r >= 0 && *r <= math.MaxFloat64) {
			return fmt.Errorf(": rate is %v, want a number from 0 on", *r)
		}
		if b.Silence != nil && *b.Silence <= 0 {
			return fmt.Errorf(": silence is %v, want more than 0", *b.Silence)
		}
	}
	return nil
}

func list(kinds []history.Kind) string {
	words := make([]string, len(kinds))
	for i, k := range kinds {
		words[i] = string(k)
	}
	return strings.Join(words, ", ")
}

// recordedKinds returns the kinds of recorded faults and repairs, and that of the time before the
// first fault, sorted.
func recordedKinds() []string {
	kinds := slices.DeleteFunc(Verbs(), changesMembers)
	kinds = append(kinds, "members", "restart", check.Calm)
	slices.Sort(kinds)
	return kinds
}

// Planned is an action in a schedule.
type Planned struct {
	At  time.Duration
	For time.Duration // 0 means until the end
	Action

	expected []expected
	leader   string // Step.Leader
}

// Schedule returns the scenario's actions for a seed, ordered by time. Selectors are only resolved
// when an action runs. Everything else is fixed.
func (s *Scenario) Schedule(seed uint64) ([]Planned, error) {
	var plan []Planned
	for _, st := range s.Steps {
		a, err := ParseAction(st.Do)
		if err != nil {
			return nil, err
		}
		wanted, err := st.Expect.parse(&a, math.MaxInt)
		if err != nil {
			return nil, err
		}
		st.For = cmp.Or(st.For, a.For)
		a.For = 0 // the run heals it
		for at := st.At; at < s.Length; at += st.Every {
			p := Planned{At: at, For: st.For, Action: a, expected: wanted, leader: st.Leader}
			if at+st.For > s.Length { // the end of the run cuts it short
				p.expected = slices.DeleteFunc(slices.Clone(wanted), expected.needsTime)
			}
			plan = append(plan, p)
			if st.Every == 0 {
				break
			}
		}
	}
	if s.Random != nil {
		random, err := s.Random.schedule(rand.New(rand.NewPCG(seed, 2)), s.Length, s.Nodes)
		if err != nil {
			return nil, err
		}
		plan = append(plan, random...)
	}
	slices.SortStableFunc(plan, func(a, b Planned) int { return int(a.At - b.At) })
	return plan, nil
}

// schedule selects faults of each kind in turn, so that a long enough run has all kinds.
func (r *Random) schedule(rng *rand.Rand, length time.Duration, nodes int) ([]Planned, error) {
	kinds := slices.Clone(r.Faults)
	if len(kinds) == 0 {
		kinds = slices.DeleteFunc(FaultKinds(), func(name string) bool { return nodes < faultKinds[name].nodes })
	}
	d := draw{rng, nodes}
	around := func(d time.Duration) time.Duration { return d/2 + time.Duration(rng.Float64()*float64(d)) }
	var plan []Planned
	var deck []string
	for at := around(r.Every); at < length; at += around(r.Every) {
		if len(deck) == 0 {
			deck = slices.Clone(kinds)
			rng.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		text := faultKinds[deck[0]].draw(d)
		deck = deck[1:]
		a, err := ParseAction(text)
		if err != nil {
			return nil, err
		}
		plan = append(plan, Planned{At: at, For: around(r.For), Action: a})
	}
	return plan, nil
}

// FaultKinds returns the kinds of faults for --faults and random.faults, sorted.
func FaultKinds() []string { return slices.Sorted(maps.Keys(faultKinds)) }

// faultKind is a kind of random faults.
type faultKind struct {
	nodes int // the minimum number of nodes
	draw  func(draw) string
}

// draw provides random choices and the number of nodes.
type draw struct {
	*rand.Rand
	nodes int
}

// faultKinds maps each kind to a function that returns a random action.
var faultKinds = map[string]faultKind{
	"partition": {2, func(d draw) string {
		return d.one("partition minority majority", "partition minority majority", "isolate leader", "isolate any")
	}},
	"oneway": {2, func(d draw) string {
		return d.one("oneway leader all", "oneway any all", "oneway follower leader", "oneway leader follower")
	}},
	"slow": {2, func(d draw) string {
		return fmt.Sprintf("slow %s %dms %dms", d.one("any", "leader", "all"), 5+d.IntN(200), 1+d.IntN(100))
	}},
	"drop": {2, func(d draw) string {
		return fmt.Sprintf("drop %s %d%%", d.one("any", "leader", "all"), 1+d.IntN(20))
	}},
	"reorder": {2, func(d draw) string { return fmt.Sprintf("reorder all %d%%", 5+d.IntN(60)) }},
	"throttle": {2, func(d draw) string {
		return fmt.Sprintf("throttle %s %d", d.one("any", "leader"), 20_000+d.IntN(500_000))
	}},
	"kill":  {1, func(d draw) string { return "kill " + d.one("leader", "leader", "any", "minority", "all") }},
	"pause": {1, func(d draw) string { return "pause " + d.one("leader", "leader", "any", "minority") }},
	"disk": {1, func(d draw) string {
		store := d.one("", " raft-log", " ledger", " raft-vote")
		what := d.one(fmt.Sprintf("slow %dms", 1+d.IntN(60)), "hang", "eio", "enospc")
		return "disk " + d.one("leader", "any") + " " + what + store
	}},
	"clock": {1, func(d draw) string {
		return fmt.Sprintf("clock %s %v", d.one("leader", "any", "minority"), time.Duration(d.IntN(7200)-3600)*time.Second)
	}},
	"crash": {1, func(d draw) string {
		var points []string
		for _, p := range faults.Points() {
			points = append(points, string(p))
		}
		return fmt.Sprintf("crash %s %s %d", d.one("leader", "any"), d.one(points...), d.IntN(20))
	}},
	verbCorrupt: {3, func(d draw) string {
		// Most files belong to the ledger, so choose a directory first.
		files := d.one(".", ".", "ledger/entries", "ledger/db", "raft")
		return fmt.Sprintf("corrupt %s %s %s seed %d", d.one("leader", "any"), files, d.one(Damages()...), 1+d.IntN(maxSeed))
	}},
	"transfer": {2, func(draw) string { return "transfer follower" }},
	"members":  {1, func(d draw) string { return "replace " + d.one("leader", "follower", "any") }},
}

// one returns a random element, except for those that need more nodes.
func (d draw) one(of ...string) string {
	of = slices.DeleteFunc(of, func(text string) bool {
		return d.nodes < 3 && strings.Contains(text, Minority) || d.nodes < 2 && strings.Contains(text, Follower)
	})
	return of[d.IntN(len(of))]
}
