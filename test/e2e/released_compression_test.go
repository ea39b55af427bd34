package e2e

import (
	"context"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestUpgradeFromReleaseWithCompression has 0.4.0 and this build, which compress differently, share an archive. Each in turn
// uploads a pack, and the other rewrites it under everyone's stubs. In the end, 0.4.0 runs on this build's files.
func TestUpgradeFromReleaseWithCompression(t *testing.T) {
	long(t)
	released := processes.Released(t, "e94d53ec")
	p := &provider{released: released, files: t.TempDir()}
	p.programs = map[string]string{"n1": released, "n2": exonode, "n3": exonode}
	p.cluster = startCluster(t, lab.Config{
		Binary: released, Archive: true, Args: append([]string{"--local-window", "1s"}, shortLogs...),
		NodeBinary: func(n lab.Node) string { return p.programs[n.Name] },
	})
	for _, leaders := range [][2]string{{"n1", "n2"}, {"n2", "n1"}} {
		uploader, rewriter := leaders[0], leaders[1]
		p.lead(uploader)
		p.pump("under-"+uploader, 1000, 100)
		gone := p.submitSecret("by-" + uploader)
		p.outgrow("later-than-"+uploader, gone)
		load := p.startLoad("load-"+uploader, 1)
		load.progress(300) // Raft's log loses its beginning
		load.stop()
		for _, name := range p.running() {
			p.awaitEviction(name, gone)
		}
		p.lead(rewriter)
		if report := p.redact(rewriter, gone.sequence); !report.Complete {
			t.Errorf("under %s, redact says %+v", rewriter, report)
		}
		p.checkIdentical()
	}
	p.await("a compressed segment", func(context.Context) (bool, error) { return len(p.entryFiles("n2", "*.headers")) > 0, nil })
	p.restart("n2", released)
	p.run(0, released, "ready --wait --addr "+p.addr("n2"))
	p.checkIdentical()
	p.run(0, released, "verify --addr "+p.addr("n2"))
}
