package forward

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/yamldoc"
	"github.com/exonode/exonode/internal/timing/wait"
)

// polledDestinations is the most destinations whose secrets and certificates are read every second. With more, the leader
// only reads a file when it uses it.
const polledDestinations = 50

var (
	errEmptied  = errors.New("the file is empty; to remove all destinations, write {}")
	errChanging = errors.New("the file is still changing")
)

// File is a file of destinations, which can change while the node runs. Safe for concurrent use.
type File struct {
	source  *reread.File[[]*Destination]
	inUse   atomic.Pointer[[]*Destination]
	changed chan struct{}
}

// Load reads a file of destinations, which docs/connect/forward.md describes. cluster is the cluster's name.
func Load(path, cluster string) ([]*Destination, error) {
	f, err := Follow(nil, path, cluster)
	if err != nil {
		return nil, err
	}
	return f.Destinations(), nil
}

// Follow is Load for a file that a set reads again, together with the secrets and certificates that it names. The set
// may be nil. With a set, a headers file may be unusable at first: one customer's token must not keep a node from starting.
func Follow(set *reread.Set, path, cluster string) (*File, error) {
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	f := &File{changed: make(chan struct{}, 1)}
	f.inUse.Store(new([]*Destination))
	r := new(settledReader)
	r.complete.Store(true)
	set.OnCheck(func(_ context.Context, asked bool) { r.complete.CompareAndSwap(false, asked) })
	var starting atomic.Bool
	starting.Store(set != nil)
	file, err := reread.Load(set, reread.Source[[]*Destination]{
		What: "destinations in " + path, Paths: []string{path}, Read: r.read, Describe: describe,
		Parse: func(contents [][]byte) ([]*Destination, error) {
			if starting.Swap(false) {
				return parseUnready(set, contents[0], dir, cluster)
			}
			if len(bytes.TrimSpace(contents[0])) == 0 && len(f.Destinations()) > 0 { // as after a failed `program > file`
				return nil, errEmptied
			}
			return parse(set, contents[0], dir, cluster, f.Destinations()...)
		},
	})
	if err != nil {
		return nil, err
	}
	f.source = file
	f.inUse.Store(new(file.Value()))
	set.OnCheck(func(ctx context.Context, asked bool) {
		all := file.Value()
		if !slices.Equal(all, *f.inUse.Swap(&all)) {
			wait.Wake(f.changed, struct{}{})
		}
		for _, d := range all {
			if asked || len(all) <= polledDestinations {
				d.files.Poll(ctx, asked)
			}
		}
	})
	return f, nil
}

// describe returns the settings of a file's destinations. Released nodes parse their texts.
func describe(all []*Destination, contents [][]byte) (settings []reread.Setting) {
	for _, d := range all {
		details := fmt.Sprintf(" to %s, settings %s", d.Target, d.Settings)
		settings = append(settings, reread.Setting{Name: "forward " + d.Name, Details: details, Private: d.written})
	}
	if len(all) > 0 {
		return settings
	}
	if _, err := yamldoc.Parse(contents[0]); errors.Is(err, yamldoc.ErrEmpty) {
		return []reread.Setting{reread.Empty("--forward")}
	}
	return nil
}

// settledReader only accepts a change once it has read it twice. Half of a file can be valid, but lack a filter or
// `payloads: false`. Calls of read don't overlap.
type settledReader struct {
	last []byte
	// complete makes the next read accept the file at once, as at the start and on SIGHUP.
	complete atomic.Bool
}

func (r *settledReader) read(path string) ([]byte, error) {
	complete := r.complete.Swap(false)
	text, err := smallfile.Text(path, smallfile.Settings)
	if err == nil && !complete && !bytes.Equal(text, r.last) {
		err = errChanging
	}
	r.last = text
	return text, err
}

// Destinations returns those of the last valid content. One whose settings haven't changed keeps its pointer.
func (f *File) Destinations() []*Destination { return *f.inUse.Load() }

// Unusable reports whether the file has a change that can't work.
func (f *File) Unusable() bool { return f.source.Unusable() }

// Changed receives a value after the destinations have changed. It serves one receiver.
func (f *File) Changed() <-chan struct{} { return f.changed }
