package console

import (
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/lab"
)

// eventually asks once per frame until a condition outside the page is true.
func (p *page) eventually(what string, holds func() bool) {
	p.t.Helper()
	for deadline := time.Now().Add(patience); !holds(); p.eval(nil, `new Promise(requestAnimationFrame)`) {
		if time.Now().After(deadline) {
			p.t.Fatalf("never true: %s", what)
		}
	}
}

// TestErasureWithAllCopies erases on a phone, in a cluster that has an archive, a destination and a following backup.
func TestErasureWithAllCopies(t *testing.T) {
	t.Parallel()
	forward := filepath.Join(t.TempDir(), "forward.yaml")
	must(t, os.WriteFile(forward, fmt.Appendf(nil, "siem: {directory: %q, filter: {}}", t.TempDir()), 0o600))
	c := start(t, lab.Config{Nodes: 1, Archive: true, Policy: []byte(erasablePolicy), Args: []string{"--forward", forward}})
	c.chart("--subject=patient/1", `--data={"note":"migraine"}`)
	backup := c.command("", "backup", "follow", t.TempDir(), "--keep", "30d")
	must(t, backup.Start())
	t.Cleanup(func() { _ = backup.Wait() }) // the test's end kills it
	p := c.open("", "events?subject=patient/1")
	p.sees("backed up")
	p.eventually("a segment is archived", func() bool {
		found, _ := filepath.Glob(filepath.Join(c.Archive(), "*", "segments", "*.payloads"))
		return len(found) > 0
	})

	p.click("Erase…")
	p.sees("1 entry to erase")
	for _, height := range []int64{480, 440, 400} { // the dialog is longer than each
		p.do(chromedp.EmulateViewport(390, height))
		p.eval(nil, `document.querySelector("dialog").scrollTop = 0; document.activeElement.blur()`)
		p.fill("Reason", "ticket 12")
		p.shoot(fmt.Sprint("erase-phone-", height))
		p.until(`((note, {left, top, bottom} = note.getBoundingClientRect()) =>
			[top + 1, bottom - 1].every((y) => document.elementFromPoint(left + 1, y) == note))(document.querySelector("dialog .permanent"))`)
	}
	p.do(chromedp.EmulateViewport(390, 844))
	p.confirm("Erase 1 payload", "ticket 12")
	p.sees(somethingLeft, "is erased from every node", "The due date for deleting the last known backup")
	p.unfold()
	p.until(`/archive .*: erased/.test(document.querySelector("dialog").innerText)`)
	p.sees("siem")
	p.looks("erasure-all-copies")
	page := html.UnescapeString(p.download("Download confirmation"))
	if !regexp.MustCompile(`with the payloads is \d+ \w+ \d{4} \(UTC\)`).MatchString(page) || !strings.Contains(page, "When it happened (UTC)") {
		t.Errorf("the confirmation lacks the backups' date, or a zone:\n%s", page)
	}
}
