package s3_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/s3"
)

// These tests show that a following backup understands a real store's locks, versions, rules and permissions.

// backupStatus is the part of `exonode status` about a cluster's only backup.
type backupStatus struct {
	Health  health.Report
	Backups []struct {
		Series []struct {
			ID  string
			Due time.Time
		}
	}
}

// awaitBackup returns the status once a backup is reported, and its problems are none, or include some words.
func (c *cluster) awaitBackup(words string) (st backupStatus) {
	c.t.Helper()
	await(c.t, func() error {
		out, _ := c.command("status", "-o", "json").Output() // a warning changes the exit status
		st = backupStatus{}
		if err := json.Unmarshal(out, &st); err != nil {
			return err
		}
		problems := slices.DeleteFunc(st.Health.Problems, func(p health.Problem) bool { return !strings.HasPrefix(string(p.Code), "backup_") })
		if len(st.Backups) != 1 || (len(problems) == 0) != (words == "") || !strings.Contains(fmt.Sprint(problems), words) {
			return fmt.Errorf("want a backup with the problem %q, got %+v and %+v", words, st.Backups, problems)
		}
		return nil
	})
	return st
}

func (st backupStatus) dated() bool { return !st.Backups[0].Series[0].Due.IsZero() }

func TestLockDecidesTheDate(t *testing.T) {
	s := s3.Start(t)
	name := s.NewBucket(s3.Locked)
	must(t, s.Client.SetObjectLockConfig(t.Context(), name, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	c := startCluster(t, lab.Config{Nodes: 1})
	location := "s3://" + name + "/backups"

	w := c.follow(location, "--every", "1s", "--keep", "2d")
	if !c.awaitBackup("").dated() {
		t.Error("a lock of half the period leaves no date")
	}
	w.kill()

	w = c.follow(location, "--every", "1s", "--keep", "4s")
	if c.awaitBackup("over half of --keep").dated() {
		t.Error("a longer lock leaves a date")
	}
	w.says("is locked")
	c.awaitBackup("is overdue")
	c.says(4, "backup_not_deleted", "status")
}

func TestFailedVerificationInBucket(t *testing.T) {
	s := startAcme(t)
	c := startCluster(t, lab.Config{Nodes: 1})
	const location = "s3://" + acme + "/backups"
	w := c.follow(location, "--every", "1s")
	first := c.awaitBackup("").Backups[0].Series[0].ID
	w.kill()
	for _, v := range s.Versions(acme) {
		if strings.Contains(v.Key, "/data/") {
			v.Data[len(v.Data)/2] ^= 1
			s.Write(acme, v.Key, v.Data)
		}
	}
	c.says(1, "doesn't match the digest", "backup", "verify", location)
	c.says(4, "`exonode backup verify` has failed: series "+first, "status")

	t.Log("the writer finds the result, and replaces the series")
	c.follow(location, "--every", "1s").says("a new series will begin")
	c.awaitBackup("")
	c.says(0, "never verified", "status")
}

func TestDeleteMarkers(t *testing.T) {
	s := startAcme(t)
	c := startCluster(t, lab.Config{Nodes: 1})
	const location = "s3://" + acme + "/backups"
	w := c.follow(location, "--every", "1s", "--keep", "1h")
	first := c.awaitBackup("").Backups[0].Series[0].ID
	w.kill()
	for _, v := range s.Versions(acme) {
		s.Remove(acme, v.Key)
	}
	c.follow(location, "--every", "1s", "--keep", "1h")
	if c.awaitBackup(first + " stays until you delete it, since it is hidden").dated() {
		t.Error("a hidden series has a date")
	}
	c.says(0, "", "backup", "verify", location)

	t.Log("the markers alone are no problem")
	for _, v := range s.Versions(acme) {
		if strings.Contains(v.Key, first) {
			must(t, s.Client.RemoveObject(t.Context(), acme, v.Key, minio.RemoveObjectOptions{VersionID: v.ID}))
		}
	}
	c.awaitBackup("")
}

func TestExpiryRule(t *testing.T) {
	if s3.Seaweed() {
		t.Skip("SeaweedFS turns a rule into a lifetime for its files")
	}
	s := startAcme(t)
	expire := func(prefix string) {
		rule := lifecycle.Rule{ID: "month", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: prefix}, Expiration: lifecycle.Expiration{Days: 30}}
		must(t, s.Client.SetBucketLifecycle(t.Context(), acme, &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}}))
	}
	expire("")
	c := startCluster(t, lab.Config{Nodes: 1})
	c.follow("s3://"+acme+"/backups", "--every", "1s")
	c.awaitBackup(`rule "month" deletes the beginning of a series after 30 days`)
	expire("forwarded/")
	c.awaitBackup("")
}

// TestPermissionsDecideTheDate uses the policy of the manual, without and with its additions for --keep.
func TestPermissionsDecideTheDate(t *testing.T) {
	s := s3.Start(t)
	must(t, s.Client.MakeBucket(t.Context(), acme, minio.MakeBucketOptions{ObjectLocking: true}))
	c := startCluster(t, lab.Config{Nodes: 1})
	policy := blocks(t, "run/BUCKETS.md", "json")[0]
	try := func(added, problem string) {
		s.Restrict(t, strings.Replace(policy, `"s3:GetObject"`, added+`"s3:GetObject"`, 1))
		w := c.follow("s3://"+acme+"/backups", "--every", "1s", "--keep", "30d")
		defer w.kill()
		w.says("up to date")
		if dated := c.awaitBackup(problem).dated(); dated != (problem == "") {
			t.Errorf("with %s: the series has a date: %v", added, dated)
		}
	}
	const mayDelete = `"s3:ListBucketVersions", "s3:DeleteObjectVersion", "s3:DeleteObject", `
	try("", "may refuse to delete")
	try(`"s3:ListBucketVersions", `, "s3:DeleteObjectVersion")
	try(mayDelete, "s3:GetBucketObjectLockConfiguration")
	const seesBucket = mayDelete + `"s3:GetBucketObjectLockConfiguration", `
	try(seesBucket, "s3:GetObjectLegalHold")
	try(seesBucket+`"s3:GetObjectLegalHold", `, "s3:GetObjectRetention")
	const seesAll = seesBucket + `"s3:GetObjectLegalHold", "s3:GetObjectRetention", `
	try(seesAll, "")
	must(t, s.Client.SetObjectLockConfig(t.Context(), acme, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	try(mayDelete, "s3:GetBucketObjectLockConfiguration")
	try(seesAll, "")
}
