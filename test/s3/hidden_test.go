package s3_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/s3"
)

// blockWith returns the block of commands in a page that has a text.
func blockWith(t *testing.T, page, text string) string {
	t.Helper()
	all := blocks(t, page, "sh")
	i := slices.IndexFunc(all, func(block string) bool { return strings.Contains(block, text) })
	if i < 0 {
		t.Fatalf("%s has no block with %q", page, text)
	}
	return all[i]
}

// runSteps runs commands of the docs, after replacing pairs of words. mc has the alias store for the server.
func runSteps(t *testing.T, s *s3.Server, steps string, replacements ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-c", strings.NewReplacer(replacements...).Replace(steps))
	path := []string{filepath.Dir(os.Getenv("EXONODE_BINARY")), s3.Tool(t, ""), os.Getenv("PATH")}
	cmd.Env = []string{
		"PATH=" + strings.Join(path, ":"), "HOME=" + t.TempDir(), "MC_UPDATE=off",
		"MC_HOST_store=" + strings.Replace(s.URL, "://", "://"+s3.AccessKey+":"+s3.SecretKey+"@", 1),
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// locked is a cluster with a bucket that locks every version in compliance mode.
type locked struct {
	*cluster
	server *s3.Server
	bucket string
	trust  string
}

func startLocked(t *testing.T) *locked {
	s := s3.Start(t)
	l := &locked{server: s, bucket: s.NewBucket(s3.Locked), trust: filepath.Join(t.TempDir(), "trust.txt")}
	must(t, s.Client.SetObjectLockConfig(t.Context(), l.bucket, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	l.cluster = startCluster(t, lab.Config{Nodes: 1})
	l.submit("order.paid", `"first"`)
	l.says(0, "", "trust", "export", "--out", l.trust)
	return l
}

func (l *locked) at(path string) string { return "s3://" + l.bucket + "/" + path }

// current returns the current versions whose keys match a pattern.
func (l *locked) current(pattern string) []s3.Version {
	matches := regexp.MustCompile(pattern).MatchString
	return slices.DeleteFunc(l.server.Versions(l.bucket), func(v s3.Version) bool { return !v.Current || !matches(v.Key) })
}

// hide deletes the objects whose keys match a pattern, and returns their versions.
func (l *locked) hide(pattern string) []s3.Version {
	l.t.Helper()
	versions := l.current(pattern)
	if len(versions) == 0 {
		l.t.Fatalf("no object matches %s", pattern)
	}
	written := time.Now().Unix()
	await(l.t, func() error {
		if s3.Seaweed() && time.Now().Unix() == written {
			return errors.New("SeaweedFS would give the versions and their markers the same time")
		}
		return nil
	})
	for _, v := range versions {
		l.server.Remove(l.bucket, v.Key)
	}
	return versions
}

// writeSeries runs `backup follow` until the folder has two more parts.
func (l *locked) writeSeries(folder string) {
	w := l.follow(l.at(folder), "--every", "1s")
	defer w.kill()
	w.says("up to date")
	indexes := "^" + folder + "/.*/index/"
	parts := len(l.current(indexes))
	last := l.submit("order.paid", `"next"`)
	await(l.t, func() error {
		err := l.command("backup", "verify", l.at(folder), "--trust", l.trust).Run()
		if err == nil && len(l.current(indexes)) == parts {
			return fmt.Errorf("the series lacks entry %d", last)
		}
		return err
	})
}

// names checks that verify and restore exit with a status, and name hidden versions. It returns the first time that they give.
func (l *locked) names(status int, hidden []s3.Version, backup ...string) (since string) {
	l.t.Helper()
	example := fmt.Sprintf("version %q of %s", hidden[0].ID, l.at(hidden[0].Key))
	pattern := regexp.MustCompile(fmt.Sprintf(`versions of %d deleted objects?, hidden by delete markers \w+ (\S+Z).* %s`, len(hidden), regexp.QuoteMeta(example)))
	for _, command := range [][]string{{"backup", "verify"}, {"restore", "--data-dir", l.t.TempDir()}} {
		cmd := l.command(slices.Concat(command, backup)...)
		out, err := cmd.CombinedOutput()
		match := pattern.FindSubmatch(out)
		if cmd.ProcessState.ExitCode() != status || match == nil {
			l.t.Fatalf("%s: %v, want status %d and %s:\n%s", cmd, err, status, pattern, out)
		}
		since = string(match[1])
	}
	return since
}

// rewind follows "If a backup was deleted" for a folder, and restores the backup with a name in the copy.
func (l *locked) rewind(folder, name, since string) {
	l.t.Helper()
	const page = "repair/restore.md"
	dir := filepath.Join(l.t.TempDir(), "recovered")
	runSteps(l.t, l.server, blockWith(l.t, page, "mc cp --recursive"),
		"2027-03-01T09:00:00.123Z", since, "acme-backups/exonode", l.bucket+"/"+folder, "/var/backups/recovered", dir)
	backup := filepath.Join(dir, name)
	runSteps(l.t, l.server, blockWith(l.t, page, "verify /var/backups/recovered"), "/var/backups/recovered", backup, "trust.txt", l.trust)
	l.says(0, "restored", "restore", backup, "--data-dir", l.t.TempDir())
}

// silent checks that verify exits with a status, and names no hidden version.
func (l *locked) silent(status int, location string) {
	l.t.Helper()
	cmd := l.command("backup", "verify", location)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || strings.Contains(string(out), "delete marker") {
		l.t.Fatalf("%s: %v, want status %d and no delete markers:\n%s", cmd, err, status, out)
	}
}

func TestHiddenFollowingBackup(t *testing.T) {
	l := startLocked(t)
	for folder, test := range map[string]struct {
		pattern string
		status  int
	}{
		"all":     {"", 1},
		"header":  {"series-", 1},
		"first":   {".*/data/000000/000000000-", 1},
		"indexes": {".*/index/", 1},
		"end":     {".*/000000/0*[1-9]", 0},
	} {
		t.Log("hidden:", folder)
		l.writeSeries(folder)
		l.silent(0, l.at(folder))
		id, _, _ := strings.Cut(strings.TrimPrefix(l.current("^" + folder + "/")[0].Key, folder+"/"), "/")
		hidden := l.hide("^" + folder + "/" + test.pattern)
		l.names(test.status, hidden, l.at(folder+"/"+id))
		since := l.names(test.status, hidden, l.at(folder))
		l.rewind(folder, "", since)
	}

	t.Log("a writer begins again")
	l.writeSeries("again")
	hidden := l.hide("^again/")
	l.names(2, hidden, l.at("again"), "--until", "1s")
	l.writeSeries("again")
	since := l.names(0, hidden, l.at("again"))
	l.rewind("again", "", since)
}

func TestHiddenSingleBackups(t *testing.T) {
	l := startLocked(t)
	for range 3 {
		l.submit("order.paid", `"next"`)
		l.says(0, "", "backup", "--series", l.at("daily"))
	}
	parts := l.current("^daily/")
	l.names(0, l.hide(parts[2].Key), l.at("daily"))
	l.hide(parts[0].Key)
	l.names(1, []s3.Version{parts[0], parts[2]}, l.at("daily"))
	l.hide(parts[1].Key)
	l.rewind("daily", "", l.names(1, parts, l.at("daily")))

	l.says(0, "", "backup", "--out", l.at("single/full.bin"))
	l.rewind("single", "full.bin", l.names(1, l.hide("^single/"), l.at("single/full.bin")))

	t.Log("other deleted objects don't count")
	l.silent(1, l.at("single/full"))
	l.silent(1, l.at("dai"))
	l.says(0, "", "backup", "--series", l.at("shared"))
	l.server.Write(l.bucket, "shared/forwarded/1.jsonl", []byte("{}"))
	l.hide("^shared/forwarded/")
	l.silent(0, l.at("shared"))

	t.Log("without the permission to list versions, which MinIO grants together with s3:ListBucket")
	l.server.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.URL.Query().Has("versions") {
			s3.Refuse(http.StatusForbidden, "AccessDenied")(w, r, server)
			return
		}
		server.ServeHTTP(w, r)
	})
	l.silent(0, l.at("shared"))
	l.silent(1, l.at("daily"))
	l.says(1, "needs s3:ListBucketVersions", "backup", "verify", l.at("daily"))
}
