//level:full
//race:nightly

package s3_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fails checks that an error has some words and no secret, and isn't taken for a missing object.
func fails(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), s3.SecretKey) || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want an error with %q", err, words)
	}
}

func open(t *testing.T, location string) bucket.Bucket {
	t.Helper()
	b, err := bucket.Open(location)
	must(t, err)
	return b
}

func put(b bucket.Bucket, name, content string) error {
	return b.Put(context.Background(), name, strings.NewReader(content), int64(len(content)), time.Time{})
}

func get(b bucket.Bucket, name string, offset, length int64) (string, error) {
	r, err := b.Get(context.Background(), name, offset, length)
	if err != nil {
		return "", err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return string(content), err
}

func list(ctx context.Context, b bucket.Bucket, prefix string) (names []string, _ error) {
	for o, err := range b.List(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}
		if stat, err := b.Stat(ctx, o.Name); err != nil || stat != o {
			return nil, fmt.Errorf("List has %v, but Stat has %v, %v", o, stat, err)
		}
		names = append(names, o.Name)
	}
	return names, nil
}

// everyCall returns the errors of all methods.
func everyCall(ctx context.Context, b bucket.Bucket) []error {
	_, get := b.Get(ctx, "x", 0, -1)
	_, stat := b.Stat(ctx, "x")
	_, listed := list(ctx, b, "")
	_, old := b.OldVersions(ctx, "x")
	return []error{get, stat, listed, old, b.DropOldVersions(ctx, "x"), b.Put(ctx, "x", strings.NewReader("x"), 1, time.Time{})}
}

func noise(size int64) io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), size) }

func TestConformance(t *testing.T) {
	t.Run("directory", func(t *testing.T) { conform(t, open(t, t.TempDir())) })
	t.Run("s3", func(t *testing.T) {
		s := s3.Start(t)
		for _, kind := range []s3.Kind{s3.Plain, s3.Versioned, s3.Locked} {
			t.Run(string(kind), func(t *testing.T) {
				name := s.NewBucket(kind)
				s.Write(name, "my prefix2/neighbour", nil)
				s.Write(name, "my prefix/folder/", nil)
				conform(t, open(t, "s3://"+name+"/my prefix"))
				for upload := range s.Client.ListIncompleteUploads(t.Context(), name, "my prefix/large", true) {
					t.Errorf("a failed upload is left: %+v", upload)
				}
			})
		}
	})
}

func conform(t *testing.T, b bucket.Bucket) {
	ctx := t.Context()
	_, errGet := get(b, "a/b", 0, -1)
	_, errStat := b.Stat(ctx, "a/b")
	if !errors.Is(errGet, fs.ErrNotExist) || !errors.Is(errStat, fs.ErrNotExist) {
		t.Errorf("a missing object gives %v and %v", errGet, errStat)
	}

	names := []string{"a.b", "a/b", "a/c/d", "a0", "dt=2026/ü +%20&#?"}
	if _, remote := b.(*bucket.S3); remote && s3.Seaweed() {
		names[0] = "a/a" // it would sort a.b after the folder a
	}
	for _, name := range slices.Backward(names) {
		must(t, put(b, name, "0123456789"))
	}
	for prefix, want := range map[string][]string{"": names, "a": names[:4], "a/c": names[2:3], "a/c/": names[2:3], "a/c/d": names[2:3], "z/": nil} {
		if got, err := list(ctx, b, prefix); err != nil || !slices.Equal(got, want) {
			t.Errorf("list %q: got %q, %v; want %q", prefix, got, err, want)
		}
	}
	for _, prefix := range []string{"", "a", "a/", "a/c/"} {
		for _, after := range append([]string{"0", "a/bb", "a/c/c", "a/c/e", "b", "dt=2026/ü +", "z"}, names...) {
			var got []string
			for o, err := range b.List(ctx, prefix, after) {
				must(t, err)
				got = append(got, o.Name)
			}
			want := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name <= after || !strings.HasPrefix(name, prefix) })
			if !slices.Equal(got, want) {
				t.Errorf("list %q after %q: got %q, want %q", prefix, after, got, want)
			}
		}
	}
	for range b.List(ctx, "", "") {
		break
	}
	for r, want := range map[[2]int64]string{
		{0, -1}: "0123456789", {7, -1}: "789", {0, 1}: "0", {2, 3}: "234", {2, 0}: "", {8, 5}: "89", {10, -1}: "", {20, 1}: "",
	} {
		if got, err := get(b, names[4], r[0], r[1]); err != nil || got != want {
			t.Errorf("range %v: got %q, %v; want %q", r, got, err, want)
		}
	}

	tags := map[string]bool{}
	for _, content := range []string{"one", "two", "six", ""} {
		must(t, put(b, "a0", content))
		must(t, b.DropOldVersions(ctx, "a0"))
		o, err := b.Stat(ctx, "a0")
		must(t, err)
		if got, err := get(b, "a0", 0, -1); err != nil || got != content || tags[o.Tag] || o.Size != int64(len(content)) {
			t.Errorf("after writing %q: got %q, %v, %+v", content, got, err, o)
		}
		tags[o.Tag] = true
	}
	if n, err := b.OldVersions(ctx, "a0"); n != 0 || err != nil {
		t.Errorf("%d old versions remain, %v", n, err)
	}

	// The sizes are those of one and two parts.
	for _, c := range []struct{ size, announced int64 }{{5, -1}, {8 << 20, 8 << 20}, {16<<20 + 1, -1}} {
		want, _ := io.ReadAll(noise(c.size))
		must(t, b.Put(ctx, "large", noise(c.size), c.announced, time.Time{}))
		broken := io.MultiReader(noise(c.size+1), iotest.ErrReader(io.ErrUnexpectedEOF))
		fails(t, b.Put(ctx, "large", broken, -1, time.Time{}), "unexpected EOF")
		fails(t, b.Put(ctx, "large", noise(c.size-1), c.size, time.Time{}), "announced")
		fails(t, b.Put(ctx, "large", noise(c.size+2), c.size+1, time.Time{}), "announced")
		if got, err := get(b, "large", 0, -1); err != nil || got != string(want) {
			t.Errorf("%+v: read %d bytes, %v", c, len(got), err)
		}
	}

	for _, name := range []string{"", "/a", "a/", "a//b", "../a", ".hidden"} {
		fails(t, put(b, name, "x"), "not a valid name")
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	for i, err := range everyCall(ended, b) {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("call %d with an ended context: %v", i, err)
		}
	}
}

// TestListPages checks that the server itself skips the objects up to a name, and that pages are fetched only when needed.
func TestListPages(t *testing.T) {
	s := s3.Start(t)
	name, requests := s.NewBucket(s3.Versioned), new(atomic.Int64)
	const objects = bucket.PageSize + 10
	for i := range objects {
		s.Write(name, fmt.Sprintf("p/chain/segments/%04d", i), nil)
	}
	s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		requests.Add(1)
		server.ServeHTTP(w, r)
	})
	for _, c := range []struct{ after, take, want, requests int }{{0, objects, objects - 1, 2}, {0, 5, 5, 1}, {objects - 3, objects, 2, 1}} {
		requests.Store(0)
		got := 0
		for o, err := range open(t, "s3://"+name+"/p").List(t.Context(), "chain/", fmt.Sprintf("chain/segments/%04d", c.after)) {
			must(t, err)
			if got++; o.Name != fmt.Sprintf("chain/segments/%04d", c.after+got) {
				t.Fatalf("%+v: object %d is %s", c, got, o.Name)
			} else if got == c.take {
				break
			}
		}
		if got != c.want || requests.Load() != int64(c.requests) {
			t.Errorf("%+v: got %d objects in %d requests", c, got, requests.Load())
		}
	}
}

func TestVersionsAndLocks(t *testing.T) {
	s, ctx := s3.Start(t), t.Context()
	name := s.NewBucket(s3.Locked)
	page, err := os.ReadFile("../../docs/run/BUCKETS.md")
	must(t, err)
	documented := strings.Join(regexp.MustCompile(`"s3:[A-Z]\w+"`).FindAllString(string(page), -1), ",") // in its policies
	s.Restrict(t, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":[`+documented+`],"Resource":"arn:aws:s3:::*"}]}`)
	b, until := open(t, "s3://"+name), time.Now().Add(time.Hour)
	must(t, put(b, "x", "first"))
	must(t, b.Put(ctx, "x", strings.NewReader("locked"), -1, until))
	must(t, put(b, "x", "current"))
	must(t, put(b, "xy", "old neighbour"))
	must(t, put(b, "xy", "neighbour"))
	if n, err := b.OldVersions(ctx, "x"); n != 2 || err != nil {
		t.Errorf("%d old versions, %v", n, err)
	}
	fails(t, b.DropOldVersions(ctx, "x"), "is locked until "+until.UTC().Format(time.RFC3339))
	s.Remove(name, "xy")
	fails(t, b.DropOldVersions(ctx, "xy"), "only copies")
	var left []string
	for _, v := range s.Versions(name) {
		left = append(left, string(v.Data))
	}
	if want := []string{"current", "locked", "neighbour", "old neighbour"}; !slices.Equal(left, want) {
		t.Errorf("the bucket has %q, want %q", left, want)
	}

	must(t, b.Put(ctx, "large", noise(9<<20), 9<<20, until))
	if mode, _, err := s.Client.GetObjectRetention(ctx, name, "large", ""); err != nil || *mode != minio.Compliance {
		t.Errorf("an object of two parts isn't locked: %v", err)
	}
	fails(t, open(t, "s3://"+s.NewBucket(s3.Versioned)).Put(ctx, "x", noise(1), 1, until), "has no Object Lock")
	fails(t, open(t, t.TempDir()).Put(ctx, "x", noise(1), 1, until), "can't lock")
}

// TestSimpleStore refuses versions, locks and conditions with status 501, as R2 and B2 do for what they lack.
func TestSimpleStore(t *testing.T) {
	s := s3.Start(t)
	s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if q := r.URL.Query(); q.Has("versions") || q.Has("object-lock") || r.Header.Get("If-None-Match") != "" {
			http.Error(w, "<Error><Code>NotImplemented</Code></Error>", http.StatusNotImplemented)
			return
		}
		server.ServeHTTP(w, r)
	})
	b, err := bucket.OpenS3("s3://" + s.NewBucket(s3.Plain))
	must(t, err)
	conform(t, b)
	must(t, b.Create(t.Context(), "new", noise(1), 1))
	fails(t, b.Put(t.Context(), "x", noise(1), 1, time.Now().Add(time.Hour)), "has no Object Lock")
}

func TestRefusals(t *testing.T) {
	s := s3.Start(t)
	name := s.NewBucket(s3.Versioned)
	for words, prepare := range map[string]func(*testing.T) (suffix string){
		"has no bucket":                              func(*testing.T) string { return "-missing" },
		"the bucket is in the region":                func(*testing.T) string { return "?region=eu-west-1" },
		`"InvalidAccessKeyId" (status 403): "The`:    func(t *testing.T) string { t.Setenv("AWS_ACCESS_KEY_ID", "unknown"); return "" },
		`"SignatureDoesNotMatch" (status 403): "The`: func(t *testing.T) string { t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey+"2"); return "" },
		"check that the credentials have s3:": func(t *testing.T) string {
			s.Restrict(t, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::other"}]}`)
			return ""
		},
	} {
		t.Run(words, func(t *testing.T) {
			if s3.Seaweed() && strings.Contains(words, "region") {
				t.Skip("SeaweedFS has no regions")
			}
			all := everyCall(t.Context(), open(t, "s3://"+name+prepare(t)))
			if s3.Seaweed() && words == "has no bucket" {
				all = all[:len(all)-1] // SeaweedFS creates the bucket for an administrator's Put
			}
			for _, err := range all {
				fails(t, err, words)
			}
		})
	}
	b := open(t, "s3://"+name)
	s.SetFull(name, true)
	fails(t, put(b, "x", "content"), "the bucket is full")
	s.SetFull(name, false)
	t.Setenv("AWS_REGION", "")
	must(t, put(open(t, "s3://"+name), "x", "content"))
}

func TestCreate(t *testing.T) {
	s := s3.Start(t)
	for _, kind := range []s3.Kind{s3.Plain, s3.Versioned} {
		b, err := bucket.OpenS3("s3://" + s.NewBucket(kind))
		must(t, err)
		must(t, b.Create(t.Context(), "x", strings.NewReader("first"), -1))
		for _, size := range []int64{1, 9 << 20} {
			if err := b.Create(t.Context(), "x", noise(size), size); !errors.Is(err, fs.ErrExist) {
				t.Errorf("%s, %d bytes: got %v", kind, size, err)
			}
		}
		if got, err := get(b, "x", 0, -1); got != "first" {
			t.Errorf("%s: the object has %d bytes, %v", kind, len(got), err)
		}
	}
}

// cutDownloads ends each answer after some bytes.
func cutDownloads(after int) s3.Fault {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		answer := httptest.NewRecorder()
		server.ServeHTTP(answer, r)
		for key, values := range answer.Header() {
			w.Header()[key] = values
		}
		w.WriteHeader(answer.Code)
		_, _ = w.Write(answer.Body.Next(after))
	}
}

func TestReaderResumes(t *testing.T) {
	s := s3.Start(t)
	name := s.NewBucket(s3.Plain)
	want, _ := io.ReadAll(noise(10_000))
	s.Write(name, "a/x", want)
	b, object, err := bucket.OpenObject("s3://" + name + "/a/x")
	must(t, err)
	o, err := b.Stat(t.Context(), object)
	must(t, err)

	s.Inject(cutDownloads(3000))
	if _, err := get(b, "x", 0, -1); errors.Is(err, io.ErrUnexpectedEOF) || err == nil {
		t.Errorf("a broken connection looks like a short object: %v", err)
	}
	if got, err := io.ReadAll(b.NewReader(t.Context(), o)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes, %v", len(got), err)
	}
	s.Inject(cutDownloads(0))
	_, err = io.ReadAll(b.NewReader(t.Context(), o))
	fails(t, err, "the connection broke")
	s.Inject(nil)
	s.Write(name, "a/x", want[1:])
	_, err = io.ReadAll(b.NewReader(t.Context(), o))
	fails(t, err, "was replaced")
}

func TestUploadNeedsLittleMemory(t *testing.T) {
	s := s3.Start(t)
	b := open(t, "s3://"+s.NewBucket(s3.Plain))
	var peak atomic.Uint64
	s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		peak.Store(max(peak.Load(), m.HeapAlloc))
		server.ServeHTTP(w, r)
	})
	must(t, b.Put(t.Context(), "x", noise(100<<20), -1, time.Time{}))
	if peak.Load() > 32<<20 {
		t.Errorf("the heap grew to %d MiB", peak.Load()>>20)
	}
}
