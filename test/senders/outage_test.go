package senders

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/exonode/exonode/test/kit/sites"
)

// In these cases, the sender can't reach the ledger, or a part of it.

// senderStartsFirst is a pod that starts during an outage, before its token is mounted.
func senderStartsFirst(tr *trial) {
	tr.create()
	tr.settings.token = "late.token"
	app := tr.start()
	app.add(span(1, 3))

	tr.serve(tr.place, "--bootstrap-expect", "1")
	app.add(span(4, 6))
	tr.awaitReport(`late\.token`)
	tr.Must(os.Rename(tr.path("credentials/shop.token"), tr.path("late.token")))
	tr.awaitExactly(span(1, 6))
}

// firstAddressIsFrozen gives one name to three voters. Their addresses are equally near, so resolvers keep their order.
func firstAddressIsFrozen(tr *trial) {
	tr.create()
	port := portOf(tr.place.API)
	places := []sites.Place{tr.place, tr.NewPlace("second"), tr.NewPlace("third")}
	var hosts strings.Builder
	for i, p := range places {
		places[i].API = net.JoinHostPort(p.Host, port)
		fmt.Fprintln(&hosts, p.Host, "ledger.test")
	}
	flags := []string{"--bootstrap-expect", "3", "--seeds", places[0].Peer + "," + places[1].Peer + "," + places[2].Peer}
	first := tr.Launch(places[0], flags...)
	tr.Launch(places[1], flags...)
	tr.serve(places[2], flags...)
	tr.Run("ready", "--wait", "--timeout", sites.Patience.String(), "--addr", places[0].API)

	tr.settings.addresses = []string{"ledger.test:" + port}
	tr.settings.hosts = tr.path("hosts")
	tr.Must(os.WriteFile(tr.settings.hosts, []byte(hosts.String()), 0o600))
	app := tr.start()
	app.add(span(1, 3))
	tr.awaitExactly(span(1, 3))

	tr.Must(first.Process.Signal(syscall.SIGSTOP))
	app.add(span(4, 6))
	tr.awaitExactly(span(1, 6))

	app.stop() // a new process knows nothing about the addresses
	app = tr.start()
	app.add(span(7, 9))
	tr.awaitExactly(span(1, 9))
}
