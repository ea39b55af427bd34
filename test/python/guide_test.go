package python

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// waits matches the message about a request, and captures its number.
const waits = `request (\d+)`

// TestClientSuite runs the client's own tests.
func TestClientSuite(t *testing.T) {
	a := startCluster(t).app(t)
	t.Log(a.start(`import unittest; unittest.main(None, argv=["", "test_transport", "test_workspaces", "test_writer", "test_silence", "test_leaving", "test_hosts", "test_proxy", "test_guard", "test_history", "test_cluster"])`,
		"EXONODE_TOKEN_FILE="+a.credential("operator.token")).finish())
	a.Judge()
}

// TestClientGuide runs the short examples of docs/apps/PYTHON.md as one program.
func TestClientGuide(t *testing.T) {
	a := startCluster(t).app(t)
	if err := os.WriteFile(filepath.Join(a.dir, "trust.txt"), []byte(a.exonode(t, "trust", "export")), 0o600); err != nil {
		t.Fatal(err)
	}
	var code string
	for _, name := range []string{"first", "many", "list", "watch", "receipt", "extract", "erase"} {
		code += block(t, name)
	}
	const want = `{'cents': 1250}
order-2499 {'order': 2499}
order-2498 {'order': 2498}
order-2497 {'order': 2497}
refund-17
refund-17 b'{"cents":1250}'
1 to erase
`
	if got := a.start(code, "EXONODE_TOKEN_FILE="+a.credential("operator.token")).finish(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
	in := func(name string) string { return filepath.Join(a.dir, name) }
	said := start(t).ask("command", in("tuesday.jsonl"), "--trust", in("trust.txt"), "--previous", in("monday.jsonl"),
		"--allow-incomplete", "--details", "--no-memory").Said
	if !strings.Contains(said, "previous extract: 1 of its entries are in this one") {
		t.Errorf("verify.py: %s", said)
	}
}

// TestClientPaysOnce kills and restarts the page's program, and injects one fault before the approval or the report.
func TestClientPaysOnce(t *testing.T) {
	code := block(t, "pay")
	if n := strings.Count(code, "\n"); n > 15 {
		t.Errorf("the program has %d lines, want at most 15", n)
	}
	c := startCluster(t)
	// A principal can use an ID only once, so each test pays its own invoice.
	own := func(t *testing.T) string { return strings.Replace(code, "2026-17", t.Name(), 1) }
	const taken = "not paying again"
	for _, fault := range []string{"kill leader", "pause leader", "isolate leader", "oneway n1 app", "reset app n1,n2"} {
		t.Run(fault+" before the approval", func(t *testing.T) {
			a, code := c.app(t), own(t)
			first := a.start(code)
			request := first.expect(waits)
			first.kill()
			twins := []process{a.start(code), a.start(code)}
			for _, p := range twins {
				if again := p.expect(waits); again != request {
					t.Fatalf("after a restart, the request is %s instead of %s", again, request)
				}
			}
			a.paid(0, 0)
			c.Do(fault)
			c.decide(t, "approve", request)
			if out := twins[0].finish() + twins[1].finish(); strings.Count(out, taken) != 1 {
				t.Errorf("one of two programs must find the payment taken:\n%s", out)
			}
			c.Heal()
			a.start(code).expect(taken)
			a.paid(1, 1)
		})
		t.Run(fault+" before the report", func(t *testing.T) {
			a, code := c.app(t), own(t)
			p := a.start(code, "BANK_WAITS=1")
			c.decide(t, "approve", p.expect(waits))
			p.expect("transferred")
			c.Do(fault)
			p.finish()
			c.Heal()
			a.start(code).expect(taken)
			a.paid(1, 1)
		})
	}
	t.Run("the program dies before the report", func(t *testing.T) {
		a, code := c.app(t), own(t)
		p := a.start(code, "BANK_WAITS=1")
		c.decide(t, "approve", p.expect(waits))
		p.expect("transferred")
		p.kill()
		a.start(code).expect(taken)
		a.paid(1, 0)
		a.start(code + `    assert not taken.reported
    ledger.report(taken.sequence, "succeeded")`).finish()
		a.paid(1, 1)
	})
	c.Judge()
}

func TestRecipes(t *testing.T) {
	c := startCluster(t)
	t.Run("langgraph", func(t *testing.T) {
		a, code := c.app(t), block(t, "langgraph")
		p := a.start(code, "OPERATION=1")
		request := p.expect(waits)
		resume := func(p process) {
			if _, err := io.WriteString(p.input, "\n"); err != nil {
				t.Fatal(err)
			}
		}
		resume(p)
		if p.expect(waits) != request {
			t.Fatal("resuming opened another request")
		}
		a.paid(0, 0)
		c.decide(t, "approve", request)
		resume(p)
		p.expect("the tool says: paid")
		a.start(code, "OPERATION=1").expect("the tool says: .*has run")

		p = a.start(code, "OPERATION=2")
		c.decide(t, "reject", p.expect(waits))
		resume(p)
		p.expect("the tool says: .*as eve says")
		a.paid(1, 1)
	})
	t.Run("agents", func(t *testing.T) {
		a, code := c.app(t), block(t, "agents")
		request := a.start(code, "OPERATION=1").expect("the tool says: .*?" + waits)
		a.paid(0, 0)
		c.decide(t, "approve", request)
		a.start(code, "OPERATION=1").expect("the tool says: paid")
		a.start(code, "OPERATION=1").expect("the tool says: .*has run")

		c.decide(t, "reject", a.start(code, "OPERATION=2").expect("the tool says: .*?"+waits))
		a.start(code, "OPERATION=2").expect("the tool says: .*as eve says")
		a.paid(1, 1)
	})
}
