package bucket

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/exonode/exonode/internal/timing/backoff"
)

// Google's store doesn't honour If-None-Match on a write, and a multipart upload can have no condition at all. Its own
// condition works on a simple or a resumable upload, but not beside Amazon's headers. So these requests bypass the
// library, and have Google's form of the signature.

// chunkUnit divides the size of every request of a resumable upload but the last.
const chunkUnit = 256 << 10

func (s *S3) isGoogle() bool {
	return strings.HasSuffix(s.endpoint.Hostname(), ".googleapis.com") || s.router.google.Load()
}

// createOnGoogle writes an object, on the condition that it doesn't exist.
func (s *S3) createOnGoogle(ctx context.Context, key string, first []byte, rest *parts) error {
	request := googleRequest{method: http.MethodPut, key: key, header: http.Header{}}
	request.header.Set("X-Goog-If-Generation-Match", "0")
	request.header.Set("Content-Type", "application/octet-stream")
	if rest.ended {
		request.header.Set("Content-Md5", checksum(first))
		request.body = first
	} else {
		request.method = http.MethodPost
		request.header.Set("X-Goog-Resumable", "start")
	}
	answer, err := s.askGoogle(ctx, request)
	if err != nil || rest.ended {
		return err
	}
	// Only the query is taken, so that the upload stays at the endpoint.
	session, err := url.Parse(answer.Header.Get("Location"))
	if err != nil || session.RawQuery == "" {
		return errors.New("the server has begun no resumable upload")
	}
	err = s.fillSession(ctx, key, session.RawQuery, first, rest)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		_, _ = s.askGoogleOnce(ctx, googleRequest{method: http.MethodDelete, key: key, session: session.RawQuery}) // or it expires
	}
	return err
}

// fillSession sends the content of a resumable upload. The object appears with the request that states its size.
func (s *S3) fillSession(ctx context.Context, key, session string, part []byte, rest *parts) (err error) {
	request := googleRequest{method: http.MethodPut, key: key, session: session, header: http.Header{}}
	sum := md5.New()
	var offset int64
	for {
		request.body = part
		sum.Write(part)
		if rest.ended {
			request.header.Set("X-Goog-Hash", "md5="+base64.StdEncoding.EncodeToString(sum.Sum(nil)))
			return s.sendPart(ctx, request, offset, true)
		}
		if err := s.sendPart(ctx, request, offset, false); err != nil {
			return err
		}
		offset += int64(len(part))
		if part, err = rest.next(); err != nil {
			return err
		}
	}
}

// sendPart sends a request's body until the store has all of it. Google may keep only some of a request, or nothing.
// It ignores bytes that it already has.
func (s *S3) sendPart(ctx context.Context, request googleRequest, offset int64, last bool) error {
	end := offset + int64(len(request.body))
	for fruitless := 0; fruitless < attempts; {
		request.header.Set("Content-Range", contentRange(offset, end, last))
		answer, err := s.askGoogle(ctx, request)
		if err != nil {
			return err
		}
		complete := answer.StatusCode != http.StatusPermanentRedirect
		stored := storedBytes(answer)
		arrived := stored == end
		if last {
			arrived = complete
		}
		if arrived {
			return nil
		}
		if complete || stored > end {
			return fmt.Errorf("the server has lost track of an upload after %d bytes: try again", offset)
		}
		kept := max(stored-offset, 0) / chunkUnit * chunkUnit
		if kept == 0 {
			fruitless++
		}
		offset += kept
		request.body = request.body[kept:]
	}
	return fmt.Errorf("the server keeps no more than %d bytes of an upload: try again", offset)
}

func contentRange(offset, end int64, last bool) string {
	switch {
	case !last:
		return fmt.Sprintf("bytes %d-%d/*", offset, end-1)
	case offset == end:
		return fmt.Sprintf("bytes */%d", end)
	}
	return fmt.Sprintf("bytes %d-%d/%d", offset, end-1, end)
}

func storedBytes(answer *http.Response) int64 {
	var last int64
	if _, err := fmt.Sscanf(answer.Header.Get("Range"), "bytes=0-%d", &last); err != nil {
		return 0
	}
	return last + 1
}

type googleRequest struct {
	method, key string
	session     string // the query of a resumable upload, which takes the place of a signature
	header      http.Header
	body        []byte
}

// askGoogle repeats a request as often as the library would. The answer's body is closed.
func (s *S3) askGoogle(ctx context.Context, r googleRequest) (answer *http.Response, _ error) {
	err := s.change(ctx, func() (err error) {
		delays := backoff.Delays{First: minio.DefaultRetryUnit, Max: minio.DefaultRetryCap}
		for attempt := 1; ; attempt++ {
			answer, err = s.askGoogleOnce(ctx, r)
			temporary := broken(err) || busy(minio.ToErrorResponse(err))
			if !temporary || attempt == attempts {
				return err
			}
			if err := delays.Wait(ctx); err != nil {
				return err
			}
		}
	})
	return answer, err
}

func (s *S3) askGoogleOnce(ctx context.Context, r googleRequest) (*http.Response, error) {
	address := s.endpoint.Host + "/" + s.bucket
	if s.subdomain {
		address = s.bucket + "." + s.endpoint.Host
	}
	address = s.endpoint.Scheme + "://" + address + "/" + s3utils.EncodePath(r.key)
	request, err := http.NewRequestWithContext(ctx, r.method, address, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	request.URL.RawQuery = r.session
	maps.Copy(request.Header, r.header)
	if r.session == "" {
		keys, err := s.core.GetCreds()
		if err != nil {
			return nil, err
		}
		signForGoogle(request, keys.AccessKeyID, keys.SecretAccessKey, time.Now())
	}
	answer, err := s.router.RoundTrip(request)
	if err != nil {
		return nil, &url.Error{Op: r.method, URL: address, Err: err} // without the session, which is a secret
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<16)) // the status decides
	incomplete := r.session != "" && answer.StatusCode == http.StatusPermanentRedirect
	if answer.StatusCode/100 == 2 || incomplete {
		return answer, nil
	}
	refusal := minio.ErrorResponse{Code: http.StatusText(answer.StatusCode)}
	_ = xml.Unmarshal(body, &refusal)
	refusal.StatusCode = answer.StatusCode
	return nil, refusal
}

// signForGoogle signs a request that has no query: https://cloud.google.com/storage/docs/authentication/signatures.
func signForGoogle(r *http.Request, id, secret string, now time.Time) {
	const algorithm, payload = "GOOG4-HMAC-SHA256", "UNSIGNED-PAYLOAD"
	stamp := now.UTC().Format("20060102T150405Z")
	r.Header.Set("X-Goog-Date", stamp)
	r.Header.Set("X-Goog-Content-Sha256", payload)
	values := map[string]string{"host": r.URL.Host}
	for name := range r.Header {
		values[strings.ToLower(name)] = r.Header.Get(name)
	}
	names := slices.Sorted(maps.Keys(values))
	signed := strings.Join(names, ";")

	canonical := sha256.New()
	fmt.Fprintf(canonical, "%s\n%s\n\n", r.Method, r.URL.EscapedPath())
	for _, name := range names {
		fmt.Fprintf(canonical, "%s:%s\n", name, values[name])
	}
	fmt.Fprintf(canonical, "\n%s\n%s", signed, payload)

	scope := stamp[:8] + "/auto/storage/goog4_request"
	key := []byte("GOOG4" + secret)
	for word := range strings.SplitSeq(scope, "/") {
		key = mac(key, word)
	}
	signature := mac(key, fmt.Sprintf("%s\n%s\n%s\n%x", algorithm, stamp, scope, canonical.Sum(nil)))
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x", algorithm, id, scope, signed, signature))
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
