package bench

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/pprof/profile"
)

// TestShare: a sample counts where any function of its stack is meant, inlined ones too.
func TestShare(t *testing.T) {
	name := func(id uint64, name string) *profile.Function { return &profile.Function{ID: id, Name: name} }
	judge, inlined, other := name(1, "example/node/checkpoints.(*judge).run"), name(2, "example/node/checkpoints/signing.sign"), name(3, "runtime.memmove")
	at := func(id uint64, fs ...*profile.Function) *profile.Location {
		l := &profile.Location{ID: id}
		for _, f := range fs {
			l.Line = append(l.Line, profile.Line{Function: f})
		}
		return l
	}
	below, deep, own := at(1, judge), at(2, other, inlined), at(3, other)
	p := &profile.Profile{
		SampleType: []*profile.ValueType{{Type: "samples", Unit: "count"}, {Type: "cpu", Unit: "nanoseconds"}},
		Function:   []*profile.Function{judge, inlined, other}, Location: []*profile.Location{below, deep, own},
		Sample: []*profile.Sample{
			{Location: []*profile.Location{own, below}, Value: []int64{1, 10}},
			{Location: []*profile.Location{deep}, Value: []int64{1, 5}},
			{Location: []*profile.Location{own}, Value: []int64{9, 85}},
		},
	}
	path := filepath.Join(t.TempDir(), "a.cpu")
	f, err := os.Create(path)
	if err == nil {
		err = p.Write(f)
	}
	if err != nil || f.Close() != nil {
		t.Fatal(err)
	}
	if share, err := shareOf(checkpointing, path, path); err != nil || share != 15 {
		t.Errorf("%v%%, %v", share, err)
	}
	if err := os.WriteFile(path, []byte("no profile"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := shareOf(checkpointing, path); err == nil {
		t.Error("that is no profile")
	}
}
