// Package s3 runs a real S3 server on loopback for a test. It has versions, Object Lock and policies. The tests that use
// it are skipped unless EXONODE_S3_TOOLS names the directory with the server's program, as `.ci/nightly s3` does. The server
// is MinIO, or SeaweedFS if EXONODE_S3_SERVER is seaweedfs.
package s3

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// The server's administrator.
const (
	AccessKey = "exonode-test"
	SecretKey = "exonode-test-secret"
)

const region = "us-east-1"

// Server is a running server behind a proxy, which can inject faults.
type Server struct {
	// URL is the proxy's.
	URL string
	// Client bypasses the proxy. Use it to change or delete objects behind the product's back.
	Client *minio.Client

	t       testing.TB
	direct  string
	filer   string // the address of SeaweedFS's file service
	buckets atomic.Int64
	fault   atomic.Pointer[Fault]
	full    sync.Map // the names of the buckets for which the proxy refuses uploads
}

// Tool returns the path of a program in EXONODE_S3_TOOLS, or skips the test if that isn't set.
func Tool(t testing.TB, name string) string {
	dir := os.Getenv("EXONODE_S3_TOOLS")
	if dir == "" {
		t.Skip("run .ci/nightly s3")
	}
	return filepath.Join(dir, name)
}

// Isolate replaces the environment's settings for S3 with static credentials and an endpoint. So neither the
// test nor its child processes contact AWS or a metadata service. The test can't be parallel.
func Isolate(t testing.TB, endpoint string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "MINIO_") {
			t.Setenv(name, "")
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": AccessKey, "AWS_SECRET_ACCESS_KEY": SecretKey, "AWS_REGION": region, "AWS_ENDPOINT_URL": endpoint,
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_SHARED_CREDENTIALS_FILE": none, "AWS_CONFIG_FILE": none,
	} {
		t.Setenv(name, value)
	}
}

// Start starts a server, which stops when the test ends, and calls Isolate.
func Start(t testing.TB) *Server {
	t.Helper()
	Tool(t, "")
	s := &Server{t: t}
	dir := t.TempDir()
	var cmd *exec.Cmd
	switch name := os.Getenv("EXONODE_S3_SERVER"); name {
	case "", "minio":
		cmd = s.minio(dir)
	case "seaweedfs":
		cmd = s.seaweed(dir)
	default:
		t.Fatalf("EXONODE_S3_SERVER is %q: want minio or seaweedfs", name)
	}
	var err error
	s.Client, err = minio.New(s.direct, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: region})
	s.must(err)

	var output bytes.Buffer
	cmd.Stdout = &output
	cmd.Stderr = &output
	s.must(cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait(); close(ended) }()
	stop := func() { _ = cmd.Process.Kill(); <-ended }
	t.Cleanup(stop)
	for tick, patience := time.Tick(50*time.Millisecond), time.After(2*time.Minute); !s.ready(); {
		select {
		case <-tick:
		case err := <-ended:
			t.Fatalf("the server ended: %v\n%s", err, &output)
		case <-patience:
			stop()
			t.Fatalf("the server didn't become ready:\n%s", &output)
		}
	}

	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.direct})
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.Transport = &http.Transport{DisableCompression: true}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		bucket, _, _ := strings.Cut(r.URL.Path[1:], "/")
		if full, _ := s.full.Load(bucket); full == true && r.Method == http.MethodPut {
			Refuse(http.StatusInsufficientStorage, "InsufficientStorage")(w, r, proxy)
		} else if fault := s.fault.Load(); fault != nil && *fault != nil {
			(*fault)(w, r, proxy)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(func() { front.CloseClientConnections(); front.Close() })
	s.URL = front.URL
	Isolate(t, s.URL)
	return s
}

// ports returns free ports of loopback, and makes the first one the server's.
func (s *Server) ports(n int) (ports []string) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		s.must(err)
		defer l.Close()
		ports = append(ports, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	s.direct = "127.0.0.1:" + ports[0]
	return ports
}

func (s *Server) minio(dir string) *exec.Cmd {
	s.ports(1)
	cmd := exec.Command(Tool(s.t, "minio"), "server", "--quiet", "--address", s.direct, filepath.Join(dir, "data"))
	cmd.Env = []string{
		"HOME=" + dir, "MINIO_ROOT_USER=" + AccessKey, "MINIO_ROOT_PASSWORD=" + SecretKey, "MINIO_SITE_REGION=" + region,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_CI_CD=on", // the last one saves memory
	}
	return cmd
}

func (s *Server) ready() bool {
	if Seaweed() {
		return s.seaweedReady()
	}
	r, err := http.Get("http://" + s.direct + "/minio/health/cluster")
	return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Kind is a kind of bucket.
type Kind string

// The kinds of buckets. A locked one has versions and Object Lock, but no default retention.
const (
	Plain     Kind = "plain"
	Versioned Kind = "versioned"
	Locked    Kind = "locked"
)

// NewBucket creates a bucket, and returns its name. Its location is "s3://" + name.
func (s *Server) NewBucket(kind Kind) string {
	s.t.Helper()
	name := fmt.Sprintf("%s-%d", kind, s.buckets.Add(1))
	s.must(s.Client.MakeBucket(context.Background(), name, minio.MakeBucketOptions{ObjectLocking: kind == Locked}))
	if kind == Versioned {
		s.must(s.Client.EnableVersioning(context.Background(), name))
	}
	return name
}

// Version is a version of an object.
type Version struct {
	Key, ID string
	Current bool
	Data    []byte
}

// Versions returns all versions of all objects in a bucket, except delete markers. They are sorted by key,
// and then newest first.
func (s *Server) Versions(bucket string) (all []Version) {
	s.t.Helper()
	ctx := context.Background()
	for info := range s.Client.ListObjectsIter(ctx, bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
		s.must(info.Err)
		if info.IsDeleteMarker {
			continue
		}
		body, _, _, err := minio.Core{Client: s.Client}.GetObject(ctx, bucket, info.Key, minio.GetObjectOptions{VersionID: info.VersionID})
		if minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
			continue // it was deleted meanwhile
		}
		s.must(err)
		data, err := io.ReadAll(body)
		s.must(err)
		s.must(body.Close())
		all = append(all, Version{info.Key, info.VersionID, info.IsLatest, data})
	}
	return all
}

// Write creates or replaces an object.
func (s *Server) Write(bucket, key string, data []byte) {
	s.t.Helper()
	_, err := s.Client.PutObject(context.Background(), bucket, key, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{})
	s.must(err)
}

// Remove deletes an object. A bucket with versions keeps them behind a delete marker.
func (s *Server) Remove(bucket, key string) {
	s.t.Helper()
	s.must(s.Client.RemoveObject(context.Background(), bucket, key, minio.RemoveObjectOptions{}))
}

// SetFull gives a bucket a quota of one byte, or removes the quota. SeaweedFS checks its quotas only from time to time, so
// the proxy stands in for it.
func (s *Server) SetFull(bucket string, full bool) {
	s.t.Helper()
	if Seaweed() {
		s.full.Store(bucket, full)
		return
	}
	quota := map[bool]string{true: `{"quota":1,"size":1,"quotatype":"hard"}`, false: `{}`}[full]
	r, err := http.NewRequest(http.MethodPut, "http://"+s.direct+"/minio/admin/v3/set-bucket-quota?bucket="+bucket, strings.NewReader(quota))
	s.must(err)
	r.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(quota))))
	answer, err := http.DefaultClient.Do(signer.SignV4(*r, AccessKey, SecretKey, "", ""))
	s.must(err)
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		s.t.Fatalf("set the quota: %s", text)
	}
}

// Restrict puts credentials into the environment that allow only what an IAM policy does, until t ends.
func (s *Server) Restrict(t testing.TB, policy string) {
	t.Helper()
	if Seaweed() {
		s.seaweedRestrict(t, policy)
		return
	}
	role, err := credentials.NewSTSAssumeRole("http://"+s.direct, credentials.STSAssumeRoleOptions{
		AccessKey: AccessKey, SecretKey: SecretKey, Policy: policy, Location: region,
	})
	var v credentials.Value
	if err == nil {
		v, err = role.GetWithContext(nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", v.AccessKeyID)
	t.Setenv("AWS_SECRET_ACCESS_KEY", v.SecretAccessKey)
	t.Setenv("AWS_SESSION_TOKEN", v.SessionToken)
}

// Fault handles a request in place of the server, to which it may pass the request.
type Fault func(w http.ResponseWriter, r *http.Request, server http.Handler)

// Inject applies a fault to all further requests. nil ends it.
func (s *Server) Inject(f Fault) { s.fault.Store(&f) }

// Down closes each connection without an answer.
func Down(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }

// Refuse answers with an error.
func Refuse(status int, code string) Fault {
	return func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>The test says so.</Message></Error>", code)
	}
}

// Hang never answers.
func Hang(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
	_, _ = io.Copy(io.Discard, r.Body) // until then, net/http doesn't notice that the client has left
	<-r.Context().Done()
}

// LoseAnswers carries out each write, but closes the connection without an answer.
func LoseAnswers(w http.ResponseWriter, r *http.Request, server http.Handler) {
	if r.Method == http.MethodGet || r.Method == http.MethodHead {
		server.ServeHTTP(w, r)
		return
	}
	server.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}
