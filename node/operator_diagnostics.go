package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"runtime/pprof"
	"time"

	"github.com/prometheus/common/expfmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/timing/wait"
)

// diagnostics returns this node's files for `exonode debug`. If one can't be made, NAME.error says why.
//
// No file may contain secrets or payloads. So nothing here reads entries or the contents of files, and
// goroutines are listed without their arguments. Profiles contain only stacks and counts.
func (m *maintenance) diagnostics(ctx context.Context, cpu time.Duration) (map[string][]byte, error) {
	files := make(map[string][]byte)
	add := func(name string, write func(io.Writer) error) {
		var b bytes.Buffer
		if err := write(&b); err != nil {
			files[name+".error"] = []byte(err.Error() + "\n")
		}
		if b.Len() > 0 {
			files[name] = b.Bytes()
		}
	}
	if cpu > 0 {
		add("cpu.pprof", func(w io.Writer) error { return profileCPU(ctx, w, cpu) })
	}
	add("heap.pprof", func(w io.Writer) error { return pprof.Lookup("heap").WriteTo(w, 0) })
	add("goroutines.txt", func(w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) })
	add("metrics.txt", m.writeMetrics)
	add("settings.json", func(w io.Writer) error { return writeIndented(w, m.cfg.Settings) })
	add("state.json", func(w io.Writer) error { return m.writeState(ctx, w) })
	add("files.txt", func(w io.Writer) error { return listFiles(w, os.DirFS(m.cfg.DataDir)) })
	files["log.txt"] = []byte(api.Blank(m.cfg.LogTail.String()))
	return files, nil
}

func profileCPU(ctx context.Context, w io.Writer, d time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	wait.For(ctx, d)
	return nil
}

func (m *maintenance) writeMetrics(w io.Writer) error {
	families, err := m.metrics.Gather() // returns what it could gather, even with an error
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(w, f); err != nil {
			return err
		}
	}
	return err
}

func (m *maintenance) writeState(ctx context.Context, w io.Writer) error {
	status, err := m.Status(ctx)
	if err != nil {
		return err
	}
	why := m.Ready()
	status.Ready = why == nil
	if why != nil {
		status.NotReady = why.Error()
	}
	state := map[string]any{
		"time": m.faults.Now(), "build": m.cfg.Build, "go": runtime.Version(), "platform": runtime.GOOS + "/" + runtime.GOARCH,
		"cpus": runtime.GOMAXPROCS(0), "genesis": m.cfg.Cluster.Hash.String(), "status": status, "gossip": m.net.gossip.Members(),
	}
	if r := m.host.Current(); r != nil {
		state["raft"] = r.Stats()
	}
	return writeIndented(w, state)
}

func writeIndented(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// listFiles lists the files in a directory, like `ls -lR`.
func listFiles(w io.Writer, dir fs.FS) error {
	return fs.WalkDir(dir, ".", func(path string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		if err != nil { // the node removes files meanwhile
			_, err = fmt.Fprintln(w, err)
			return err
		}
		_, err = fmt.Fprintf(w, "%s %12d %s %s\n", info.Mode(), info.Size(), info.ModTime().UTC().Format(time.RFC3339), path)
		return err
	})
}
