package nodes

import (
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// listenHost reads dev's --api-listen, and sets the port of --port from it. It returns the host, or "" for loopback.
// The supervisor and the lab's certificate need 127.0.0.1, so the nodes can't listen on just one other address.
func listenHost(listen string, nodes int, port *int) (string, error) {
	if listen == "" {
		return "", nil
	}
	host, number, _ := net.SplitHostPort(listen) // an error leaves no number
	first, _ := strconv.Atoi(number)
	switch {
	case *port != 0:
		return "", cli.Usagef("--api-listen and --port cannot be combined: use only one of them")
	case first < 1 || first > 65536-nodes:
		return "", cli.Usagef("--api-listen is %q: want an address such as 0.0.0.0:7482, with a port from 1 to %d", listen, 65536-nodes)
	}
	*port = first
	switch host {
	case "127.0.0.1", "localhost":
		return "", nil
	case "", "0.0.0.0", "::": // Go listens on both IPv4 and IPv6 for each of them
		return "0.0.0.0", nil
	}
	return "", cli.Usagef("--api-listen is %s, but dev listens on loopback or on all addresses: use 127.0.0.1:%d or 0.0.0.0:%[2]d", listen, first)
}

// listenArgs returns the arguments that make a node listen on a host from listenHost. They override the lab's own.
func listenArgs(host string, n lab.Node) []string {
	if host == "" {
		return nil
	}
	_, port, _ := net.SplitHostPort(n.API)
	return []string{"--api-listen", net.JoinHostPort(host, port), "--api-insecure", "--api-open"}
}

// noteReach says what --api-listen exposes, or that a container needs this flag.
func noteReach(pr *cli.Printer, cfg lab.Config, host string) {
	if host == "" {
		if inContainer() {
			pr.Note("\nIn a container, published ports can't reach this cluster, since it listens only on loopback.\nTo serve them, pass --api-listen 0.0.0.0:7482.")
		}
		return
	}
	risks := []string{"Anyone who reaches it acts as the operator, and can inject faults. To require tokens, pass --principals."}
	if cfg.Tokens {
		risks = []string{"Every request needs a token."}
	}
	if !cfg.TLS {
		risks = append(risks, "The traffic isn't encrypted. To encrypt it, pass --tls.")
	}
	pr.Note("\nThe API listens on all addresses of this host, with one port per node from %d on.\n%s", cfg.Port, strings.Join(risks, "\n"))
	if inContainer() {
		pr.Note("Outside the container, replace the ports above with the published ones.")
	}
}

// inContainer looks for the marks of Docker, Podman and Kubernetes. Other runtimes at least make the program process 1.
func inContainer() bool {
	return slices.ContainsFunc([]string{"/.dockerenv", "/run/.containerenv"}, exists) ||
		os.Getenv("container") != "" || os.Getenv("KUBERNETES_SERVICE_HOST") != "" || os.Getpid() == 1
}
