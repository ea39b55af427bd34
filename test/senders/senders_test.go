package senders

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

var python = flag.String("python", "python3", "`program` that has the packages exonode and psycopg")

const (
	// queueDir is the directory of Durable's and the relay's queue, within that of the trial.
	queueDir = "queue"
	// relaySocket is relative too, since a socket's path must be short.
	relaySocket = "unix:relay.sock"
)

// sender describes one way to hand events over. Each has its default settings.
type sender struct {
	name string
	// application returns the command that follows the protocol in doc.go.
	application func(addresses string) *exec.Cmd
	// relayed means that `exonode relay` runs beside the application.
	relayed bool
	// outbox is zero if the sender has a queue on disk.
	outbox
}

// outbox describes a sender's tables.
type outbox struct {
	table string
	// refusal is the column that says why a row was refused.
	refusal string
	// payload is an expression for a row's payload, as JSON.
	payload string
}

var (
	goOutbox     = outbox{"exonode_outbox", "refused", "convert_from(decode(event::json->>'data', 'base64'), 'UTF8')::json"}
	sharedOutbox = outbox{"audit_outbox", "error", "event::json->'data'"}
)

var senders = []sender{
	{name: "durable", application: goApplication("durable")},
	{name: "relay", application: goApplication("relay"), relayed: true},
	{name: "sqlbox", application: goApplication("sqlbox"), outbox: goOutbox},
	{name: "python", application: pythonApplication, outbox: sharedOutbox},
	{name: "javascript", application: javaScriptApplication, outbox: sharedOutbox},
}

func goApplication(name string) func(string) *exec.Cmd {
	return func(addresses string) *exec.Cmd {
		cmd := exec.Command(absolute(os.Args[0]), addresses)
		cmd.Env = []string{applicationEnv + "=" + name}
		return cmd
	}
}

func pythonApplication(addresses string) *exec.Cmd {
	return exec.Command(*python, absolute("../../python/tests/sender.py"), sharedOutbox.table, addresses, usualKind)
}

// javaScriptApplication needs `make test/js/node_modules`.
func javaScriptApplication(addresses string) *exec.Cmd {
	return exec.Command("node", absolute("../js/sender.js"), addresses, usualKind)
}

func absolute(path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		panic(err) // the working directory is gone
	}
	return path
}

var cases = []struct {
	name string
	run  func(*trial)
	// onlyOutboxes leaves out the senders without a database.
	onlyOutboxes bool
}{
	{name: "rate-rule", run: rateRuleMeetsResentEvents},
	{name: "silent-database", run: databaseGoesSilent, onlyOutboxes: true},
	{name: "frozen-first-address", run: firstAddressIsFrozen},
	{name: "lost-kind", run: restoreLosesKind},
	{name: "lost-grant", run: restoreLosesGrant},
	{name: "lost-only-grant", run: restoreLosesOnlyGrant},
	{name: "second-takeover", run: secondStandbyTakesOver},
	{name: "damaged-copy", run: keptEventIsDamaged},
	{name: "unknown-kind", run: kindIsUnknown},
	{name: "denied", run: ruleDeniesEvent},
	{name: "lost-cause", run: restoreLosesCause},
	{name: "early-start", run: senderStartsFirst},
	{name: "hidden-rows", run: securityHidesRows, onlyOutboxes: true},
	{name: "no-transaction", run: addHasNoTransaction, onlyOutboxes: true},
	{name: "failover", run: databaseFailsOver, onlyOutboxes: true},
	{name: "pooled-failover", run: databaseFailsOverBehindPooler, onlyOutboxes: true},
}

// TestSenders runs each case against each sender. The trials mostly wait, so pass a high -parallel.
func TestSenders(t *testing.T) {
	shared := startPostgres(t)
	for _, c := range cases {
		for _, s := range senders {
			if c.onlyOutboxes && s.table == "" {
				continue
			}
			t.Run(c.name+"/"+s.name, func(t *testing.T) {
				t.Parallel()
				c.run(newTrial(t, s, shared))
			})
		}
	}
}
