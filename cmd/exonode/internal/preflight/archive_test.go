//level:full
//race:nightly

package preflight

import (
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/test/s3"
)

var (
	window  = ledger.Window{Age: time.Hour}
	chainID = new(fsm.Genesis).ChainID.String()
)

const usable = "ok: has 0 segments"

// findsInArchive checks each finding's result, and some words of its message.
func findsInArchive(t *testing.T, tiers node.Tiers, want ...string) {
	t.Helper()
	cfg := node.Config{Cluster: &node.ClusterFile{Genesis: new(fsm.Genesis)}}
	cfg.Storage.Tiers = tiers
	got := Archive(t.Context(), cfg)
	if !slices.EqualFunc(got, want, func(f Finding, want string) bool {
		result, words, _ := strings.Cut(want, ": ")
		return f.Result == result && strings.Contains(f.Message, words)
	}) {
		t.Errorf("got %+v\nwant %q", got, want)
	}
}

func TestCheckOfDirectory(t *testing.T) {
	for _, folders := range [][]string{nil, {".exonode", chainID}} {
		dir := t.TempDir()
		for _, name := range folders {
			if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		findsInArchive(t, node.Tiers{Archive: dir}, usable)
		findsInArchive(t, node.Tiers{Archive: dir, Window: window}, usable, "warning: keeps no old versions")
		top, _ := fs.Glob(os.DirFS(dir), "*")
		if below, _ := fs.Glob(os.DirFS(dir), "*/*"); !slices.Equal(top, folders) || below != nil {
			t.Errorf("the check has left %q and %q", top, below)
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".exonode"), nil, 0o600); err != nil { // root ignores permissions
		t.Fatal(err)
	}
	findsInArchive(t, node.Tiers{Archive: dir}, "warning: .exonode")
}

func TestCheckOfBucket(t *testing.T) {
	s := s3.Start(t)
	page, err := os.ReadFile("../../../../docs/run/BUCKETS.md")
	if err != nil {
		t.Fatal(err)
	}
	policy := strings.Split(string(page), "```json\n")[2]
	policy, _, _ = strings.Cut(policy, "```")
	refuse := func(method, query string, status int, code string) s3.Fault {
		return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Method == method && (query == "" || r.URL.Query().Has(query)) {
				s3.Refuse(status, code)(w, r, server)
			} else {
				server.ServeHTTP(w, r)
			}
		}
	}
	const noRedaction, remains = "warning: no redaction could complete", "warning: a scratch object may remain"
	for name, c := range map[string]struct {
		kind      s3.Kind
		tiers     node.Tiers
		fault     s3.Fault
		retention bool
		want      []string
	}{
		"plain":                 {kind: s3.Plain, want: []string{usable}},
		"window":                {kind: s3.Versioned, tiers: node.Tiers{Window: window}, want: []string{usable}},
		"window, no versions":   {kind: s3.Plain, tiers: node.Tiers{Window: window}, want: []string{usable, "warning: keeps no old versions"}},
		"lock":                  {kind: s3.Locked, tiers: node.Tiers{Lock: time.Hour}, want: []string{usable}},
		"no lock":               {kind: s3.Plain, tiers: node.Tiers{Lock: time.Hour}, want: []string{"warning: no Object Lock"}},
		"may not lock":          {kind: s3.Locked, tiers: node.Tiers{Lock: time.Hour}, fault: refuse("POST", "uploads", 403, "AccessDenied"), want: []string{"warning: s3:PutObjectRetention"}},
		"default retention":     {kind: s3.Locked, retention: true, want: []string{"warning: has a default retention"}},
		"hidden retention":      {kind: s3.Locked, retention: true, fault: refuse("GET", "object-lock", 403, "AccessDenied"), want: []string{"warning: is locked", remains}},
		"may not write":         {kind: s3.Versioned, fault: refuse("PUT", "", 403, "AccessDenied"), want: []string{"warning: The test says so"}},
		"may not list":          {kind: s3.Versioned, fault: refuse("GET", "list-type", 403, "AccessDenied"), want: []string{"warning: s3:ListBucket"}},
		"may not list versions": {kind: s3.Versioned, fault: refuse("GET", "versions", 403, "AccessDenied"), want: []string{noRedaction, remains}},
		"may not delete":        {kind: s3.Versioned, fault: refuse("DELETE", "", 403, "AccessDenied"), want: []string{noRedaction, remains}},
		"only claims to delete": {kind: s3.Versioned, fault: refuse("DELETE", "", 204, ""), want: []string{"warning: still lists", remains}},
		"can't list versions":   {kind: s3.Versioned, fault: refuse("GET", "versions", 501, "NotImplemented"), want: []string{noRedaction, remains}},
		"has no versions":       {kind: s3.Plain, fault: refuse("GET", "versions", 501, "NotImplemented"), want: []string{usable}},
		"may not read rules":    {kind: s3.Plain, fault: refuse("GET", "lifecycle", 403, "AccessDenied"), want: []string{usable, "warning: s3:GetLifecycleConfiguration"}},
	} {
		t.Run(name, func(t *testing.T) {
			bucket := s.NewBucket(c.kind)
			if c.retention {
				if err := s.Client.SetObjectLockConfig(t.Context(), bucket, new(minio.Compliance), new(uint(1)), new(minio.Days)); err != nil {
					t.Fatal(err)
				}
			}
			s.Restrict(t, strings.ReplaceAll(policy, "acme-archive", bucket))
			s.Inject(c.fault)
			c.tiers.Archive = "s3://" + bucket + "/archive"
			findsInArchive(t, c.tiers, c.want...)
			var left []string
			for o := range s.Client.ListObjectsIter(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
				if !strings.HasSuffix(o.Key, "/") {
					left = append(left, o.Key)
				}
			}
			for upload := range s.Client.ListIncompleteUploads(t.Context(), bucket, "", true) {
				left = append(left, upload.Key)
			}
			if (left != nil) != slices.Contains(c.want, remains) {
				t.Errorf("the check has left %q", left)
			}
		})
	}
	s.Inject(nil)
	findsInArchive(t, node.Tiers{Archive: "s3://absent"}, "warning: no bucket")
}

func TestCheckOfLifecycle(t *testing.T) {
	s := s3.Start(t)
	const expire = "<Expiration><Days>30</Days></Expiration>"
	rule := func(filter, action string) string {
		return "<Rule><ID>tidy</ID><Status>Enabled</Status><Filter>" + filter + "</Filter>" + action + "</Rule>"
	}
	old := func(days int) string {
		return rule("", fmt.Sprintf("<NoncurrentVersionExpiration><NoncurrentDays>%d</NoncurrentDays></NoncurrentVersionExpiration>", days))
	}
	bucket := s.NewBucket(s3.Versioned)
	for rules, want := range map[string]string{
		rule("", expire): `"tidy" of s3://` + bucket + "/archive would delete",
		rule("<Prefix>history/</Prefix>", expire): "",
		old(1):  "leaves only 1 day",
		old(30): "",
	} {
		var config lifecycle.Configuration
		if err := xml.Unmarshal([]byte("<LifecycleConfiguration>"+rules+"</LifecycleConfiguration>"), &config); err != nil {
			t.Fatal(err)
		}
		if err := s.Client.SetBucketLifecycle(t.Context(), bucket, &config); err != nil {
			t.Fatal(err)
		}
		findings := []string{usable}
		if want != "" {
			findings = append(findings, "warning: "+want)
		}
		findsInArchive(t, node.Tiers{Archive: "s3://" + bucket + "/archive", Window: window}, findings...)
	}

	// The servers accept neither of these.
	for rules, want := range map[string]string{
		rule("", "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>"): `"GLACIER", which nodes can't read`,
		"<Rule><Action><Delete/></Action><Condition><Age>30</Age></Condition></Rule>":           "isn't in S3's form",
	} {
		s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.URL.Query().Has("lifecycle") {
				_, _ = io.WriteString(w, "<LifecycleConfiguration>"+rules+"</LifecycleConfiguration>")
			} else {
				server.ServeHTTP(w, r)
			}
		})
		findsInArchive(t, node.Tiers{Archive: "s3://" + bucket}, usable, "warning: "+want)
	}
}
