package nodes

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestRepeatAgainst checks that the command to repeat a run has the same credentials.
func TestRepeatAgainst(t *testing.T) {
	a := &cli.App{TLSCA: "ca.pem", TokenFile: "my token", ClientCert: "c.pem", ClientKey: "k.pem"}
	f := chaosRunFlags{against: true}
	got := f.repeat(&chaos.RunConfig{
		Scenario: &chaos.Scenario{Length: time.Minute}, Seed: 7, Addrs: []string{"n1:1", "n2:1"}, VerifyArgs: callerArgs(a),
	}, "calm")
	const want = "exonode chaos run calm --seed 7 --duration 1m0s --against --addr n1:1,n2:1 --tls-ca ca.pem --token-file 'my token' --client-cert c.pem --client-key k.pem"
	if got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// TestNotStarted checks that an error of the supervisor is printed once, with its own code.
func TestNotStarted(t *testing.T) {
	err := notStarted(nil, []byte("a warning\n"+(&cli.Printer{Output: "json"}).Explain(cli.Failf(cli.CodeAddressInUse, "stop it", "a port is taken"))+"\n"))
	if text := (&cli.Printer{Output: "text"}).Explain(err); text != "exonode: the lab failed to start: a port is taken (address_in_use)\n  stop it" {
		t.Error(text)
	}
	err = notStarted(errors.New("exit status 2"), []byte("a panic\n"))
	if text := err.Error(); cli.CodeOf(err) != string(cli.CodeFailed) || !strings.Contains(text, "a panic") || !strings.Contains(text, "exit status 2") {
		t.Error(err)
	}
}

// TestLabStatus checks that status shows a paused node as paused.
func TestLabStatus(t *testing.T) {
	var out bytes.Buffer
	a := &cli.App{Printer: cli.Printer{Stdout: &out, Output: "text"}}
	s := chaos.LabStatus{Nodes: []lab.Node{{Name: "n1"}, {Name: "n2"}}, Sample: history.Sample{Nodes: []history.NodeSample{{Name: "n1", Paused: true}, {Name: "n2"}}}}
	if err := printLabStatus(&a.Printer, s); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	if !strings.Contains(lines[1], "paused") || !strings.Contains(lines[2], "down") || !strings.Contains(out.String(), "- is down or paused") {
		t.Error(out.String())
	}
}
