package bucket_test

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

// dialect is how a store treats conditions.
type dialect struct {
	honours bool // If-None-Match
	google  bool // says that it is Google's store
	// gateway is the status with which it still refuses Google's signature, and sessions that for a resumable upload's content.
	gateway, sessions int
	// status and code are its refusal of If-None-Match, if any.
	status int
	code   string
}

// oneName is a store for one name. It has no versions, and allows one change per second.
type oneName struct {
	dialect
	object, upload []byte
	changed        time.Time
	multipart      bool // it has got a part in Amazon's form
	// keeps says how many bytes it keeps of the next requests of a resumable upload.
	keeps []int
	// beforeCommit runs when a request that would write the object has arrived, and afterPart when a part has.
	beforeCommit, afterPart func()
}

func (s *oneName) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if s.google {
		w.Header().Set("X-GUploader-UploadID", "1")
	}
	w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
	w.Header().Set("ETag", `"tag"`)
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	status, text := s.answer(w.Header(), r, body)
	w.Header().Set("Content-Length", fmt.Sprint(len(text)))
	w.WriteHeader(status)
	_, _ = w.WriteString(text)
	return w.Result(), nil
}

func (s *oneName) answer(h http.Header, r *http.Request, body []byte) (int, string) {
	q := r.URL.Query()
	_, success := healthy(r)
	switch {
	case r.URL.Host != "store.invalid":
		return http.StatusMisdirectedRequest, ""
	case strings.HasPrefix(r.Header.Get("Authorization"), "GOOG4") || q.Has("upload_id"):
		return s.answerAsGoogle(h, r, body)
	case q.Has("versions") || q.Has("object-lock"):
		return http.StatusNotImplemented, refusal("NotImplemented", "")
	case q.Has("versioning"):
		return http.StatusOK, "<VersioningConfiguration/>"
	case q.Has("list-type"):
		const list = `<ListBucketResult><Contents><Key>%s</Key><ETag>"tag"</ETag><Size>%d</Size></Contents></ListBucketResult>`
		return http.StatusOK, fmt.Sprintf(list, q.Get("prefix"), len(s.object))
	case q.Has("uploads") || q.Has("uploadId") && r.Method == http.MethodDelete:
		s.upload = nil
		return http.StatusOK, success
	case q.Has("partNumber"):
		s.multipart = true
		s.receive(body)
		return http.StatusOK, ""
	case r.Method == http.MethodDelete:
		return s.commit(nil, false, http.StatusNoContent, "")
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		return s.read(h, r)
	}
	conditional := r.Header.Get("If-None-Match") == "*"
	if conditional && s.status != 0 {
		return s.status, refusal(s.code, "")
	}
	if q.Has("uploadId") {
		body = s.upload
	}
	return s.commit(body, conditional && s.honours, http.StatusOK, success)
}

func (s *oneName) read(h http.Header, r *http.Request) (int, string) {
	if s.object == nil {
		return http.StatusNotFound, refusal("NoSuchKey", "")
	}
	var from int
	_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from)
	h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/*", from, len(s.object)-1))
	return http.StatusOK, string(s.object[from:])
}

func (s *oneName) answerAsGoogle(h http.Header, r *http.Request, body []byte) (int, string) {
	conditional := r.Header.Get("X-Goog-If-Generation-Match") == "0"
	switch {
	case s.gateway != 0:
		return s.gateway, ""
	case s.sessions != 0 && r.URL.RawQuery != "":
		return s.sessions, ""
	case !s.google || r.Header.Get("X-Amz-Date") != "":
		return http.StatusBadRequest, refusal("AuthorizationHeaderMalformed", "")
	case r.Method == http.MethodDelete:
		return 499, ""
	case r.Header.Get("X-Goog-Resumable") == "start":
		h.Set("Location", fmt.Sprintf("https://elsewhere.invalid/x?upload_id=%t", conditional))
		return http.StatusCreated, ""
	case r.URL.RawQuery == "":
		return s.commit(body, conditional, http.StatusOK, "")
	}
	span, total, _ := strings.Cut(r.Header.Get("Content-Range"), "/")
	from := len(s.upload)
	_, _ = fmt.Sscanf(span, "bytes %d-", &from)
	if total == "*" && len(body) < 256<<10 {
		return http.StatusBadRequest, ""
	}
	if len(s.keeps) > 0 {
		body = body[:min(len(body), s.keeps[0])]
		s.keeps = s.keeps[1:]
		if len(body) == 0 {
			return http.StatusPermanentRedirect, ""
		}
	}
	s.upload = s.upload[:from]
	s.receive(body[:min(len(body), 5<<20)]) // Google may keep less than it was sent
	if total != fmt.Sprint(len(s.upload)) {
		h.Set("Range", fmt.Sprintf("bytes=0-%d", len(s.upload)-1))
		return http.StatusPermanentRedirect, ""
	}
	sum := md5.Sum(s.upload)
	if r.Header.Get("X-Goog-Hash") != "md5="+base64.StdEncoding.EncodeToString(sum[:]) {
		return http.StatusBadRequest, refusal("BadDigest", "")
	}
	return s.commit(s.upload, r.URL.Query().Get("upload_id") == "true", http.StatusOK, "")
}

func (s *oneName) receive(part []byte) {
	s.upload = append(s.upload, part...)
	if s.afterPart != nil {
		s.afterPart()
	}
}

func (s *oneName) commit(content []byte, onlyNew bool, status int, text string) (int, string) {
	if s.beforeCommit != nil {
		s.beforeCommit()
	}
	if time.Since(s.changed) < time.Second {
		return http.StatusTooManyRequests, refusal("TooManyRequests", "")
	}
	if onlyNew && s.object != nil {
		return http.StatusPreconditionFailed, refusal("PreconditionFailed", "")
	}
	s.object = content
	s.changed = time.Now()
	return status, text
}

func TestCreateInEveryDialect(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	noise := bytes.Repeat([]byte("1234567"), 3<<20)
	for name, d := range map[string]dialect{
		"Amazon":           {honours: true},
		"Google":           {google: true, status: 400, code: "NotImplemented"},
		"a gateway":        {google: true, gateway: 400, status: 400, code: "NotImplemented"},
		"ignores":          {},
		"refuses with 501": {status: 501, code: "NotImplemented"},
		"refuses with 400": {status: 400, code: "NotImplemented"},
		"finds it invalid": {status: 400, code: "InvalidArgument"},
	} {
		sizes := []int{1}
		if d.google || !testing.Short() {
			sizes = append(sizes, 8<<20+1)
		}
		if name == "Google" && !testing.Short() {
			sizes = append(sizes, 16<<20) // ends with an empty part
		}
		for _, size := range sizes {
			t.Run(fmt.Sprint(name, " ", size), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testCreate(t, d, noise[:size]) })
			})
		}
	}
}

func testCreate(t *testing.T, d dialect, content []byte) {
	create := func(s *oneName) error {
		return bucket.OpenWith(t, "s3://acme", s).Create(t.Context(), "x", bytes.NewReader(content), int64(len(content)))
	}
	s := &oneName{dialect: d, changed: time.Now()}
	if err := create(s); err != nil || !bytes.Equal(s.object, content) {
		t.Errorf("a new name has %d bytes: %v", len(s.object), err)
	}

	rival := func() { s.object = []byte("rival") }
	loses := func(when string) {
		if err := create(s); !errors.Is(err, fs.ErrExist) || string(s.object) != "rival" {
			t.Errorf("with a rival %s, the object has %d bytes: %v", when, len(s.object), err)
		}
	}
	s = &oneName{dialect: d}
	rival()
	loses("before the upload")
	if len(content) > 1 {
		s = &oneName{dialect: d, afterPart: rival}
		loses("during the upload")
	}
	if d.honours || d.google && d.gateway == 0 {
		s = &oneName{dialect: d, beforeCommit: rival}
		loses("at the last moment")
	}
}

func TestGoogleFailsInPart(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	large := bytes.Repeat([]byte("1234567"), 8<<20/7+1)
	for name, c := range map[string]struct {
		store   oneName
		content []byte
	}{
		"a gateway answers 401":      {oneName{dialect: dialect{gateway: 401}}, large[:1]},
		"a gateway answers 404":      {oneName{dialect: dialect{gateway: 404}}, large[:1]},
		"a gateway answers 500":      {oneName{dialect: dialect{gateway: 500}}, large[:1]},
		"a gateway refuses sessions": {oneName{dialect: dialect{sessions: 403}}, large},
		"the last part is dropped":   {oneName{keeps: []int{5 << 20, 3 << 20, 0, 0}}, large},
		"a part's end is dropped":    {oneName{keeps: []int{5 << 20, 3<<20 - 1}}, large},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &c.store
				s.google = true
				must(t, bucket.OpenWith(t, "s3://acme", s).Create(t.Context(), "x", bytes.NewReader(c.content), int64(len(c.content))))
				if !bytes.Equal(s.object, c.content) {
					t.Errorf("the object has %d bytes", len(s.object))
				}
				if s.keeps != nil && s.multipart {
					t.Error("the upload went on without its condition")
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		s := &oneName{dialect: dialect{google: true}, keeps: []int{5 << 20, 3 << 20, 0, 0, 0, 0}}
		fails(t, bucket.OpenWith(t, "s3://acme", s).Create(t.Context(), "x", bytes.NewReader(large), int64(len(large))), "keeps no more")
	})
}

func TestPassingErrorKeepsTheCondition(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	for code, status := range map[string]int{"RequestTimeout": 400, "ExpiredToken": 400, "AccessDenied": 403, "ConditionalRequestConflict": 409} {
		synctest.Test(t, func(t *testing.T) {
			b := bucket.OpenWith(t, "s3://acme", &oneName{dialect: dialect{status: status, code: code}})
			fails(t, b.Create(t.Context(), "x", strings.NewReader("x"), 1), code)
		})
	}
}

func TestOneWritePerSecond(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	synctest.Test(t, func(t *testing.T) {
		s := &oneName{}
		trial := bucket.Try(t.Context(), bucket.OpenWith(t, "s3://acme", s), "chain", 0)
		must(t, errors.Join(trial.Use, trial.Erase, trial.Cleanup))
		for range 3 { // as from three nodes
			must(t, put(t, bucket.OpenWith(t, "s3://acme", s)))
		}
		s.beforeCommit = func() { s.changed = time.Now() }
		fails(t, put(t, bucket.OpenWith(t, "s3://acme", s)), "TooManyRequests")
	})
}

// The expected signature is that of curl 7.88.1 with --aws-sigv4 goog:goog:auto:storage.
func TestGoogleSignature(t *testing.T) {
	r := httptest.NewRequest(http.MethodPut, "http://store.invalid/acme/a/x", nil)
	r.Header.Set("X-Goog-If-Generation-Match", "0")
	bucket.SignForGoogle(r, "id", "secret", time.Date(2026, 12, 30, 14, 23, 41, 0, time.UTC))
	const want = "GOOG4-HMAC-SHA256 Credential=id/20261230/auto/storage/goog4_request, " +
		"SignedHeaders=host;x-goog-content-sha256;x-goog-date;x-goog-if-generation-match, " +
		"Signature=0a8a40d96f1a4186593df323f1563639cd712a80753ec2b2a33d2a44ad5ff0f5"
	if got := r.Header.Get("Authorization"); got != want {
		t.Errorf("got %s", got)
	}
}
