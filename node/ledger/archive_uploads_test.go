package ledger

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/archive"
)

// leaveUpload adds what a crash during the upload of an object leaves.
func (m *memoryBucket) leaveUpload(name string) {
	m.uploads = append(m.uploads, bucket.Upload{Name: name, ID: "1"})
}

// failAll fails one type of request.
func (m *memoryBucket) failAll(failing string, err error) {
	m.hook = func(op string) error {
		if op == failing {
			return err
		}
		return nil
	}
}

// expectUploads checks the number of unfinished uploads, and some words of the doubt about them.
func (m *member) expectUploads(n int, doubt string) {
	m.t.Helper()
	got := m.ArchiveUsage().Unfinished
	if len(m.bucket.uploads) != n || !strings.Contains(got, doubt) || doubt == "" && got != "" {
		m.t.Fatalf("the uploads are %v, and the doubt is %q; want %d and %q", m.bucket.uploads, got, n, doubt)
	}
}

// expectNoUploadChecks checks that idle rounds don't ask about uploads.
func (m *member) expectNoUploadChecks() {
	m.bucket.refuse = func(op, name string) error {
		if op == "uploads" || op == "abort" {
			m.t.Errorf("an idle round has made the request %s for %s", op, name)
		}
		return nil
	}
	hook := m.bucket.hook
	m.bucket.hook = nil
	m.sync()
	m.bucket.hook = hook
	m.bucket.refuse = nil
}

func TestErasureAbortsUploads(t *testing.T) {
	leader := newMember(t, nil, nil)
	b := leader.bucket
	b.exactUploads = true
	follower := newMember(t, b, nil)
	follower.leads = false
	leader.expect("", 1500, false)
	follower.expect("", 1500, false)
	for _, erase := range []func(*member){
		func(m *member) { m.redact(10) },
		func(m *member) { m.expire("agent.*", 500) },
	} {
		b.leaveUpload(b.names(".payloads")[0])
		erase(leader)
		erase(follower)
		b.failAll("abort", errors.New("connection reset"))
		leader.expect("", 1500, true)
		b.hook = nil
		follower.expect("", 1500, true)
		follower.expectUploads(1, "")
		for _, m := range []*member{leader, follower} {
			m.expect("", 1500, false)
			m.expectUploads(0, "")
			m.expectNoUploadChecks()
		}
	}
}

// TestUploadOfOpenSegment has an upload of entries that only a crashed node has packed.
func TestUploadOfOpenSegment(t *testing.T) {
	m := newMember(t, nil, nil)
	m.bucket.exactUploads = true
	m.expect("", 1500, false)
	const pack = "chain/segments/0000000000001500-0000000000001999-0123456789abcdef"
	m.bucket.plant(pack+".headers", "headers")
	m.bucket.leaveUpload(pack + ".payloads")
	m.leads = false
	m.expect("", 1500, false)
	m.redact(1600)
	m.expect("", 1500, true)
	m.leads = true
	m.expect("", 1500, false)
	m.expectUploads(0, "")
}

func TestUploadsOfOthersStay(t *testing.T) {
	m := newMember(t, nil, nil)
	m.expect("", 1500, false)
	m.bucket.leaveUpload("chain2/segments/x.payloads")
	m.bucket.leaveUpload("chain/segments/moved-away.payloads")
	m.epoch = 7
	m.redact(10)
	m.expect("owner", 1500, true)
	m.expectUploads(2, "")
	m.epoch = 0
	m.expect("", 1500, false)
	m.expectUploads(1, "")
}

func TestRefusedUploadChecks(t *testing.T) {
	refusal := bucket.ErrRefused.Error()
	for _, op := range []string{"uploads", "abort"} {
		m := newMember(t, nil, nil)
		b := m.bucket
		b.exactUploads = true
		restart := func() {
			ok(t, m.Close())
			m = m.reopened(m.disk, b.options(nil)).join(b)
		}
		m.expect("", 1500, false)
		b.leaveUpload(b.names(".payloads")[0])
		b.failAll(op, bucket.ErrRefused)
		m.redact(10)
		m.expect("", 1500, false)
		m.expectUploads(1, refusal)
		m.expectNoUploadChecks()

		restart()
		b.failAll("list", errors.New("connection refused"))
		m.sync()
		m.expectUploads(1, "before its restart")
		b.failAll(op, bucket.ErrRefused)
		m.expect("", 1500, false)
		m.expectUploads(1, refusal)

		// With the permission, any erasure makes up for it.
		b.hook = nil
		m.redact(1200)
		m.expect("", 1500, false)
		m.expectUploads(0, "")
		restart()
		b.failAll("list", errors.New("connection refused"))
		m.sync()
		m.expectUploads(0, "")
	}
}

func TestRefusalOfUploadChecksEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(t, nil, nil)
		m.expect("", 1500, false)
		m.bucket.leaveUpload(m.bucket.names(".payloads")[0])
		m.bucket.failAll("uploads", bucket.ErrRefused)
		m.redact(10)
		m.expect("", 1500, false)
		m.expectUploads(1, bucket.ErrRefused.Error())
		m.bucket.hook = nil
		time.Sleep(11 * time.Minute)
		m.sync()
		m.expectUploads(0, "")
	})
}

func TestUploadThatTheLeaderLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := newMember(t, nil, nil)
		leader.expect("", 1500, false)
		leader.bucket.leaveUpload(leader.bucket.names(".payloads")[0])
		m := newMember(t, leader.bucket, nil)
		m.leads = false
		m.expect("", 1500, true)
		<-time.After(2 * archive.LongestPause)
		m.expect("", 1500, false)
		m.expectUploads(1, "the leader has not aborted")
		m.bucket.uploads = nil // as by a lifecycle rule
		m.sync()
		m.expectUploads(0, "")
	})
}

func TestAbortedUploadIsRepeated(t *testing.T) {
	m := newMember(t, nil, nil)
	m.archiver.Window = archive.Window{}
	aborts := 1
	m.bucket.refuse = func(op, name string) error {
		if op == "put" && strings.HasSuffix(name, ".payloads") && aborts > 0 {
			aborts--
			return bucket.ErrAborted
		}
		return nil
	}
	m.expect("", 0, false)
	delete(m.bucket.objects, m.bucket.names(".payloads")[0])
	m.leads = false
	aborts = 1
	if result := m.refill(nil, false); result.Failure != nil || result.Entries == 0 || aborts > 0 {
		t.Errorf("the refill gave %+v", result)
	}
	m.hasRightObjects()
}
