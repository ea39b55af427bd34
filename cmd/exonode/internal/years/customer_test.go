package years

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
)

const (
	// customerName is also the name of the only workspace that the customer may read.
	customerName  = "acme"
	monthsPerYear = 12
	mostStepBytes = 2048
)

// customer keeps only the trust file of the first day, and verifies an extract with it each month.
type customer struct {
	*story
	account account
	// months counts the extracts, each of which has one more event.
	months int
	// newest is the last verdict.
	newest verdict
	// refused counts the forgeries, by what they lacked.
	refused map[string]int
}

// verdict is the part of `exonode verify -o json` and `exonode receipt verify -o json` that the customer reads.
type verdict struct {
	Trusted     bool
	Entries     int
	Expired     int
	KeyChanges  int    `json:"key_changes"`
	KeysRetired string `json:"keys_retired"`
}

func (c *customer) firstTrust() string       { return c.in("customer-trust.txt") }
func (c *customer) firstReceipt() string     { return c.in("customer.tlog-proof") }
func (c *customer) extract(month int) string { return c.in(fmt.Sprintf("customer-%d.jsonl", month)) }

// begin must come before that of the staff. A founder's lasting token then acts, and the later ones stay unused.
func (c *customer) begin() {
	founder := c.staff.able(administrator)
	c.account.name = customerName
	c.refused = make(map[string]int)
	file := c.newFile(customerName)
	c.run(founder, "grant", "add", customerName, "reader", "--scope", "workspace="+customerName)
	c.run(founder, "token", "issue", customerName, "--out", file)
	c.handOver(&c.account, readToken(file))
	c.run(&c.account, "trust", "export", "--out", c.firstTrust())
}

// week orders a week before each check, since an extract may lack the events of its last minute.
func (c *customer) week() {
	if (c.weeks+1)*monthsPerYear/weeksPerYear == c.months {
		return
	}
	if c.weeks*monthsPerYear/weeksPerYear == c.months {
		sequence := c.order()
		if c.months == 0 {
			c.ask("receipt", fmt.Sprint(sequence), "--out", c.firstReceipt())
		}
		return
	}
	c.months++
	c.checkMonth()
}

// order records an event of the customer, and returns its sequence.
func (c *customer) order() uint64 {
	shop := c.cluster.connect(c.cluster.entrance, c.staff.observer)
	defer shop.Close()
	event := chain.Event{Workspace: customerName, Source: "shop", Kind: "app.order", ID: fmt.Sprint(c.months + 1)}
	return sure(shop.Append(c.ctx, event)).Sequence
}

// ask runs a command with the customer's token, against any node.
func (c *customer) ask(args ...string) {
	c.tryAt(c.cluster.entrance, &c.account, args...).succeeded()
}

func (c *customer) verify(args ...string) (v verdict) {
	c.offline(append(args, "-o", "json")...).succeeded().decode(&v)
	return v
}

func (c *customer) checkMonth() {
	file := c.extract(c.months)
	c.ask("export", "--workspace", customerName, "--out", file)
	for _, secret := range append([]string{"lawsuit"}, neighbours...) {
		if bytes.Contains(sure(os.ReadFile(file)), []byte(secret)) {
			failf("in month %d, the customer's extract has the word %s", c.months, secret)
		}
	}
	c.checkForgeries()
	v := c.verify("verify", "--file", file, "--trust", c.firstTrust())
	if !v.Trusted || v.KeysRetired != "" || v.Entries != c.months {
		failf("in month %d, the customer's verdict is %+v", c.months, v)
	}
	c.newest = v
	for _, step := range stepsIn(file) {
		if len(step) > mostStepBytes {
			failf("a step has %d bytes:\n%s", len(step), step)
		}
	}
}

// stepsIn returns the steps of an extract.
func stepsIn(file string) (steps []string) {
	for line := range bytes.Lines(sure(os.ReadFile(file))) {
		var l struct{ Step string }
		must(json.Unmarshal(line, &l))
		if l.Step != "" {
			steps = append(steps, l.Step)
		}
	}
	return steps
}

// end follows the first trust file. The result has none of the first keys, but must verify the first month's proofs.
func (c *customer) end() {
	followed := c.in("customer-followed.txt")
	c.ask("trust", "follow", "--trust", c.firstTrust(), "--out", followed)
	current := keysIn(followed)
	for _, key := range keysIn(c.firstTrust()) {
		if slices.Contains(current, key) {
			failf("the key %s has never changed under the customer", key)
		}
	}
	if c.expires && c.newest.Expired == 0 {
		failf("no check of the customer has met an expiry")
	}
	if c.newest.KeyChanges == 0 {
		failf("no check of the customer has met a change of keys")
	}
	for _, command := range [][]string{{"verify", "--file", c.extract(1), "--expect-to", "2000-01-01"}, {"receipt", "verify", c.firstReceipt()}} {
		if v := c.verify(append(command, "--trust", followed)...); v.KeysRetired == "" {
			failf("`exonode %s` doesn't say that only retired keys have signed", strings.Join(command, " "))
		}
	}
	steps := stepsIn(c.extract(c.months))
	largest := 0
	for _, step := range steps {
		largest = max(largest, len(step))
	}
	c.note("the customer's %d checks have passed; the last had %d steps, with %d changes of keys and at most %d bytes each",
		c.months, len(steps), c.newest.KeyChanges, largest)
	c.note("the last check has proven %d expiries; the forgeries that were refused lacked these: %v", c.newest.Expired, c.refused)
}

// keysIn returns the current keys of a trust file.
func keysIn(file string) (keys []string) {
	policy := sure(checkpoint.ParsePolicy(sure(os.ReadFile(file))))
	for _, l := range policy.Logs {
		keys = append(keys, l.Key.String())
	}
	for _, k := range policy.VoterKeys() {
		keys = append(keys, k.String())
	}
	return keys
}
