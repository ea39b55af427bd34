package bucket_test

// These tests give answers that no server at hand would. None of them uses the network.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

// store returns the status and the body of each answer. Status 0 breaks the connection.
type store func(r *http.Request) (status int, body string)

func (s store) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := s(r)
	if status == 0 {
		return nil, syscall.ECONNRESET
	}
	w := httptest.NewRecorder()
	w.Header().Set("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT")
	w.Header().Set("ETag", `"tag"`)
	w.WriteHeader(status)
	if r.Method == http.MethodHead { // then the body is a version's ID
		answer := w.Result()
		if status == http.StatusOK && body != "" {
			answer.Header.Set("X-Amz-Version-Id", body)
		}
		return answer, nil
	}
	_, _ = w.WriteString(body)
	return w.Result(), nil
}

func refusal(code, message string) string {
	return "<Error><Code>" + code + "</Code><Message>" + message + "</Message></Error>"
}

// healthy answers the requests of a backup. It has the objects a and b, each on a page of its own.
func healthy(r *http.Request) (kind, body string) {
	switch q := r.URL.Query(); {
	case q.Has("location"):
		return "region", "<LocationConstraint/>"
	case q.Has("uploads"):
		return "begin", "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
	case q.Has("partNumber"):
		return "part " + q.Get("partNumber"), ""
	case q.Has("uploadId"):
		return "complete", "<CompleteMultipartUploadResult><Bucket>acme</Bucket></CompleteMultipartUploadResult>"
	case q.Has("continuation-token") || q.Get("start-after") == "a":
		return "page 2", "<ListBucketResult><Contents><Key>b</Key></Contents></ListBucketResult>"
	case q.Has("list-type"):
		return "page 1", "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>" +
			"<Contents><Key>a</Key></Contents></ListBucketResult>"
	case r.Method == http.MethodPut:
		return "put", ""
	}
	return "read", "content"
}

// backUp makes every kind of request that backups and restores make.
func backUp(ctx context.Context, b *bucket.S3, large []byte) error {
	var names []string
	for o, err := range b.List(ctx, "", "") {
		if err != nil {
			return err
		}
		names = append(names, o.Name)
	}
	if !slices.Equal(names, []string{"a", "b"}) {
		return fmt.Errorf("listed %q", names)
	}
	o, err := b.Stat(ctx, "a")
	if err == nil {
		_, err = io.ReadAll(b.NewReader(ctx, o))
	}
	return errors.Join(err, b.Put(ctx, "c", strings.NewReader("x"), 1, time.Time{}), b.Create(ctx, "d", bytes.NewReader(large), int64(len(large))))
}

func TestPatience(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	t.Setenv("AWS_REGION", "")
	large := make([]byte, 8<<20+1)
	for _, c := range []struct {
		status int
		code   string
		only   string // the kind of request that fails; otherwise each does, for a minute
	}{{503, "SlowDown", ""}, {429, "TooManyRequests", "put"}, {500, "InternalError", "put"}, {502, "", "put"}, {0, "", "put"}, {200, "InternalError", "complete"}} {
		synctest.Test(t, func(t *testing.T) {
			began, requests, notes := map[string]time.Time{}, 0, 0
			b := bucket.OpenWith(t, "s3://acme", store(func(r *http.Request) (int, string) {
				if r.Method == http.MethodHead && r.URL.Path == "/acme/d" { // the object that backUp creates
					return http.StatusNotFound, ""
				}
				kind, body := healthy(r)
				if kind == "read" && r.Header.Get("If-Match") != "" {
					kind = "download"
				}
				if c.only != "" && kind != c.only {
					return http.StatusOK, body
				}
				requests++
				if began[kind].IsZero() {
					began[kind] = time.Now()
				}
				if time.Since(began[kind]) <= time.Minute {
					return c.status, refusal(c.code, "")
				}
				return http.StatusOK, body
			}))
			ctx := bucket.WithPatience(t.Context(), func(cause error) { notes++; fails(t, cause, c.code) })
			if err := backUp(ctx, b, large); err != nil || notes == 0 || notes > len(began) || requests > 100*len(began) || c.only == "" && len(began) != 10 {
				t.Errorf("%+v: %v, after %d notes and %d requests of %d kinds", c, err, notes, requests, len(began))
			}
		})
	}
}

func TestPatienceEnds(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	for name, c := range map[string]struct {
		status          int
		code            string
		patient         bool
		deadline, lasts time.Duration
	}{
		"a node":           {503, "SlowDown", false, time.Hour, 5 * time.Second},
		"a broken store":   {500, "InternalError", false, time.Hour, 0},
		"too long":         {503, "SlowDown", true, time.Hour, bucket.Patience},
		"an interruption":  {503, "SlowDown", true, 10 * time.Second, 10 * time.Second},
		"a refusal":        {403, "AccessDenied", true, time.Hour, 0},
		"a full bucket":    {507, "XMinioStorageFull", true, time.Hour, 0},
		"a wrong endpoint": {0, "", true, time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := bucket.OpenWith(t, "s3://acme", store(func(*http.Request) (int, string) { return c.status, refusal(c.code, "") }))
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			if c.patient {
				ctx = bucket.WithPatience(ctx, func(error) {})
			}
			began := time.Now()
			_, err := b.Stat(ctx, "x")
			if took := time.Since(began); err == nil || took < c.lasts || took > c.lasts*11/10+time.Second/2 {
				t.Errorf("%s: %v after %v", name, err, took)
			}
		})
	}
}

func TestErrorsHaveTheStoresReason(t *testing.T) { synctest.Test(t, testErrorsHaveTheStoresReason) }

func testErrorsHaveTheStoresReason(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	token := strings.Repeat("hunter2", 200)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2/secret")
	t.Setenv("AWS_SESSION_TOKEN", token)
	for code, status := range map[string]int{
		"NoSuchKey": 404, "NoSuchBucket": 404, "InvalidAccessKeyId": 403, "ExpiredToken": 400, "RequestTimeTooSkewed": 403,
		"AuthorizationHeaderMalformed": 400, "PermanentRedirect": 301, "QuotaExceeded": 403, "InvalidObjectState": 403, "AccessDenied": 403,
		"PreconditionFailed": 412, "SlowDown": 503, "NotImplemented": 501, "KMS.DisabledException": 400, "ObjectLockConfigurationNotFoundError": 404,
	} {
		b := bucket.OpenWith(t, "s3://acme", store(func(r *http.Request) (int, string) {
			if r.URL.Query().Get("prefix") == "old" {
				return http.StatusOK, listing(version("old", "2", true), version("old", "1", false))
			}
			return status, refusal(code, "The key is disabled.\n\u009b\u202e key=hunter2/secret "+r.Header.Get("Authorization")+" "+token[:100]+strings.Repeat(" more", 1000))
		}))
		ctx := t.Context()
		_, get := b.Get(ctx, "x", 0, -1)
		_, stat := b.Stat(ctx, "x")
		_, old := b.OldVersions(ctx, "x")
		_, rules := b.Lifecycle(ctx, "x")
		all := []error{get, stat, old, rules, put(t, b), b.Put(ctx, "x", strings.NewReader(""), 0, time.Now().Add(time.Hour))}
		if code != "NoSuchKey" {
			all = append(all, b.DropOldVersions(ctx, "old"))
		}
		for _, err := range b.List(ctx, "", "") {
			all = append(all, err)
		}
		for i, err := range all {
			text := fmt.Sprint(err)
			if !strings.Contains(text, fmt.Sprintf(`%q (status %d): "The key is disabled.`, code, status)) || len(text) > 1100 ||
				strings.ContainsAny(text, "\n\u009b\u202e") || strings.Contains(text, "hunter2") || strings.Contains(text, "Signature=") || strings.Contains(text, s3.AccessKey) {
				t.Errorf("%s, call %d: %s", code, i, text)
			}
		}
	}
}

func TestEndpointIsUsedAsGiven(t *testing.T) {
	s3.Isolate(t, "")
	t.Setenv("AWS_REGION", "eu-west-1")
	reaches := func(location, want string) {
		t.Helper()
		var got string
		must(t, put(t, bucket.OpenWith(t, location, store(func(r *http.Request) (int, string) { got = r.URL.String(); return http.StatusOK, "" }))))
		if got != want {
			t.Errorf("%s: wrote %s, want %s", location, got, want)
		}
	}
	regional := []string{
		"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com", "s3-fips.us-east-1.amazonaws.com",
		"s3-fips.dualstack.us-east-1.amazonaws.com", "bucket.vpce-1a2b-3c4d.s3.eu-west-1.vpce.amazonaws.com", "storage.googleapis.com",
	}
	for _, host := range regional {
		reaches("s3://acme.audit?endpoint=https://"+host, "https://"+host+"/acme.audit/a/x")
	}
	for _, host := range append(regional, "s3.amazonaws.com", "s3-eu-west-1.amazonaws.com", "s3-external-1.amazonaws.com", "s3.xx-new-1.amazonaws.com",
		"s3-accelerate.amazonaws.com", "s3.cn-north-1.amazonaws.com.cn", "s3.eu-west-1.amazonaws.com:8443") {
		reaches("s3://acme?endpoint=https://"+host, "https://acme."+host+"/a/x")
	}
	reaches("s3://acme", "https://acme.s3.dualstack.eu-west-1.amazonaws.com/a/x")
	t.Setenv("AWS_ENDPOINT_URL", "https://"+regional[0])
	reaches("s3://acme", "https://acme."+regional[0]+"/a/x")
}

func version(key, id string, latest bool) string {
	return fmt.Sprintf("<Version><Key>%s</Key><VersionId>%s</VersionId><IsLatest>%t</IsLatest></Version>", key, id, latest)
}

func listing(versions ...string) string {
	return "<ListVersionsResult>" + strings.Join(versions, "") + "</ListVersionsResult>"
}

// TestUnknownVersions gives an object a current version and an old one, in stores that hide the old one.
func TestUnknownVersions(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	for name, c := range map[string]struct {
		status int
		body   string
	}{
		"not implemented":     {501, refusal("NotImplemented", "")},
		"no body":             {200, ""},
		"a proxy's page":      {200, "<html>Welcome</html>"},
		"an empty listing":    {200, listing()},
		"an ordinary listing": {200, "<ListBucketResult><Contents><Key>x</Key></Contents></ListBucketResult>"},
		"no IDs":              {200, listing(version("x", "", true), version("x", "", false))},
		"two current ones":    {200, listing(version("x", "2", true), version("x", "1", true))},
		"no current one":      {200, listing(version("x", "2", false), version("x", "1", false))},
	} {
		b := bucket.OpenWith(t, "s3://acme", store(func(r *http.Request) (int, string) {
			switch r.Method {
			case http.MethodHead:
				return http.StatusOK, "2"
			case http.MethodDelete:
				t.Errorf("%s: deleted %s", name, r.URL)
			}
			return c.status, c.body
		}))
		if n, err := b.OldVersions(t.Context(), "x"); err == nil || b.DropOldVersions(t.Context(), "x") == nil {
			t.Errorf("%s: got %d old versions, %v", name, n, err)
		}
	}
}

func TestGoogleVersions(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	for _, header := range []string{"x-amz-interop-list-objects-format", "x-goog-interop-list-objects-format"} {
		versions := []string{version("x", "2", true), version("x", "1", false)}
		b := bucket.OpenWith(t, "s3://acme", store(func(r *http.Request) (int, string) {
			switch {
			case r.Method == http.MethodDelete && r.URL.Query().Get("versionId") == "1":
				versions = versions[:1]
				return http.StatusNoContent, ""
			case r.Header.Get(header) == "enabled":
				return http.StatusOK, listing(versions...)
			}
			return http.StatusOK, "<ListBucketResult><Marker/>" + strings.ReplaceAll(strings.Join(versions, ""), "VersionId", "Generation") + "</ListBucketResult>"
		}))
		if err := b.DropOldVersions(t.Context(), "x"); err != nil || len(versions) != 1 {
			t.Errorf("%s: %v, and %q remain", header, err, versions)
		}
	}
}

func TestLifecycle(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	const on, expire, tag = "<Status>Enabled</Status>", "<Expiration><Days>30</Days></Expiration>", "<Tag><Key>k</Key><Value>v</Value></Tag>"
	move := func(class string) string {
		return "<Transition><Days>1</Days><StorageClass>" + class + "</StorageClass></Transition>"
	}
	expires, harmless := []bucket.Rule{{Expires: true, Days: 30}}, []bucket.Rule{{}}
	for _, c := range []struct {
		rule string
		want []bucket.Rule
	}{
		{on + "<Filter/>" + expire, expires},
		{on + "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>", []bucket.Rule{{Expires: true}}},
		{on + "<AllVersionsExpiration><Days>1</Days></AllVersionsExpiration>", []bucket.Rule{{Expires: true, Days: 1}}},
		{"<Status>Disabled</Status>" + expire, nil},
		{on + "<Prefix>arch</Prefix>" + expire, expires},
		{on + "<Prefix>other/</Prefix>" + expire, nil},
		{on + "<Filter><Prefix>archive/chain/segments/0</Prefix></Filter>" + expire, expires},
		{on + "<Filter><Prefix>archive/chain2</Prefix></Filter>" + expire, nil},
		{on + "<Filter><And><Prefix>archive/</Prefix><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></And></Filter>" + expire, expires},
		{on + "<Filter><And><Prefix>other/</Prefix><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></And></Filter>" + expire, nil},
		{on + "<Filter><And><Prefix>archive/</Prefix>" + tag + "</And></Filter>" + expire, nil},
		{on + "<Filter>" + tag + "</Filter>" + expire, nil},
		{on + move("DEEP_ARCHIVE") + move("STANDARD_IA"), []bucket.Rule{{Freezes: "DEEP_ARCHIVE", Days: 1}}},
		{on + move("GLACIER") + expire, []bucket.Rule{{Expires: true, Freezes: "GLACIER", Days: 1}}},
		{on + move("GLACIER_IR"), harmless},
		{on + "<NoncurrentVersionTransition><StorageClass>GLACIER</StorageClass></NoncurrentVersionTransition>", harmless},
		{on + "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>", harmless},
		{on + "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>", harmless},
		{on + "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>", []bucket.Rule{{VersionDays: 3}}},
		{"<Action><Delete/></Action><Condition><Age>30</Age></Condition>", []bucket.Rule{{Unknown: true}}},
	} {
		b := bucket.OpenWith(t, "s3://acme/archive", store(func(*http.Request) (int, string) {
			return http.StatusOK, "<LifecycleConfiguration><Rule>" + c.rule + "</Rule></LifecycleConfiguration>"
		}))
		if got, err := b.Lifecycle(t.Context(), "chain"); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %+v, %v", c.rule, got, err)
		}
	}
}
