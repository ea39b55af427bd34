package segments

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/zstd"
)

type encoderFunc func(src, dst []byte) []byte

func (f encoderFunc) EncodeAll(src, dst []byte) []byte { return f(src, dst) }

func (f *Files) useEncoder(e frameEncoder) {
	f.codec.encoder = func() (frameEncoder, error) { return e, nil }
}

// TestFaultyCompressor spoils one frame after another. Each copy of a segment, local or archived, begins as a draft.
func TestFaultyCompressor(t *testing.T) {
	list := typical(blockEntries + 5)
	all := Range{To: uint64(len(list))}
	sound := sure(newCodec().encoder())
	for name, spoil := range map[string]encoderFunc{
		"another byte": func(src, dst []byte) []byte {
			other := bytes.Clone(src)
			other[len(other)-2] ^= 1
			return sound.EncodeAll(other, dst)
		},
		"a byte less": func(src, dst []byte) []byte { return sound.EncodeAll(src[:len(src)-1], dst) },
		"no zstd":     func(src, dst []byte) []byte { return append(dst, src...) },
	} {
		for _, tier := range []Tier{Plain, Compressed} {
			disk := vfs.NewMem()
			f := plainFiles(disk, "dir", list)
			if tier == Compressed {
				must(t, sure(f.Draft(all, f.BufferedSource())).Replace())
			}
			before := slices.Sorted(slices.Values(sure(disk.List("dir"))))
			frames := 0
			bad := -1
			f.useEncoder(encoderFunc(func(src, dst []byte) []byte {
				frames++
				if frames == bad {
					return spoil(src, dst)
				}
				return sound.EncodeAll(src, dst)
			}))
			must(t, sure(f.Draft(all, f.BufferedSource())).Discard())
			for frame := range frames {
				bad = frames + frame + 1
				f.SetHurry(frame%2 == 0)
				if _, err := f.Draft(all, f.BufferedSource()); !errors.Is(err, errMiscompressed) {
					t.Fatalf("%s in frame %d: %v", name, frame, err)
				}
			}
			if after := slices.Sorted(slices.Values(sure(disk.List("dir")))); !slices.Equal(before, after) {
				t.Errorf("%s: the files were %q, and are %q", name, before, after)
			}
			must(t, sure(f.Draft(all, f.BufferedSource())).Replace())
			check(t, f, list, Beside, 0, 1, len(list))
		}
	}
}

// TestOtherCompressor replaces the objects of an evicted pack as a node of another release would. The stub and each
// half remain valid, since they describe content.
func TestOtherCompressor(t *testing.T) {
	const size = 3 * blockEntries
	entries := Range{To: size}
	e := newEvicted(typical(size), size)
	other := Open(vfs.NewMem(), "")
	other.useEncoder(sure(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBetterCompression), zstd.WithEncoderConcurrency(1))))
	d := sure(other.Draft(entries, sourceOf(e.list)))
	for name, parts := range map[string][]Part{"headers": {Header}, "payloads": {Envelope}, "both": {Header, Envelope}} {
		e.run(t, name, func(t *testing.T, f *Files, a *distantArchive) {
			for _, p := range parts {
				object := copyOf(entries).Object(p)
				must(t, d.Send(p, func(r io.Reader, _ int64) error {
					content, err := io.ReadAll(r)
					if len(content) == len(a.objects[object]) {
						t.Errorf("the blocks of %s have not moved", object)
					}
					a.objects[object] = content
					return err
				}))
			}
			check(t, f, e.list, Beside, 0, 1, size)
			if surplus, err := sure(f.Recall(entries)).Compare(func() error { return nil }); surplus || err != nil {
				t.Errorf("the comparison with the stub gives %t, %v", surplus, err)
			}
		})
	}
}
