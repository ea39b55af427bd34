package health

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// archive returns the storage of a node whose archive has some kinds of problem.
func archive(kinds ...string) api.StorageStatus {
	a := new(api.ArchiveStatus)
	for _, kind := range kinds {
		a.Problems = append(a.Problems, api.ArchiveProblem{Kind: kind, Text: "why"})
	}
	return api.StorageStatus{Usage: &api.DiskUsage{Archive: a}}
}

// TestArchiveProblemIsReportedOnce checks that an outage that all nodes see is one problem.
func TestArchiveProblemIsReportedOnce(t *testing.T) {
	got := Judge([]Answer{said("A", "A", "ABC", "ABC", func(s *exonodev1.StatusResponse) {
		for _, m := range s.Members {
			m.Storage = api.StorageToProto(new(archive(api.ArchiveUnavailable)))
		}
	})})
	if len(got.Problems) != 1 || !strings.Contains(got.Problems[0].Text, "seen by nA, nB, nC") {
		t.Errorf("%+v", got)
	}
}

// TestNodeWithoutArchive: B has an older build, which reports no usage.
func TestNodeWithoutArchive(t *testing.T) {
	got := Judge([]Answer{said("A", "A", "ABC", "ABC", func(s *exonodev1.StatusResponse) {
		for i, storage := range []api.StorageStatus{archive(), {}, {Usage: new(api.DiskUsage)}} {
			s.Members[i].Storage = api.StorageToProto(&storage)
		}
	})})
	if len(got.Problems) != 1 || !strings.Contains(got.Problems[0].Text, "nC has no archive, but nA has one") {
		t.Errorf("%+v", got)
	}
}

// TestStorage checks each problem of node C, whether C tells the caller or only tells another node.
func TestStorage(t *testing.T) {
	const mib, gib, day = 1 << 20, 1 << 30, 86400
	now := time.Unix(1e9, 0)
	for _, test := range []struct {
		name    string
		storage api.StorageStatus
		state   State
		problem string // a part of the only problem, or ""
	}{
		{"nothing known", api.StorageStatus{}, Healthy, ""},
		{"scrubbing", api.StorageStatus{Scrubbing: true}, Healthy, ""},
		{"forked", api.StorageStatus{Forked: "at size 9"}, Down, "has forked: at size 9"},
		{"unrepaired", api.StorageStatus{Unrepaired: 2, FirstUnrepaired: 7}, Degraded, "2 damaged entries"},
		{"rejoining", api.StorageStatus{Rejoining: true}, Healthy, "joining again"},
		{"repaired today", api.StorageStatus{LastRepair: "entry 7", LastRepairAt: now.Add(-23 * time.Hour)}, Healthy, "23 hours ago: entry 7"},
		{"repaired yesterday", api.StorageStatus{LastRepair: "entry 7", LastRepairAt: now.Add(-25 * time.Hour)}, Healthy, ""},
		{"a small empty disk", api.StorageStatus{DiskFree: 250 * mib, DiskSize: 300 * mib}, Healthy, ""},
		{"years left", api.StorageStatus{DiskFree: 150 * gib, DiskSize: 1000 * gib, DiskFullSeconds: 900 * day}, Healthy, ""},
		{"days left", api.StorageStatus{DiskFree: 150 * gib, DiskSize: 1000 * gib, DiskFullSeconds: 3 * day}, Healthy, "full in 3 days"},
		{"hours left", api.StorageStatus{DiskFree: 150 * gib, DiskSize: 1000 * gib, DiskFullSeconds: 5 * 3600}, Degraded, "full in 5 hours"},
		{"minutes left", api.StorageStatus{DiskFree: 9 * gib, DiskSize: 1000 * gib, DiskFullSeconds: 600}, Degraded, "full in 10 minutes"},
		{"low and idle", api.StorageStatus{DiskFree: 500 * mib, DiskSize: 100 * gib}, Healthy, "500 MiB of 100 GiB left"},
		{"a working archive", archive(), Healthy, ""},
		{"bucket down", archive(api.ArchiveUnavailable), Degraded, "the archive is unavailable (seen by nC): why"},
		{"wrong object", archive(api.ArchiveObject), Degraded, "missing or changed"},
		{"erasure blocked", archive(api.ArchiveErasure), Degraded, "redactions and expiry don't reach"},
		{"another owner", archive(api.ArchiveOwner), Degraded, "belongs to another epoch"},
		{"a later build's problem", archive("new"), Degraded, "the archive has a problem (seen by nC): why"},
		{"no compression", api.StorageStatus{Usage: &api.DiskUsage{Problem: "why"}}, Degraded, "can't compress"},
		{"almost full and idle", api.StorageStatus{DiskFree: 20 * mib, DiskSize: 300 * mib}, Degraded, "20 MiB of 300 MiB left"},
	} {
		test.storage.At = now
		own := func(s *exonodev1.StatusResponse) { s.Storage = api.StorageToProto(&test.storage) }
		relayed := func(s *exonodev1.StatusResponse) { s.Members[2].Storage = api.StorageToProto(&test.storage) }
		for how, answers := range map[string][]Answer{
			"own":     {said("A", "A", "ABC", "ABC"), said("C", "A", "ABC", "ABC", own)},
			"relayed": {said("B", "A", "ABC", "ABC", relayed)},
			"both":    {said("A", "A", "ABC", "ABC", relayed), said("C", "A", "ABC", "ABC", own)},
		} {
			got := Judge(answers)
			right := len(got.Problems) == 0
			if test.problem != "" {
				right = len(got.Problems) == 1 && got.Problems[0].Node == "nC" && strings.Contains(got.Problems[0].Text, test.problem)
			}
			if !right || got.State != test.state || strings.Contains(got.Summary, "healthy") != (test.problem == "") {
				t.Errorf("%s, %s: %+v", test.name, how, got)
			}
		}
	}
}

// TestForkIsTheOnlyProblem checks that a forked node, whose Raft has stopped, isn't blamed on the network or an election.
func TestForkIsTheOnlyProblem(t *testing.T) {
	stopped := func(s *exonodev1.StatusResponse) {
		s.Members[0].State, s.Members[2].State, s.Members[2].Storage = "Leader", "Shutdown", &exonodev1.StorageStatus{Forked: "at size 9"}
	}
	for _, a := range []Answer{said("A", "A", "ABC", "ABC", stopped), said("C", "", "ABC", "ABC", stopped)} {
		got := Judge([]Answer{a})
		if got.State != Down || !strings.Contains(got.Summary, "forked") || len(got.Problems) != 1 || !strings.Contains(got.Problems[0].Remedy, "evidence") {
			t.Errorf("asking %s: %+v", a.Address, got)
		}
		if state := Nodes([]Answer{a})[2].State; state != "forked" {
			t.Errorf("asking %s: the node is %q", a.Address, state)
		}
	}
}
