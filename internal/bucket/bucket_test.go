package bucket_test

// The conformance test, and those that need a real server, are in test/s3.

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fails checks that an error has some words and no secret, and isn't taken for a missing object.
func fails(t *testing.T, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "hunter2") || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want an error with %q", err, words)
	}
}

func open(t *testing.T, location string) bucket.Bucket {
	t.Helper()
	b, err := bucket.Open(location)
	must(t, err)
	return b
}

func put(t *testing.T, b bucket.Bucket) error {
	return b.Put(t.Context(), "a/x", strings.NewReader("x"), 1, time.Time{})
}

// serve starts a server, and makes it the endpoint.
func serve(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	s3.Isolate(t, server.URL)
	return server.URL
}

func file(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestLocations(t *testing.T) {
	var path atomic.Value
	url := serve(t, func(_ http.ResponseWriter, r *http.Request) { path.Store(r.URL.Path) })
	for location, words := range map[string]string{
		"":                            "is empty",
		"gs://key:hunter2@acme":       "gs:// is not supported",
		"s3://":                       "name of a bucket",
		"s3://host:9000/acme":         "name of a bucket",
		"s3://key:hunter2@acme/x":     "can't contain credentials",
		"s3://key:hunter2/more@acme":  "can't contain credentials",
		"s3://acme/a//b":              "no part of the path",
		"s3://acme/../b":              "no part of the path",
		"s3://acme?secret=hunter2":    "the only options",
		"s3://acme?region=":           "the only options",
		"s3://acme?endpoint=host:900": "must be https://",
		"s3://acme?endpoint=http://key:hunter2@127.0.0.1": "without credentials",
	} {
		_, err := bucket.Open(location)
		fails(t, err, words)
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", "invalid") // the option comes first
	for location, want := range map[string]string{"s3://acme": "/acme/a/x", "S3://acme/": "/acme/a/x", "s3://acme/b%20c/d/": "/acme/b%20c/d/a/x"} {
		must(t, put(t, open(t, location+"?endpoint="+url)))
		if path.Load() != want {
			t.Errorf("%s: wrote %s, want %s", location, path.Load(), want)
		}
	}
}

// TestCredentials removes one source after the other. All services are on the test's own server.
func TestCredentials(t *testing.T) {
	var signedBy atomic.Value
	const expiry = "2200-01-01T00:00:00Z"
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/container":
			fmt.Fprintf(w, `{"AccessKeyId":"container","SecretAccessKey":"hunter2","Expiration":%q}`, expiry)
		case r.Method == http.MethodPost && r.FormValue("WebIdentityToken") == "token":
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
				<Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>hunter2</SecretAccessKey><Expiration>%s</Expiration></Credentials>
				</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expiry)
		case r.URL.Path == "/acme/a/x":
			key, _, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256 Credential="), "/")
			signedBy.Store(key)
		default:
			t.Errorf("unexpected request for %s", r.URL)
		}
	})
	signs := func(b bucket.Bucket, want string) {
		t.Helper()
		must(t, put(t, b))
		if signedBy.Load() != want {
			t.Errorf("signed by %q, want %q", signedBy.Load(), want)
		}
	}
	profile := func(name, key string) string {
		return fmt.Sprintf("[%s]\naws_access_key_id = %s\naws_secret_access_key = hunter2\n", name, key)
	}
	shared := file(t, profile("default", "default")+profile("other", "other"))
	for name, value := range map[string]string{
		"MINIO_ACCESS_KEY": "minio", "MINIO_SECRET_KEY": "hunter2", "AWS_WEB_IDENTITY_TOKEN_FILE": file(t, "token"), "AWS_PROFILE": "other",
		"AWS_SHARED_CREDENTIALS_FILE": shared, "AWS_CONTAINER_CREDENTIALS_FULL_URI": url + "/container", "AWS_EC2_METADATA_SERVICE_ENDPOINT": url,
	} {
		t.Setenv(name, value)
	}
	signs(open(t, "s3://acme"), s3.AccessKey)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	fails(t, put(t, open(t, "s3://acme")), "set both")
	for _, step := range [][2]string{{"AWS_SECRET_ACCESS_KEY", "minio"}, {"MINIO_ACCESS_KEY", "web"}, {"AWS_WEB_IDENTITY_TOKEN_FILE", "other"}, {"AWS_PROFILE", "default"}} {
		t.Setenv(step[0], "")
		signs(open(t, "s3://acme"), step[1])
	}

	b := open(t, "s3://acme")
	signs(b, "default")
	must(t, os.Rename(file(t, profile("default", "replaced")), shared))
	signs(b, "replaced")
	must(t, os.Rename(file(t, "[default]\nhunter2\n"), shared))
	fails(t, put(t, b), "syntax error")
	must(t, os.Remove(shared))
	t.Setenv("AWS_PROFILE", "other")
	fails(t, put(t, b), `profile "other"`)
	t.Setenv("AWS_PROFILE", "")
	signs(b, "container")

	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "")
	fails(t, put(t, open(t, "s3://acme")), "no credentials")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", shared)
	fails(t, put(t, open(t, "s3://acme")), "AWS_WEB_IDENTITY_TOKEN_FILE")
}

func TestAuthority(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	s3.Isolate(t, server.URL)
	fails(t, put(t, open(t, "s3://acme")), "set AWS_CA_BUNDLE")
	t.Setenv("AWS_CA_BUNDLE", file(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))))
	must(t, put(t, open(t, "s3://acme")))
	t.Setenv("AWS_CA_BUNDLE", file(t, "text"))
	_, err := bucket.Open("s3://acme")
	fails(t, err, "no certificate")
}

func TestHangingServer(t *testing.T) {
	bucket.SetStall(t, 50*time.Millisecond)
	serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Length", "10")
			w.(http.Flusher).Flush()
		}
		s3.Hang(w, r, nil)
	})
	b := open(t, "s3://acme")
	fails(t, put(t, b), "check the")
	r, err := b.Get(t.Context(), "x", 0, -1)
	if err == nil { // on a busy machine, even the headers can be late
		_, err = io.ReadAll(r)
		r.Close()
	}
	fails(t, err, "check the")
}

func TestVanishedDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "share")
	all := func(b bucket.Bucket, words string) {
		t.Helper()
		_, get := b.Get(t.Context(), "a/x", 0, -1)
		_, stat := b.Stat(t.Context(), "a/x")
		_, old := b.OldVersions(t.Context(), "a/x")
		var list error
		for _, list = range b.List(t.Context(), "", "") {
		}
		for _, err := range []error{get, stat, old, list, put(t, b), b.DropOldVersions(t.Context(), "a/x")} {
			fails(t, err, words)
		}
	}
	writer, reader := open(t, dir), open(t, dir)
	all(writer, "doesn't exist")
	must(t, os.Mkdir(dir, 0o700))
	must(t, put(t, writer))
	_, err := reader.Stat(t.Context(), "a/x")
	must(t, err)

	must(t, os.Rename(dir, dir+".unmounted"))
	must(t, os.Mkdir(dir, 0o700))
	all(writer, "is mounted")
	all(reader, "is mounted")
	must(t, os.Remove(dir))
	must(t, os.Rename(dir+".unmounted", dir))
	must(t, put(t, writer))
}

// FuzzLocation checks that the location of an object leads back to that object. It sends no request.
func FuzzLocation(f *testing.F) {
	s3.Isolate(f, "http://127.0.0.1:1")
	for _, seed := range []string{"acme", "acme/", "acme/a b/%2F/x?region=auto", "acme//", "a@b", "acme/x?"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, rest string) {
		folder, err := bucket.OpenS3("s3://" + rest)
		if err != nil {
			return
		}
		again, name, err := bucket.OpenObject(folder.Locate("x"))
		if err != nil || name != "x" || again.Locate("x") != folder.Locate("x") {
			t.Errorf("%s leads to %v, %q, %v", folder.Locate("x"), again, name, err)
		}
	})
}
