package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/text/period"
	"github.com/exonode/exonode/internal/text/plural"
)

// ErrAction is wrapped if an action is invalid. The message says how to write it.
var ErrAction = errors.New("invalid action")

// Action is a fault or a repair, in the form in which people write it: a verb, the affected nodes,
// and parameters. ParseAction parses it, and String formats it.
type Action struct {
	Verb string
	// Groups are groups of selectors for the affected nodes. Most verbs take one group. slow, drop,
	// reorder and throttle affect all links of one group, or the links between two.
	Groups [][]string
	// Delay, Jitter and Offset belong to slow, disk, archive and clock. Part, from 0 to 1, belongs to drop
	// and reorder, and Rate, in bytes per second, to throttle.
	Delay, Jitter, Offset time.Duration
	Part                  float64
	Rate                  int64
	// Disk is the fault of a disk: slow, hang, eio, enospc or emfile. Store is the affected store.
	Disk  string
	Store faults.Store
	// Point is where a node crashes, after passing it a number of times. With 0, it crashes the
	// first time.
	Point faults.Point
	After int
	// File names the files that corrupt chooses from: a file, a directory or a pattern, relative to
	// the data directory. "" means all. Damage is flip, zero, cut or remove, and "" means flip. Seed
	// determines the file and the place in it. With 0, the lab picks a seed.
	File, Damage string
	Seed         uint64
	// For is the time after which the fault heals by itself. With 0, it lasts until it is healed.
	For time.Duration
	// Fault is the ID of the only fault that heal undoes. With 0, it undoes all.
	Fault int
	// Status is the HTTP status with which refuse answers.
	Status int
	// Archive is the fault of the archive: down, slow, full, changed, damaged, missing or empty.
	Archive string

	// revertsNode is set for the rollback of one node, as opposed to that of the cluster.
	revertsNode bool
}

// Selectors other than node names. They are resolved when the action runs.
const (
	Leader   = "leader"
	Follower = "follower" // a node that isn't the leader
	Any      = "any"
	All      = "all"
	Minority = "minority" // a group that is no quorum
	Majority = "majority" // the nodes outside the last minority; if there was none, more than half
)

// App stands for the application in actions on links: all clients of the API, except the web console
// and the lab itself. Actions that don't name it leave its links alone.
const App = "app"

// The verbs for LoseAnswers, Refuse and HangConnects in faults.Plan.
const (
	loseAnswers  = "lose-answers"
	verbRefuse   = "refuse"
	hangConnects = "hang-connects"
)

// selectors lists all selectors, for messages.
var selectors = []string{Leader, Follower, Any, Minority, Majority, All}

// verb describes the syntax of an action.
type verb struct {
	usage string
	parse func(a *Action, words []string) error
}

// verbs are all kinds of actions, by name.
var verbs = map[string]verb{
	"partition": {"partition GROUP GROUP...", func(a *Action, w []string) error {
		if len(w) < 2 {
			return errWords
		}
		for i := range w {
			if _, err := a.take(w[i:]); err != nil {
				return err
			}
		}
		return overlap(a.Groups, true)
	}},
	"isolate": {"isolate NODES", func(a *Action, w []string) error {
		if err := oneGroup(a, w); err != nil {
			return err
		}
		if slices.Contains(a.Groups[0], All) {
			return errNoOthers
		}
		return nil
	}},
	"oneway": {"oneway FROM TO", func(a *Action, w []string) error {
		w, err := a.take(w)
		if err == nil {
			err = oneGroup(a, w)
		}
		if err != nil {
			return err
		}
		return a.apart()
	}},
	"slow": {"slow NODES [NODES] DELAY [JITTER]", func(a *Action, w []string) (err error) {
		if w, err = a.links(w); err != nil || len(w) == 0 || len(w) > 2 {
			return cmp.Or(err, errWords)
		}
		if a.Delay, err = period.Duration(w[0]); err == nil && len(w) == 2 {
			a.Jitter, err = period.Duration(w[1])
		}
		if err == nil && a.Delay == 0 && a.Jitter == 0 {
			return errors.New("a delay of 0 has no effect; use a delay such as 100ms")
		}
		return err
	}},
	"drop":    {"drop NODES [NODES] PERCENT", part},
	"reorder": {"reorder NODES [NODES] PERCENT", part},
	"throttle": {"throttle NODES [NODES] BYTES-PER-SECOND", func(a *Action, w []string) (err error) {
		if w, err = a.links(w); err != nil || len(w) != 1 {
			return cmp.Or(err, errWords)
		}
		if a.Rate, err = strconv.ParseInt(w[0], 10, 64); err == nil && a.Rate <= 0 {
			return fmt.Errorf("%d bytes per second: want at least 1; to cut a link, use isolate or partition", a.Rate)
		}
		return err
	}},
	"reset": {"reset app NODES", func(a *Action, w []string) error {
		if len(w) == 0 || w[0] != App {
			return errors.New("only the application's connections can be reset")
		}
		a.Groups = [][]string{{App}}
		return cmp.Or(oneGroup(a, w[1:]), overlap(a.Groups, true))
	}},
	loseAnswers:  {"lose-answers NODES", oneGroup},
	hangConnects: {"hang-connects NODES", oneGroup},
	verbRefuse: {"refuse NODES 503|429", func(a *Action, w []string) (err error) {
		if w, err = a.take(w); err != nil || len(w) != 1 {
			return cmp.Or(err, errWords)
		}
		if w[0] != "503" && w[0] != "429" {
			return fmt.Errorf("%q is invalid: use 503 or 429", w[0])
		}
		a.Status, err = strconv.Atoi(w[0])
		return err
	}},
	"kill":  {"kill NODES", oneGroup},
	"pause": {"pause NODES", oneGroup},
	"disk": {"disk NODES slow DELAY|hang|eio|enospc|emfile [raft-log|raft-vote|ledger]", func(a *Action, w []string) (err error) {
		if w, err = a.take(w); err != nil || len(w) == 0 {
			return cmp.Or(err, errWords)
		}
		a.Disk = w[0]
		w = w[1:]
		switch a.Disk {
		case "slow":
			if len(w) == 0 {
				return errWords
			}
			if a.Delay, err = period.Duration(w[0]); err != nil {
				return err
			}
			if a.Delay <= 0 {
				return fmt.Errorf("a delay of %v is invalid: use more than 0, such as 50ms", a.Delay)
			}
			w = w[1:]
		case "hang", "eio", "enospc":
		case "emfile":
			if len(w) > 0 {
				return errors.New("emfile affects all files and connections of a node, so it takes no store")
			}
		default:
			return fmt.Errorf("%q is invalid: use slow, hang, eio, enospc or emfile", a.Disk)
		}
		if len(w) > 0 {
			a.Store = faults.Store(w[0])
			w = w[1:]
		}
		return noWords(a, w)
	}},
	"clock": {"clock NODES OFFSET", func(a *Action, w []string) (err error) {
		if w, err = a.take(w); err != nil || len(w) != 1 {
			return cmp.Or(err, errWords)
		}
		if a.Offset, err = period.Duration(w[0]); err == nil && a.Offset == 0 {
			return errors.New("an offset of 0 has no effect; use heal to correct a clock")
		}
		return err
	}},
	"crash": {"crash NODES POINT [TIMES]", func(a *Action, w []string) (err error) {
		if w, err = a.take(w); err != nil || len(w) == 0 || len(w) > 2 {
			return cmp.Or(err, errWords)
		}
		a.Point = faults.Point(w[0])
		if len(w) == 2 {
			a.After, err = strconv.Atoi(w[1])
		}
		return err
	}},
	verbArchive: {"archive down|slow DELAY|full|changed|damaged|missing|empty", parseArchive},
	verbSnapshot: {"snapshot [NODES]", func(a *Action, w []string) error {
		if len(w) == 0 {
			return nil
		}
		return oneGroup(a, w)
	}},
	verbRollback:     {"rollback [NODE]", parseRollback},
	verbCloneCluster: {verbCloneCluster, wholeCluster},
	verbClone:        {"clone NODE", oneNode},
	verbCorrupt:      {"corrupt NODE [FILE] [flip|zero|cut|remove] [seed SEED]", parseCorrupt},
	"transfer": {"transfer [NODE]", func(a *Action, w []string) error {
		if len(w) == 0 {
			a.Groups = [][]string{{Follower}}
			return nil
		}
		return oneGroup(a, w)
	}},
	"join":       {"join", noWords},
	verbStandby:  {verbStandby, noWords},
	verbLoseSite: {verbLoseSite, noWords},
	"remove":     {"remove NODE", oneGroup},
	"leave":      {"leave NODE", oneGroup},
	"replace":    {"replace NODE", oneGroup},
	loseDisk:     {"lose-disk NODE", oneGroup},
	"start":      {"start NODES", oneGroup},
	"heal": {"heal [ID]", func(a *Action, w []string) (err error) {
		if len(w) == 0 {
			return nil
		}
		if a.Fault, err = strconv.Atoi(w[0]); err != nil || a.Fault < 1 {
			return fmt.Errorf("%q is not the ID of a fault; status lists them", w[0])
		}
		return noWords(a, w[1:])
	}},
}

var (
	errWords    = errors.New("wrong arguments")
	errNoOthers = errors.New("there are no others to cut them from; to cut every link, use partition with each node as its own group")
	errToItself = errors.New("a node has no link to itself")
)

// byChance reports whether a selector may mean a different node each time that it is resolved.
func byChance(selector string) bool { return selector == Any || selector == Follower }

// overlap returns an error if a node is in two groups, since it can't be cut from itself. Random
// selectors are only checked once they are resolved.
func overlap(groups [][]string, selectors bool) error {
	seen := make(map[string]int)
	for i, g := range groups {
		for _, name := range g {
			if selectors && byChance(name) {
				continue
			}
			if other, ok := seen[name]; ok && other != i {
				return fmt.Errorf("%s is in two groups, but it can't be cut from itself", name)
			}
			seen[name] = i
			if selectors && name == All && len(without(slices.Concat(slices.Delete(slices.Clone(groups), i, i+1)...), []string{App})) > 0 {
				return errNoOthers
			}
		}
	}
	return nil
}

func noWords(_ *Action, w []string) error {
	if len(w) > 0 {
		return errWords
	}
	return nil
}

func oneGroup(a *Action, w []string) error {
	w, err := a.take(w)
	return cmp.Or(err, noWords(a, w))
}

func oneNode(a *Action, w []string) error {
	if err := oneGroup(a, w); err != nil {
		return err
	}
	if group := a.Groups[0]; len(group) > 1 || slices.Contains([]string{All, Minority, Majority}, group[0]) {
		return errors.New("it takes one node at a time")
	}
	return nil
}

// links parses one or two groups for an action on links. The next parameter starts with a digit,
// which no selector does.
func (a *Action) links(w []string) ([]string, error) {
	w, err := a.take(w)
	if err != nil || len(w) == 0 || w[0][0] < 'a' || w[0][0] > 'z' {
		return w, err
	}
	if w, err = a.take(w); err != nil {
		return w, err
	}
	return w, a.apart()
}

// apart returns an error if both groups consist of the same node.
func (a *Action) apart() error {
	from := a.Groups[0]
	to := a.Groups[1]
	if len(from) == 1 && slices.Equal(from, to) && !byChance(from[0]) && from[0] != All {
		return errToItself
	}
	return nil
}

func part(a *Action, w []string) (err error) {
	if w, err = a.links(w); err != nil || len(w) != 1 {
		return cmp.Or(err, errWords)
	}
	percent, err := strconv.ParseFloat(strings.TrimSuffix(w[0], "%"), 64)
	if err != nil || !(percent > 0 && percent <= 100) {
		return fmt.Errorf("%q is not a percentage from 0 to 100", w[0])
	}
	a.Part = percent / 100
	return nil
}

// take parses the first word as a group.
func (a *Action) take(w []string) ([]string, error) {
	if len(w) == 0 {
		return nil, errWords
	}
	group := strings.Split(w[0], ",")
	if slices.Contains(group, "") {
		return nil, fmt.Errorf("%q has an empty name between two commas", w[0])
	}
	a.Groups = append(a.Groups, group)
	return w[1:], nil
}

// takeFor parses `for DURATION` at the end of the words, and returns the others.
func (a *Action) takeFor(w []string) (_ []string, err error) {
	i := slices.Index(w, "for")
	switch {
	case i < 0:
		return w, nil
	case !Lasts(a.Verb):
		return nil, fmt.Errorf("%s leaves nothing to heal, so it takes no duration", a.Verb)
	case i != len(w)-2:
		return nil, errors.New("give one duration at the end, such as `for 5s`")
	}
	if a.For, err = period.Duration(w[i+1]); err != nil || a.For <= 0 {
		return nil, fmt.Errorf("%q is not a duration above 0, such as 5s", w[i+1])
	}
	return w[:i], nil
}

// Lasts reports whether a verb is a fault that lasts until it is healed.
func Lasts(verb string) bool {
	return !changesMembers(verb) && !slices.Contains([]string{"heal", "start", "transfer", verbCorrupt, verbSnapshot}, verb)
}

// lasts is Lasts for an action.
func (a *Action) lasts() bool { return Lasts(a.Verb) && !a.revertsNode }

// ParseAction parses an action. A fault that lasts may end with `for DURATION`. The error wraps
// ErrAction and shows the syntax.
func ParseAction(words ...string) (Action, error) {
	words = strings.Fields(strings.Join(words, " "))
	if len(words) == 0 {
		return Action{}, fmt.Errorf("%w: it is empty", ErrAction)
	}
	v, ok := verbs[words[0]]
	if !ok {
		return Action{}, fmt.Errorf("%w: %q is unknown; use one of %s", ErrAction, words[0], strings.Join(Verbs(), ", "))
	}
	a := Action{Verb: words[0]}
	rest, err := a.takeFor(words[1:])
	if err == nil {
		err = v.parse(&a, rest)
	}
	if err == nil && a.namesApp() && !a.killsApp() && (a.link() == faults.Link{} || a.Verb == "reorder") {
		err = errors.New("app is no node: its links can be cut, slowed, throttled or reset, or lose packets")
	}
	if err == nil { // also reject parameters that package faults would reject later
		plan := faults.Plan{Links: map[string]faults.Link{"n": a.link()}, Disk: a.disk(), Crash: faults.Crash{Point: a.Point, After: a.After}}
		err = plan.Validate()
	}
	if err != nil {
		return Action{}, fmt.Errorf("%w: %q: %w; want: %s", ErrAction, strings.Join(words, " "), err, v.usage)
	}
	return a, nil
}

// namesApp reports whether the action concerns the application's links.
func (a *Action) namesApp() bool { return slices.Contains(slices.Concat(a.Groups...), App) }

// killsApp reports whether the action kills the program of an AppTest.
func (a *Action) killsApp() bool { return a.Verb == "kill" && slices.Equal(a.Groups[0], []string{App}) }

// Verbs returns all verbs, sorted.
func Verbs() []string { return slices.Sorted(maps.Keys(verbs)) }

// Usage returns the syntax of a verb.
func Usage(name string) string { return verbs[name].usage }

// fits returns an error if an action is impossible with n nodes, named n1 to nN, whichever nodes
// its selectors mean.
func (a *Action) fits(n int) error {
	least := 1
	why := ""
	for _, selector := range slices.Concat(a.Groups...) {
		need := map[string]int{Follower: 2, Minority: 3}[selector]
		if need == 0 && selector != App && !slices.Contains(selectors, selector) {
			number := nodeNumber(selector)
			if number == 0 {
				return fmt.Errorf("%q is neither a node, such as n1, nor one of %s", selector, strings.Join(selectors, ", "))
			}
			need = number
		}
		if need > least {
			least = need
			why = "there is no " + selector
		}
	}
	if a.link() != (faults.Link{}) && !a.namesApp() || a.Verb == "transfer" {
		if least < 2 {
			least = 2
			why = a.Verb + " needs two nodes"
		}
	}
	if n < least {
		return fmt.Errorf("%s: with %s, %s", a, plural.Of(n, "node"), why)
	}
	return nil
}

// nodeNumber returns the number in a node's name, such as 2 for n2, or 0 if it is no such name.
func nodeNumber(name string) int {
	number, err := strconv.Atoi(strings.TrimPrefix(name, "n"))
	if err != nil || number < 1 || name != "n"+strconv.Itoa(number) {
		return 0
	}
	return number
}

// link returns the fault for each affected link.
func (a *Action) link() faults.Link {
	switch a.Verb {
	case "partition", "isolate", "oneway":
		return faults.Link{Cut: true}
	case "slow":
		return faults.Link{Delay: faults.Duration(a.Delay), Jitter: faults.Duration(a.Jitter)}
	case "drop":
		if a.Part == 1 {
			return faults.Link{Cut: true} // this also holds back retransmissions
		}
		return faults.Link{Drop: a.Part}
	case "reorder":
		return faults.Link{Reorder: a.Part}
	case "throttle":
		return faults.Link{Rate: a.Rate}
	case "reset":
		return faults.Link{Reset: true}
	}
	return faults.Link{}
}

// disk returns the fault for the disk of each affected node.
func (a *Action) disk() faults.Disk {
	if a.Verb != "disk" {
		return faults.Disk{}
	}
	d := faults.Disk{}
	if a.Store != "" {
		d.Stores = []faults.Store{a.Store}
	}
	switch a.Disk {
	case "slow":
		d.Slow = faults.Duration(a.Delay)
	case "hang":
		d.Hang = true
	default:
		d.Error = strings.ToUpper(a.Disk)
	}
	return d
}

// String returns the action in the syntax of ParseAction.
func (a Action) String() string {
	words := []string{a.Verb}
	for _, g := range a.Groups {
		words = append(words, strings.Join(g, ","))
	}
	switch a.Verb {
	case "slow":
		words = append(words, a.Delay.String())
		if a.Jitter > 0 {
			words = append(words, a.Jitter.String())
		}
	case "drop", "reorder":
		words = append(words, strconv.FormatFloat(100*a.Part, 'g', 6, 64)+"%")
	case "throttle":
		words = append(words, strconv.FormatInt(a.Rate, 10))
	case "disk":
		words = append(words, a.Disk)
		if a.Disk == "slow" {
			words = append(words, a.Delay.String())
		}
		if a.Store != "" {
			words = append(words, string(a.Store))
		}
	case verbArchive: // it has no group
		words = []string{a.Verb, a.Archive}
		if a.Archive == archiveSlow {
			words = append(words, a.Delay.String())
		}
	case verbRollback, verbCloneCluster:
		if a.runsCopy() {
			words = words[:1]
		}
	case verbRefuse:
		words = append(words, strconv.Itoa(a.Status))
	case "clock":
		words = append(words, a.Offset.String())
	case "crash":
		words = append(words, string(a.Point))
		if a.After > 0 {
			words = append(words, strconv.Itoa(a.After))
		}
	case verbCorrupt:
		words = append(words, strings.Fields(a.File+" "+a.Damage)...)
		if a.Seed > 0 {
			words = append(words, "seed", strconv.FormatUint(a.Seed, 10))
		}
	case "heal":
		if a.Fault > 0 {
			words = append(words, strconv.Itoa(a.Fault))
		}
	}
	if a.For > 0 {
		words = append(words, "for", a.For.String())
	}
	return strings.Join(words, " ")
}
