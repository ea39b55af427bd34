package s3_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

// beginPut returns once a Put has written its first part.
func beginPut(t *testing.T, b bucket.Bucket, name string) (finish func() error) {
	const size = 9 << 20
	r, w := io.Pipe()
	result := make(chan error, 1)
	go func() {
		err := b.Put(t.Context(), name, r, size, time.Time{})
		r.CloseWithError(err)
		result <- err
	}()
	_, err := io.Copy(w, noise(size))
	must(t, err)
	return func() error {
		w.Close()
		return <-result
	}
}

// abortsLiveUpload aborts one of two uploads, which it finds by a name.
func abortsLiveUpload(t *testing.T, b bucket.Bucket, by string) {
	finish := beginPut(t, b, "a/x")
	finishOther := beginPut(t, b, "ab/x")
	uploads, err := b.Uploads(t.Context(), by)
	if err != nil || len(uploads) != 1 || uploads[0].Name != "a/x" {
		t.Fatalf("the uploads of %s are %v, %v", by, uploads, err)
	}
	for range 2 {
		must(t, b.Abort(t.Context(), uploads[0]))
	}
	if err := finish(); !errors.Is(err, bucket.ErrAborted) {
		t.Errorf("the aborted Put returned %v", err)
	}
	if left, err := b.Uploads(t.Context(), by); err != nil || len(left) > 0 {
		t.Errorf("the remaining uploads are %v, %v", left, err)
	}
	must(t, finishOther())
}

func TestUnfinishedUploadsInDirectory(t *testing.T) {
	for _, by := range []string{"a/x", "a/"} {
		abortsLiveUpload(t, open(t, t.TempDir()), by)
	}
}

func TestUnfinishedUploadsInBucket(t *testing.T) {
	s := s3.Start(t)
	name := s.NewBucket(s3.Locked)
	location := "s3://" + name + "/my prefix+1"
	policy := strings.ReplaceAll(blocks(t, "run/BUCKETS.md", "json")[1], "acme-archive", name)
	s.Restrict(t, policy)
	abortsLiveUpload(t, open(t, location), "a/x")
	if s3.Seaweed() {
		abortsLiveUpload(t, open(t, location), "a/")
	}
	_, err := open(t, location).Uploads(t.Context(), "a/")
	must(t, err)

	s.Restrict(t, strings.Replace(policy, `"s3:ListBucketMultipartUploads",`, "", 1))
	if s3.Seaweed() { // it lists uploads without that permission too
		abortsLiveUpload(t, open(t, location), "a/x")
		return
	}
	_, err = open(t, location).Uploads(t.Context(), "a/x")
	fails(t, err, "s3:ListBucketMultipartUploads")
	if !errors.Is(err, bucket.ErrRefused) {
		t.Errorf("%v is no refusal", err)
	}
}

// TestUnfinishedUploadsAreErased plants what crashes leave, and redacts an entry.
func TestUnfinishedUploadsAreErased(t *testing.T) {
	s := s3.Start(t)
	a := startArchived(t, s, s.NewBucket(s3.Locked), 3)
	first := a.add(1, secret)
	second := a.add(1, secret)
	a.awaitStub(second, false)
	object, err := a.object(first, ".payloads")
	must(t, err)
	core := minio.Core{Client: s.Client}
	stays := map[string]bool{object.Key: false, "other/" + object.Key: true, "chain/other/segments/x.payloads": true}
	for key := range stays {
		id, err := core.NewMultipartUpload(t.Context(), a.bucket, key, minio.PutObjectOptions{})
		must(t, err)
		_, err = core.PutObjectPart(t.Context(), a.bucket, key, id, 1, strings.NewReader(secret), int64(len(secret)), minio.PutObjectPartOptions{})
		must(t, err)
	}
	a.redact(0, "", first)
	for key, want := range stays {
		page, err := core.ListMultipartUploads(t.Context(), a.bucket, key, "", "", "", 10)
		must(t, err)
		if got := len(page.Uploads) > 0; got != want {
			t.Errorf("it is %t that %s has an upload", got, key)
		}
	}

	t.Log("a store that can't list uploads doesn't hold up a redaction")
	s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodGet && r.URL.Query().Has("uploads") {
			s3.Refuse(http.StatusNotImplemented, "NotImplemented")(w, r, server)
			return
		}
		server.ServeHTTP(w, r)
	})
	a.says(0, "An unfinished upload to the archive may have a copy", "redact", "--reason", "a test", "--yes", "--wait", "45s", fmt.Sprint(second))
	a.checkGone(secret)
}
