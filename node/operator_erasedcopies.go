package node

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/fields"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/erasure/backupreports"
	"github.com/exonode/exonode/node/erasure/confirmations"
	"github.com/exonode/exonode/node/erasure/erasurereport"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file names the copies of erased payloads that the cluster has made or sent, and can't reach. The result may be
// passed on, so it has no secret and no filter. If a source of the list fails, the list says so.

// methodKeeps is the call that asks a member what it keeps besides its ledger. It takes the first erased sequence.
const methodKeeps = "keeps"

// copySearchTime limits a search. Most of the chain's records that it reads may be in the archive.
const copySearchTime = 5 * time.Second

// keptCopies is a member's answer.
type keptCopies struct {
	Archive string `json:"archive,omitempty"`
	// AbortsUploads is always true, and only members of 0.5.0 read it.
	AbortsUploads bool `json:"aborts_uploads,omitempty"`
	// Unfinished says why the archive may have unfinished uploads.
	Unfinished string `json:"unfinished,omitempty"`
	// Aside describes state that the member has set aside, if that may have the entries.
	Aside string `json:"aside,omitempty"`
	// Backup is when a backup was last reported, as far as the member knows.
	Backup time.Time `json:"backup,omitzero"`
}

// keptCopiesHere serves methodKeeps.
func (o *operator) keptCopiesHere(_ context.Context, first uint64) (k keptCopies, _ error) {
	if a := o.store.ledger.ArchiveUsage(); a != nil {
		k.Archive = a.Location
		k.AbortsUploads = true
		k.Unfinished = a.Unfinished
	}
	k.Backup = o.backups.Get().Last()
	k.Aside = o.store.dir.AsideWith(first)
	return k, nil
}

// askForCopies calls methodKeeps on some members.
func (o *operator) askForCopies(ctx context.Context, members []confirmations.Member, first uint64) ([]keptCopies, []error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var wg sync.WaitGroup
	answers := make([]keptCopies, len(members))
	failures := make([]error, len(members))
	for i, m := range members {
		wg.Go(func() { answers[i], failures[i] = o.keptCopies(ctx, m.NodeID, first) })
	}
	wg.Wait()
	return answers, failures
}

// FindCopies lists the copies of the erased entries from first to last that the cluster can't reach.
func (o *operator) FindCopies(ctx context.Context, first, last uint64, members []nodeapi.MemberPurge) nodeapi.Copies {
	var answers confirmations.Statement
	for _, m := range members {
		answers.Members = append(answers.Members, confirmations.Member{NodeID: m.NodeID, Name: m.Name, Gone: m.Gone, Problem: m.Problem})
	}
	answers.Deleted, _ = erasurereport.Deleted(nodeapi.GoneTimes(members))
	return o.findCopies(ctx, first, last, nil, &answers)
}

// findCopies is FindCopies for a statement. If the chain has recorded the statement, the result adds only what
// has been learnt since. workspaces is as in ConfirmErasure.
func (o *operator) findCopies(ctx context.Context, first, last uint64, workspaces []string, stated *confirmations.Statement) nodeapi.Copies {
	s := copySearch{operator: o, first: first, last: last, workspaces: workspaces, stated: stated, incomplete: stated.Unread, nodes: make(map[string]bool)}
	ctx, cancel := context.WithTimeout(ctx, copySearchTime)
	defer cancel()

	members := s.currentMembers()
	for _, m := range members {
		if n, _ := o.store.view().Node(m.NodeID); n.Sequence < first {
			s.nodes[m.NodeID] = true
		}
	}
	// The members answer while this node reads the chain.
	var wg sync.WaitGroup
	var answers []keptCopies
	var failures []error
	wg.Go(func() { answers, failures = o.askForCopies(ctx, members, first) })
	s.formerNodes(ctx)
	archives := s.configurations(ctx)
	wg.Wait()

	var lastBackup time.Time
	for i, m := range members {
		s.addMember(m, answers[i], failures[i])
		if answers[i].Backup.After(lastBackup) {
			lastBackup = answers[i].Backup
		}
	}
	for _, m := range stated.Members {
		s.archive(m.Archive, m)
	}
	s.addFormerArchives(archives)
	s.addBackups(ctx, lastBackup)
	if s.incomplete {
		s.addRemainder(erasurereport.Unchecked, "other former nodes, destinations and archives: the chain's records of them can't all be read now, so ask again later")
	}
	return s.Copies
}

// copySearch is one call of findCopies.
type copySearch struct {
	*operator
	nodeapi.Copies
	first, last uint64
	workspaces  []string
	stated      *confirmations.Statement
	// nodes has the IDs of the nodes that may have run at entry first, and whose settings of that time are still unknown.
	nodes map[string]bool
	// incomplete is set if a scan has failed.
	incomplete bool
	// restored is the first entry after entry first at which the cluster was restored, or 0. Forwarding then began again.
	restored uint64
	// epochs are those that began after entry last.
	epochs []uint64
}

// currentMembers returns the members to ask. Those of a recorded statement may have left.
func (s *copySearch) currentMembers() (members []confirmations.Member) {
	if s.stated.Entry == 0 {
		return s.stated.Members
	}
	for _, m := range s.seated() {
		members = append(members, confirmations.Member{NodeID: m.NodeID, Name: m.Name})
	}
	return members
}

// add lists a place that is out of reach, unless it is listed already.
func (s *copySearch) add(format string, args ...any) {
	place := strings.ToValidUTF8(fmt.Sprintf(format, args...), "?") // a path may have any bytes, but a protobuf string may not
	if !slices.Contains(s.OutOfReach, place) {
		s.OutOfReach = append(s.OutOfReach, place)
	}
}

// addRemainder is like add, for a place where the erased payloads may remain. That changes the erasure's verdict.
func (s *copySearch) addRemainder(r erasurereport.Remainder, format string, args ...any) {
	s.add(format, args...)
	if !slices.Contains(s.Outside, string(r)) {
		s.Outside = append(s.Outside, string(r))
	}
}

// addMember adds what a member has answered. failure is set if it hasn't.
func (s *copySearch) addMember(m confirmations.Member, kept keptCopies, failure error) {
	name := cmp.Or(m.Name, m.NodeID)
	recorded := s.stated.Entry != 0
	then := s.stated.Member(m.NodeID)
	if failure != nil && (!recorded || then.Aside || then.Uploads) {
		s.addRemainder(erasurereport.Unchecked, "any state that %s has set aside, and any archive that only it uses: it doesn't answer", name)
	}
	hadUploads := func(m confirmations.Member) bool { return m.Uploads && m.Archive == kept.Archive }
	if kept.Unfinished != "" && (!recorded || slices.ContainsFunc(s.stated.Members, hadUploads)) {
		s.addRemainder(erasurereport.Uploads, "unfinished uploads in the archive at %s: %s", kept.Archive, kept.Unfinished)
	}
	if kept.Aside != "" {
		s.addRemainder(erasurereport.Disks, "the previous state that %s has set aside in %s", name, kept.Aside)
	}
	s.archive(kept.Archive, m)
}

// addFormerArchives adds the recorded archives that no member has named, and the copies that any archive may have.
func (s *copySearch) addFormerArchives(recorded []string) {
	for _, location := range recorded {
		inUse := slices.ContainsFunc(s.Archives, func(a nodeapi.ArchivePurge) bool { return a.Location == location })
		if !inUse {
			s.addRemainder(erasurereport.Disks, "the archive at %s, which no node that answers uses any more", location)
		}
	}
	if len(recorded) > 0 || len(s.Archives) > 0 {
		s.add("replicas, backups and earlier locations of the archive, and objects that were moved out of it")
	}
}

// addBackups adds the backups, unless the last one is known to be older than the first entry.
func (s *copySearch) addBackups(ctx context.Context, lastBackup time.Time) {
	if lastBackup.IsZero() {
		return
	}
	first, err := s.store.header(ctx, s.first)
	if err != nil || first.Time < lastBackup.UnixNano() {
		s.add("backups: the last one was reported at %s", lastBackup.UTC().Format(time.RFC3339))
	}
	last, lastErr := s.store.header(ctx, s.last)
	if err != nil || lastErr != nil || s.incomplete || !s.stated.Complete() {
		return
	}
	// No backup gets a payload after its redaction, so that time serves if the members' is unknown.
	s.BackupsFrom = cmp.Or(s.stated.Deleted, time.Unix(0, last.Time))
	e := backupreports.Erasure{
		Epoch: s.store.view().Epoch(), Epochs: append(s.epochs, last.Epoch), First: s.first, Last: s.last,
		Committed: time.Unix(0, first.Time), Deleted: s.BackupsFrom, Restored: s.restored != 0,
	}
	statedBeforeRestore := s.restored == 0 || s.stated.Entry < s.restored
	if s.stated.Entry != 0 && statedBeforeRestore {
		e.Then = &s.stated.Backups
	}
	s.backups.Sync(ctx) // this node may have been away
	outlook := s.backups.Promise(e)
	s.BackupsKeep = outlook.Keep
	s.BackupsObstacle = string(outlook.Obstacle)
}

// archive notes a member's progress with its archive, if it has one. The archive is done once all members that use it are.
func (s *copySearch) archive(location string, m confirmations.Member) {
	if location == "" {
		return
	}
	i := slices.IndexFunc(s.Archives, func(a nodeapi.ArchivePurge) bool { return a.Location == location })
	if i < 0 {
		i = len(s.Archives)
		s.Archives = append(s.Archives, nodeapi.ArchivePurge{Location: location, Done: true})
	}
	if s.stated.Entry != 0 || !m.Gone.IsZero() {
		return
	}
	a := &s.Archives[i]
	if a.Done || m.Problem != "" { // a member's own problem says more than the default text
		a.Done = false
		a.Problem = cmp.Or(m.Problem, cmp.Or(m.Name, m.NodeID)+" has not confirmed it yet")
	}
}

// acts yields the acts of a kind among [from, to) with their payloads, newest first.
func (s *copySearch) acts(ctx context.Context, kind string, from, to uint64) iter.Seq2[uint64, *fields.Reader] {
	return func(yield func(uint64, *fields.Reader) bool) {
		filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: kind}
		for r, err := range s.store.read(ctx).Scan(filter, from, to, true) {
			envelope, decodeErr := chain.DecodeEnvelope(r.Envelope)
			if err != nil || decodeErr != nil {
				s.incomplete = true
				continue
			}
			if !yield(r.Sequence, fields.Read(envelope.Payload)) {
				return
			}
		}
	}
}

// nodeTitle names a node for people. recorded is the name in the entry at hand, or "". Without any other name,
// nodeTitle looks for the node's admission among the first size entries.
func (s *copySearch) nodeTitle(ctx context.Context, id, recorded string, size uint64) string {
	known, _ := s.store.view().Node(id)
	if name := cmp.Or(recorded, known.Name); name != "" {
		return fmt.Sprintf("%s (%s)", name, short(id))
	}
	for _, m := range s.acts(ctx, catalog.KindClusterPeerAdd, 0, size) {
		if m.Text("node_id") == id {
			return fmt.Sprintf("%s (%s)", m.Text("name"), short(id))
		}
	}
	return s.net.nameOf(id)
}

// formerNodes names the disks that have had the entries, and are no longer a member's.
func (s *copySearch) formerNodes(ctx context.Context) {
	from := s.first
	size := s.store.head().Size
	// A removed node gets entries until the next configuration. So begin at the last configuration before the entries.
	for seq := range s.acts(ctx, catalog.KindClusterConfig, 0, s.first) {
		from = seq
		break
	}
	name := func(id, recorded string) string { return s.nodeTitle(ctx, id, recorded, size) }
	for seq, m := range s.acts(ctx, catalog.KindClusterPeerRemove, from, size) {
		id := m.Text("node_id")
		s.nodes[id] = true
		if !s.stated.Clears(id, seq) {
			s.addRemainder(erasurereport.Disks, "the disk of %s, which was removed from the cluster", name(id, m.Text("name")))
		}
	}
	for seq, m := range s.acts(ctx, catalog.KindClusterPeerState, from, size) {
		if m.Text("to") == string(membership.PeerReplaced) && !s.stated.Clears(m.Text("node_id"), seq) {
			s.addRemainder(erasurereport.Disks, "the previous disk of %s, which came back with an empty one", name(m.Text("node_id"), ""))
		}
	}
	for _, m := range s.acts(ctx, catalog.KindClusterCopy, s.first, size) {
		s.addRemainder(erasurereport.Disks, "a copy of the disk of %s, which was started at %s", name(m.Text("node_id"), ""), m.Text("copy_addr"))
	}
	for seq, m := range s.acts(ctx, catalog.KindChainRecover, s.first, size) {
		for _, id := range fields.Texts[string](m, "lost_peers") {
			s.nodes[id] = true
			if !s.stated.Clears(id, seq) {
				s.addRemainder(erasurereport.Disks, "the disk of %s, which the recovery at entry %d gave up", name(id, ""), seq)
			}
		}
		if seq > s.last {
			s.epochs = append(s.epochs, m.Number("epoch"))
		}
		if m.Has("founder") {
			s.restored = seq
			s.add("the backup from which the cluster was restored at entry %d", seq)
		}
	}
	for _, m := range s.memberList("") {
		outsider := m.Suffrage == "none" && !s.nodes[m.NodeID] && !s.store.view().Removed(m.NodeID)
		if outsider && !s.stated.Clears(m.NodeID, size) {
			s.addRemainder(erasurereport.Disks, "the disk of %s, which isn't a member, but may have fetched entries in order to join", name(m.NodeID, m.Name))
		}
	}
}

// configurations names the destinations that may have received the entries, and returns the archives that may have.
func (s *copySearch) configurations(ctx context.Context) (archives []string) {
	sources := s.sourcesInChain(ctx)
	if s.incomplete {
		s.addKnownDestinations(sources)
	}
	erasure := sync.OnceValue(func() forward.Erasure { return s.erasure(ctx) })
	for _, source := range slices.Sorted(maps.Keys(sources)) {
		if location, ok := strings.CutPrefix(source, archiveSource); ok {
			archives = append(archives, location)
			continue
		}
		name, target, settings, ok := parseForwardSource(source)
		if !ok {
			continue
		}
		switch s.received(ctx, name, settings, erasure()) {
		case forward.Confirmed:
			s.addRemainder(erasurereport.Forwarded, "the destination %s at %s, to which the entries were forwarded", name, target)
		case forward.Unconfirmed:
			s.addRemainder(erasurereport.Forwarded, "the destination %s at %s, if it got entries that it has not confirmed", name, target)
		case forward.Unattributed:
			s.addRemainder(erasurereport.Forwarded, "destinations of other workspaces, if you also selected entries there: redact one such entry again to see them")
		case forward.NotSent:
		}
	}
	return archives
}

// erasure describes the erased entries for the forwarder. It reads the chain.
func (s *copySearch) erasure(ctx context.Context) forward.Erasure {
	return forward.Erasure{
		First: s.first,
		Last:  s.last,
		Names: s.store.view().Gates().HadErasableNames(),
		Scope: s.operator.acts.ScopeOf(ctx, s.first, s.last, s.workspaces),
	}
}

// received says whether a destination may have the payloads.
func (s *copySearch) received(ctx context.Context, name, settings string, e forward.Erasure) forward.Delivery {
	delivery := s.forwarder.Received(ctx, name, settings, e)
	if delivery >= forward.Unconfirmed || s.restored == 0 {
		return delivery
	}
	if s.restored < s.last { // the lost entries may have recorded other settings, while the payloads still existed
		return s.forwarder.MayHaveSelected(name, settings, e)
	}
	return max(delivery, s.forwarder.SelectsErased(ctx, name, settings, e))
}

// sourcesInChain returns the settings that nodes had between the first entry and the last redaction: see recordedSources.
// Before the first entry, only the newest settings of each node in s.nodes count.
func (s *copySearch) sourcesInChain(ctx context.Context) map[string]bool {
	sources := make(map[string]bool)
	for seq, m := range s.acts(ctx, catalog.KindBootConfig, 0, s.last) {
		id := m.Text("node_id")
		if seq > s.first || s.nodes[id] {
			for _, source := range fields.Texts[string](m, "sources") {
				sources[source] = true
			}
		}
		if seq < s.first {
			delete(s.nodes, id)
			if len(s.nodes) == 0 {
				break
			}
		}
	}
	return sources
}

// addKnownDestinations adds the destinations that the forwarder knows to a set of sources. Its positions still have
// the names of former destinations.
func (s *copySearch) addKnownDestinations(sources map[string]bool) {
	current := s.forwarder.Status()
	for _, d := range current {
		sources[forwardSource(d.Name, d.Target, d.Settings)] = true
	}
	for name := range s.forwarder.Get() {
		isCurrent := slices.ContainsFunc(current, func(d nodeapi.Destination) bool { return d.Name == name })
		if !isCurrent {
			sources[forwardSource(name, "an unknown address", "")] = true
		}
	}
}
