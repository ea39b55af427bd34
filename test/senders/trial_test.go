package senders

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/sites"
)

// The policy knows usualKind, and refuses otherKind until a case registers it.
const (
	usualKind = "order.place"
	otherKind = "invoice.send"
)

const policy = `environment: development
unknown_kinds: refuse
kinds: {order.place: {risk: low}, order.cancel: {risk: low}}
`

// trial is one case with one sender. Ann is the operator, and the sender is the principal shop.
type trial struct {
	*sites.Sites
	t      *testing.T
	sender sender

	// place is that of the node which the operator uses, and ledger is her client for it.
	place  sites.Place
	node   *exec.Cmd
	ledger *client.Client

	// settings are those with which the application starts. A case may change them first.
	settings settings
	// database is nil for a sender without one.
	database *database
}

func newTrial(t *testing.T, s sender, shared *postgres) *trial {
	tr := &trial{Sites: sites.New(t), t: t, sender: s}
	tr.Token = "credentials/ann.token"
	tr.place = tr.NewPlace("first")
	tr.settings = settings{addresses: []string{tr.place.API}, token: "credentials/shop.token"}
	if s.table != "" {
		tr.use(shared.newDatabase(t))
	}
	return tr
}

// use gives the application a database.
func (tr *trial) use(d *database) {
	tr.database = d
	tr.settings.database = d.url(owner, d.address)
	tr.settings.drained = tr.settings.database
}

func (tr *trial) path(name string) string { return filepath.Join(tr.Dir, name) }

// writePolicy writes a policy that has a blocking rule for each condition.
func (tr *trial) writePolicy(conditions ...string) {
	var rules []string
	for i, condition := range conditions {
		rules = append(rules, fmt.Sprintf("{id: shop.rule%d, branch: executive, severity: blocking, when: %q}", i, condition))
	}
	text := policy + "rules: [" + strings.Join(rules, ", ") + "]\n"
	tr.Must(os.WriteFile(tr.path("policy.yaml"), []byte(text), 0o600))
}

// create writes the cluster file and the tokens. The policy denies the events that match a condition.
func (tr *trial) create(conditions ...string) {
	tr.writePolicy(conditions...)
	tr.Run("init", "--policy", "policy.yaml", "--principal", "ann=operator,legislator,reader,auditor,submitter", "--principal", "shop=submitter")
}

// serve starts a node, which the operator uses from now on.
func (tr *trial) serve(p sites.Place, flags ...string) {
	tr.place = p
	tr.node = tr.Serve(p, flags...)
	tr.ledger = tr.Client(p)
}

// open creates a ledger with one voter.
func (tr *trial) open(conditions ...string) {
	tr.create(conditions...)
	tr.serve(tr.place, "--bootstrap-expect", "1")
}

// operate runs one of the operator's commands.
func (tr *trial) operate(args ...string) {
	tr.t.Helper()
	tr.Run(append(args, "--addr", tr.place.API, "--timeout", sites.Patience.String())...)
}

func (tr *trial) backUp() { tr.operate("backup", "--out", "full.backup") }

// restore destroys the node, and starts a new epoch from the backup, at the same address.
func (tr *trial) restore() {
	sites.Kill(tr.node)
	tr.Must(os.RemoveAll(tr.path(tr.place.Name)))
	tr.Run("restore", "full.backup", "--data-dir", tr.place.Name, "--cluster", "cluster.json")
	tr.serve(tr.place)
}

// recorded returns the sequences of the application's events, by their numbers. It fails the test if an event is
// in the chain twice, or has lost its payload.
func (tr *trial) recorded() map[int]uint64 {
	tr.t.Helper()
	found := make(map[int]uint64)
	for e, err := range tr.ledger.List(tr.t.Context(), client.ListQuery{}) {
		tr.Must(err)
		if !strings.HasPrefix(e.Header.Kind, "order.") && e.Header.Kind != otherKind {
			continue
		}
		var payload struct{ N int }
		if e.Envelope == nil || json.Unmarshal(e.Envelope.Payload, &payload) != nil || payload.N == 0 {
			tr.t.Fatalf("entry %d doesn't have the payload of an added event", e.Sequence)
		}
		if earlier, twice := found[payload.N]; twice {
			tr.t.Fatalf("event %d is in the entries %d and %d", payload.N, earlier, e.Sequence)
		}
		found[payload.N] = e.Sequence
	}
	return found
}

// lacks returns an error if one of the events isn't recorded.
func (tr *trial) lacks(wanted []int) error {
	tr.t.Helper()
	found := tr.recorded()
	missing := slices.DeleteFunc(slices.Clone(wanted), func(n int) bool { return found[n] != 0 })
	if len(missing) > 0 {
		return fmt.Errorf("the ledger lacks %d of %d events: %v", len(missing), len(wanted), missing)
	}
	return nil
}

// awaitExactly waits until the ledger has these events. It must have no other.
func (tr *trial) awaitExactly(parts ...[]int) {
	tr.t.Helper()
	wanted := slices.Sorted(slices.Values(slices.Concat(parts...)))
	tr.Await(func() error { return tr.lacks(wanted) })
	if found := slices.Sorted(maps.Keys(tr.recorded())); !slices.Equal(found, wanted) {
		tr.t.Fatalf("the ledger has the events %v, want %v", found, wanted)
	}
}

// span returns the numbers from first to last.
func span(first, last int) []int {
	var numbers []int
	for n := first; n <= last; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}
