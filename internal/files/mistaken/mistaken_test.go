package mistaken

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	for _, c := range []struct {
		name    string
		buckets bool
		want    string
	}{
		{"s3:bucket/path", true, "write s3://bucket/path"},
		{"s3:/bucket/path", true, "write s3://bucket/path"},
		{"S3:bucket", true, "two slashes"},
		{"s3:bucket/path", false, "only a local path"},
		{"s3://bucket/path", false, "only a local path"},
		{"nas:/backups", true, `write "./nas:/backups"`},
		{"user@nas:/backups", true, "another host"},
		{"nas:backups", true, `write "./nas:backups"`},
		{"user@nas:backups", false, `write "./user@nas:backups"`},
		{"ann@example.org@nas:backups/x", true, "another host"},
		{"user@n:backups", true, "another host"},
		{"nas:", true, "another host"},
		{"nas:~/backups", true, "another host"},
		{"nas1:2026/backups", true, "another host"},
		{"nas:backup-10:30.bin", true, "another host"},
		{"[fd00:10::5]:/backups", true, "another host"},
		{"user@10.0.0.5:22/backups", true, "another host"},
		{"minio:9000/bucket", true, "another host"},
		{"root@[fd00::7]:x", true, "another host"},
		{"nas.example.com:/x", true, "another host"},
		{"10.0.0.7:/x", true, "another host"},
		{"[fd00::7]:/x", true, "another host"},
		{"~", true, "home directory"},
		{"~/backups", true, "home directory"},
		{"s3://acme/exonode # offsite", true, "comment"},
		{"s3://acme/exonode?region=eu-west-1\t#offsite", true, "comment"},
		{"/srv/backups # see docs/run", true, `write "/srv/./backups # see docs/run"`},
		{"backups #", true, `write "./backups #"`},
	} {
		if n := Find(c.name, c.buckets); n == nil || !strings.Contains(n.Warning(), c.want) {
			t.Errorf("%s: got %+v, want %q", c.name, n, c.want)
		}
	}
	for _, name := range []string{
		"", "-", "off", "C:/x", `C:\x`, "backup-13:12.bin", "2026-01-04T13:12:00Z/x", "~backup", "backup~", "a/~/b",
		"/mnt/nas:/x", "s3", "s3-copy/x", "a#b", "Case #12.html", "s3://acme/exonode", "s3://acme/a#b", "gs://acme/x",
		"C:x", "C:", `\\nas\backups`, `\\?\C:\x`, `.\nas:backups`, "9:05.log", "ann@example.org-10:30.html", "Note: read.html", "out/nas:backups",
		"./nas:backups", "./user@nas:backups", "./s3:bucket/path", "./nas:/backups", "./~", "./backups # offsite", "/srv/./backups # offsite",
	} {
		if n := Find(name, true); n != nil {
			t.Errorf("%s is valid, but: %s", name, n.Problem)
		}
	}
}

func TestExists(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"nas:/backups", "Team #ops"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			t.Skip(err) // Windows has no such names
		}
	}
	for name, want := range map[string]bool{
		"nas:/backups":          true,
		"nas:/other":            false,
		"Team #ops/new/backups": true,
		dir + "/Team #ops":      true,
		"Team #dev/backups":     false,
	} {
		if got := Find(name, true).Exists(dir); got != want {
			t.Errorf("%s exists: got %t", name, got)
		}
	}
}
