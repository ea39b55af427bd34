package senders

// In these cases, the ledger refuses events for good. The sender must tell someone, and one command must then deliver them.

func kindIsUnknown(tr *trial) {
	tr.open()
	app := tr.start()
	app.addOf(otherKind, span(1, 3))
	app.add(span(4, 5))
	tr.awaitExactly(span(4, 5))
	tr.awaitReport(`unknown_kind|invoice\.send`)

	tr.operate("catalog", "register", otherKind)
	retryDelivers(app, 5)
}

// ruleDeniesEvent differs from kindIsUnknown, since a denial takes the event's ID for good.
func ruleDeniesEvent(tr *trial) {
	tr.open("kind == 'order.cancel'")
	app := tr.start()
	app.addOf("order.cancel", span(1, 3))
	app.add(span(4, 5))
	tr.awaitExactly(span(4, 5))
	tr.awaitReport(`denied`)

	tr.writePolicy()
	tr.operate("policy", "amend", "policy.yaml", "--reason", "allow cancellations", "--yes")
	retryDelivers(app, 5)
}

// restoreLosesCause has events that are set aside, since the sequence of their cause now means another entry.
func restoreLosesCause(tr *trial) {
	tr.open()
	tr.backUp()
	app := tr.start()
	app.add(span(1, 20))
	tr.awaitExactly(span(1, 20))
	cause := tr.recorded()[20]
	tr.Must(app.ask(request{Numbers: span(21, 23), Causes: []uint64{cause}}))
	app.add(span(24, 25))
	tr.awaitExactly(span(1, 25))

	tr.restore()
	tr.awaitExactly(span(1, 20), span(24, 25))
	tr.awaitReport(`cause|precondition`)
	retryDelivers(app, 25)

	found := tr.recorded()
	for _, n := range span(21, 23) {
		entry, err := tr.ledger.Get(tr.t.Context(), found[n])
		tr.Must(err)
		if causes := entry.Header.Causes; len(causes) > 0 && causes[0] != found[20] {
			tr.t.Errorf("event %d names entry %d as its cause, which is in entry %d", n, causes[0], found[20])
		}
	}
}

// retryDelivers checks that the command completes the events up to a number, and that repeating it adds nothing.
func retryDelivers(app *process, last int) {
	app.t.Helper()
	app.retry()
	app.awaitExactly(span(1, last))

	app.retry()
	app.add(span(last+1, last+1))
	app.awaitExactly(span(1, last+1))
	if app.database != nil {
		app.Await(func() error { return app.database.isEmpty(app.sender.table) })
	}
}
