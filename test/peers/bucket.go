package main

import (
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// bucket is the bucket "archive" on a MinIO server, behind a proxy that counts the requests for segments, and the
// bytes in their answers. A node's regular checks only list the bucket and read checkpoints, so they don't count.
type bucket struct {
	processes
	proxy           *httptest.Server
	requests, bytes atomic.Int64
	// delay is the time.Duration for which the proxy holds each request.
	delay atomic.Int64
}

// start starts the server, and returns the environment for its clients. Close must follow, even after an error.
func (b *bucket) start(ctx context.Context, binary, dir string) (env []string, _ error) {
	addrs, err := b.addrs(1)
	if err != nil {
		return nil, err
	}
	password := rand.Text()
	b.env = []string{
		"HOME=" + dir, "MINIO_ROOT_USER=bench", "MINIO_ROOT_PASSWORD=" + password,
		"MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_CI_CD=on", // the last one saves memory
	}
	if err := b.run(dir, binary, "server", "--quiet", "--address", addrs[0], filepath.Join(dir, "data")); err != nil {
		return nil, err
	}
	if err := b.await(ctx, func(ctx context.Context) error { return get(ctx, "http://"+addrs[0]+"/minio/health/cluster", nil) }); err != nil {
		return nil, err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addrs[0]})
	proxy.Transport = &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 256}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy.ModifyResponse = func(res *http.Response) error {
		if strings.Contains(res.Request.URL.Path, "/segments/") {
			b.requests.Add(1)
			res.Body = countedBody{res.Body, &b.bytes}
		}
		return nil
	}
	b.proxy = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(time.Duration(b.delay.Load()))
		proxy.ServeHTTP(w, r)
	}))
	env = []string{
		"AWS_ACCESS_KEY_ID=bench", "AWS_SECRET_ACCESS_KEY=" + password, "AWS_REGION=us-east-1", "AWS_ENDPOINT_URL=" + b.proxy.URL,
		"AWS_EC2_METADATA_DISABLED=true",
	}
	err = os.MkdirAll(filepath.Join(dir, "data", "archive"), 0o700) // to MinIO, a folder is a bucket
	return env, err
}

// Close stops the proxy and the server.
func (b *bucket) Close() error {
	if b.proxy != nil {
		b.proxy.Close()
	}
	return b.processes.Close()
}

type countedBody struct {
	io.ReadCloser
	bytes *atomic.Int64
}

func (c countedBody) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}
