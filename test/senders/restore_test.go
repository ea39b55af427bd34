package senders

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/test/kit/sites"
)

// These cases lose the ledger's last entries. The events must return without any command for the sender.

func restoreLosesKind(tr *trial) {
	tr.open()
	loseAndMend(tr, "catalog", "register", otherKind)
}

func restoreLosesGrant(tr *trial) {
	tr.open()
	tr.operate("catalog", "register", otherKind)
	tr.addPrincipal()
	tr.operate("grant", "add", "kiosk", "submitter", "--scope", "kind=order")
	loseAndMend(tr, "grant", "add", "kiosk", "submitter", "--scope", "kind=invoice")
}

// addPrincipal makes the sender the principal kiosk, which has a token and no role.
func (tr *trial) addPrincipal() {
	tr.settings.token = "credentials/kiosk.token"
	tr.operate("token", "issue", "kiosk", "--out", tr.settings.token)
}

// loseAndMend lets a restore lose a change that events of the other kind need. They must wait for it, and delay no others.
func loseAndMend(tr *trial, change ...string) {
	tr.backUp()
	tr.operate(change...)
	app := tr.start()
	app.addOf(otherKind, span(1, 10))
	app.add(span(11, 20))
	tr.awaitExactly(span(1, 20))

	tr.restore()
	app.add(span(21, 30))
	tr.awaitExactly(span(11, 30))
	tr.awaitReport(`wait.*(invoice\.send|kiosk)`)

	app.stop() // waiting events must outlast the process
	tr.start()
	tr.operate(change...)
	tr.awaitExactly(span(1, 30))
}

// restoreLosesOnlyGrant leaves the sender without any role.
func restoreLosesOnlyGrant(tr *trial) {
	tr.open()
	tr.addPrincipal()
	tr.backUp()
	tr.operate("grant", "add", "kiosk", "submitter")
	app := tr.start()
	app.add(span(1, 10))
	tr.awaitExactly(span(1, 10))

	tr.restore()
	tr.awaitReport(`role`)
	tr.operate("grant", "add", "kiosk", "submitter")
	tr.awaitExactly(span(1, 10))
}

func rateRuleMeetsResentEvents(tr *trial) {
	tr.open("kind == 'order.place' && rate(1) >= 10")
	tr.backUp()
	app := tr.start()
	app.add(span(1, 9))
	tr.awaitExactly(span(1, 9))
	counted := time.Now().Truncate(time.Minute)
	tr.Await(func() error {
		if !time.Now().Truncate(time.Minute).After(counted) { // the rule counts by the minutes of the clock
			return errors.New("the rule's minute hasn't ended")
		}
		return nil
	})
	app.add(span(10, 18))
	tr.awaitExactly(span(1, 18))

	tr.restore()
	tr.awaitExactly(span(1, 18))
}

func secondStandbyTakesOver(tr *trial) {
	tr.open()
	second := tr.NewPlace("second")
	third := tr.NewPlace("third")
	secondNode := tr.Serve(second, "--standby", "--seeds", tr.place.Peer)
	thirdNode := tr.Serve(third, "--standby", "--seeds", tr.place.Peer)
	tr.settings.addresses = []string{tr.place.API, second.API, third.API}
	app := tr.start()
	app.add(span(1, 10))
	tr.awaitExactly(span(1, 10))
	tr.AwaitSize(tr.Client(second), tr.Size(tr.ledger))
	tr.AwaitSize(tr.Client(third), tr.Size(tr.ledger))
	sites.Kill(secondNode)
	sites.Kill(thirdNode)

	earlier := tr.takeOver(second)
	app.add(span(11, 30))
	tr.awaitExactly(span(1, 30))

	if later := tr.takeOver(third); later == earlier {
		tr.t.Fatalf("both takeovers began the epoch %d", later)
	}
	app.add(span(31, 31))
	tr.awaitExactly(span(1, 31))
}

// takeOver kills the voter, and lets a stopped standby replace it. It returns the new epoch.
func (tr *trial) takeOver(standby sites.Place) uint64 {
	sites.Kill(tr.node)
	tr.Run("cluster", "recover", "--data-dir", standby.Name, "--reason", "site lost", "--yes")
	tr.serve(standby)
	head, err := tr.ledger.Head(tr.t.Context())
	tr.Must(err)
	return head.Epoch
}

func keptEventIsDamaged(tr *trial) {
	const damaged = 5
	tr.open()
	tr.backUp()
	app := tr.start()
	app.add(span(1, 20))
	tr.awaitExactly(span(1, 20))
	if tr.database != nil {
		tr.Await(func() error { return tr.database.isEmpty(tr.sender.table) })
	} else {
		tr.Await(func() error { return tr.editKeptFile(20, nil) })
	}
	app.stop()
	tr.damageCopy(damaged)

	tr.restore()
	app = tr.start()
	app.add(span(21, 21))
	tr.awaitExactly(slices.DeleteFunc(span(1, 21), func(n int) bool { return n == damaged }))
	tr.awaitReport(`damaged|not an event`)
}

// damageCopy changes a byte of a kept event's file, or cuts the end of its row off.
func (tr *trial) damageCopy(n int) {
	if tr.database == nil {
		tr.Must(tr.editKeptFile(n, func(payload []byte) { payload[2] = 'm' }))
		return
	}
	cut := fmt.Sprintf("UPDATE %s_kept SET event = left(event, -5) WHERE (%s->>'n')::int = $1", tr.sender.table, tr.sender.payload)
	if rows := tr.database.exec(cut, n); rows != 1 {
		tr.t.Fatalf("%d kept rows have the event %d", rows, n)
	}
}

// editKeptFile lets a function change an event's payload in the folder kept. With a nil function, it only looks for the payload.
func (tr *trial) editKeptFile(n int, edit func(payload []byte)) error {
	files, err := filepath.Glob(tr.path(queueDir + "/kept/*.kept"))
	tr.Must(err)
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		at := bytes.Index(content, []byte(payloadOf(n)))
		if at < 0 {
			continue
		}
		if edit == nil {
			return nil
		}
		edit(content[at:])
		return os.WriteFile(file, content, 0o600)
	}
	return fmt.Errorf("no kept file has the event %d", n)
}
