package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// forgedFrom has the chain that is forged, and the keys of its nodes.
const forgedFrom = "testdata/released/51b0d3d/"

// Entries of that chain.
const (
	atConfig     = 1
	atGovernance = 2
	atCheckpoint = 35
	atEvent      = 60 // an artifact.store without a verdict; entry 36 has the ID a1
	atVerdict    = 76
	atRequest    = 77
	atHold       = 79
	atApproval   = 80
	atReport     = 82 // of an operation with a permit
	atApproved   = 91
	atRegistered = 92 // an event of a registered kind
	atNodeEvent  = 93 // the last entry
)

// forgedEntry changes one entry. The chain ends after the next one.
type forgedEntry struct {
	name string
	at   uint64
	// change comes before the entry's envelope is hashed, and spoil after that. Either may be nil.
	change func(*chain.Entry)
	spoil  func(*chain.Header, *chain.Record)
	// reason is a part of the problem that all commands must name.
	reason string
}

func header(change func(*chain.Header)) func(*chain.Entry) {
	return func(e *chain.Entry) { change(&e.Header) }
}

func inPayload(from, to string) func(*chain.Entry) {
	return func(e *chain.Entry) {
		e.Envelope.Payload = bytes.Replace(e.Envelope.Payload, []byte(from), []byte(to), 1)
	}
}

func (f *forger) forgeries() []forgedEntry {
	// recorded replaces the checkpoint in an entry with one that the first signers have signed.
	recorded := func(signers int, change func(*chain.Hash)) func(*chain.Entry) {
		return func(e *chain.Entry) {
			var p struct{ Note string }
			f.check(json.Unmarshal(e.Envelope.Payload, &p))
			c := sure(checkpoint.ParseNote([]byte(p.Note))).Checkpoint
			was := c.Root
			change(&c.Root)
			note := f.sign(c)
			note.Signatures = note.Signatures[:signers]
			inPayload(was.String(), c.Root.String())(e)
			e.Envelope.Payload = regexp.MustCompile(`"note":"[^"]*"`).ReplaceAllLiteral(e.Envelope.Payload, append([]byte(`"note":`), sure(json.Marshal(string(note.Bytes())))...))
		}
	}
	return []forgedEntry{
		// IDs and schemas
		{"a repeated ID", atEvent, header(func(h *chain.Header) { h.ID = "a1" }), nil, "the workspace, source and id of entry 36"},
		{"a repeated ID of an act", atNodeEvent, header(func(h *chain.Header) { h.ID = f.entry(14).Header.ID }), nil, "the workspace, source and id of entry 14"},
		{"a payload that breaks its schema", atEvent, inPayload(`"size":25`, `"size":"25"`), nil, `field "size": want integer, got string`},
		{"an empty payload", atEvent, func(e *chain.Entry) { e.Envelope.Payload = nil }, nil, "got no payload"},
		{"an unknown kind", atEvent, header(func(h *chain.Header) { h.Kind, h.SchemaVersion = "artifact.stored", 0 }), nil, `unknown kind: "artifact.stored"`},
		{"a reserved kind", atEvent, header(func(h *chain.Header) { h.Kind = "chain.other" }), nil, "chain.other in workspace default"},
		{"a wrong schema version", atRegistered, header(func(h *chain.Header) { h.SchemaVersion++ }), nil, "schema version 2, the catalog has 1"},

		// Verdicts, rights and approvals
		{"a wrong verdict", atVerdict, header(func(h *chain.Header) { h.Verdict.Effective[0]++ }), nil, "a verdict that does not follow from the policy"},
		{"a missing verdict", atVerdict, header(func(h *chain.Header) { h.Verdict = nil }), nil, "has no verdict"},
		{"a denied event that was sealed", atVerdict, header(func(h *chain.Header) { h.Verdict.Decision = chain.Deny }), nil, "with decision 4"},
		{"a verdict of an unknown profile", atVerdict, header(func(h *chain.Header) { h.Verdict.Profile = "other/1" }), nil, `profile "other/1"`},
		{"an event without the right", atEvent, header(func(h *chain.Header) { h.Principal = "reader" }), nil, "reader"},
		{"an act without the right", atHold, header(func(h *chain.Header) { h.Principal = "submitter" }), nil, "submitter"},
		{"an event on behalf of another", atEvent, header(func(h *chain.Header) { h.OnBehalfOf = "operator" }), nil, "behalf"},
		{"an unregistered key", atEvent, header(func(h *chain.Header) { h.ClientKeyID = "0123456789abcdef" }), nil, "0123456789abcdef"},
		{"a request with a later deadline", atRequest, inPayload(`"expires_at":17`, `"expires_at":18`), nil, "does not match its verdict"},
		{"an approval with a wrong signature", atApproval, inPayload(`"signature":"fe`, `"signature":"ff`), nil, "signature"},
		{"another event than was approved", atApproved, inPayload(`"config.mutate"`, `"tool.execute"`), nil, "is not the event of request 89"},
		{"another operation than was permitted", atReport, header(func(h *chain.Header) { h.Subject = "other" }), nil, "does not follow from the policy"},

		// Entries that the cluster itself writes
		{"a checkpoint of another tree", atCheckpoint, recorded(4, func(root *chain.Hash) { root[0]++ }), nil, "its checkpoint has root"},
		{"a checkpoint without a quorum", atCheckpoint, recorded(2, func(*chain.Hash) {}), nil, "1 of 3 voters signed it"},
		{"a configuration from a node", atConfig, header(func(h *chain.Header) { h.SealingNode = f.entry(atEvent).Header.SealingNode }), nil, "which only the cluster itself writes"},
		{"a reserved source", atNodeEvent, header(func(h *chain.Header) { h.Source = f.entry(atConfig).Header.Source }), nil, "from source exonode:cluster"},
		{"a wrong beginning", atGovernance, header(func(h *chain.Header) { h.Kind = "cluster.leader" }), nil, "want governance.genesis"},
		{"a second genesis", atNodeEvent, header(func(h *chain.Header) { h.Kind = "chain.genesis" }), nil, "a second genesis"},

		// The chain's structure
		{"a time that runs backwards", atEvent, header(func(h *chain.Header) { h.Time = f.entry(atEvent-1).Header.Time - 1 }), nil, "the time of the previous entry"},
		{"an epoch without a recovery", atEvent, header(func(h *chain.Header) { h.Epoch++ }), nil, "the epoch changes from 0 to 1"},
		{"an entry of another chain", atEvent, header(func(h *chain.Header) { h.ChainID[0]++ }), nil, "chain id is"},
		{"a payload missing without a redaction", atEvent, nil, func(_ *chain.Header, r *chain.Record) { r.Envelope = nil }, "no chain.redact entry names it"},
		{"a missing payload of an act", atHold, nil, func(_ *chain.Header, r *chain.Record) { r.Envelope = nil }, "can't be redacted"},
		{"a missing pending event", atRequest, nil, func(_ *chain.Header, r *chain.Record) { r.Beside = nil }, "no chain.redact entry names it"},
		{"an altered payload", atEvent, nil, func(_ *chain.Header, r *chain.Record) {
			r.Envelope = bytes.Replace(r.Envelope, []byte("h25"), []byte("h52"), 1)
		}, "hash"},
		{"an altered pending event", atRequest, nil, func(_ *chain.Header, r *chain.Record) {
			r.Beside = bytes.Replace(r.Beside, []byte("echo"), []byte("halt"), 1)
		}, "hash"},
		{"a loss with the verdict of a hold", atHold, func(e *chain.Entry) {
			e.Header.Kind, e.Envelope.Payload = chain.LossKind, []byte(`{"ranges":[{"first":60,"last":60,"headers":false}],"reason":""}`)
		}, nil, "does not follow from the policy"},
		{"a loss that covers a later entry", atHold, func(e *chain.Entry) {
			e.Header.Kind, e.Envelope.Payload = chain.LossKind, []byte(`{"ranges":[{"first":60,"last":80,"headers":false}],"reason":""}`)
		}, nil, "not an earlier entry"},
		{"a broken link", atEvent, nil, func(h *chain.Header, _ *chain.Record) { h.Previous[0]++ }, "links to"},
	}
}

// TestForgedChains checks that all commands that verify a chain reject the same chains, for the same
// reason. The forger has the keys of all nodes, so hashes and checkpoints reveal nothing.
func TestForgedChains(t *testing.T) {
	f := newForger()
	f.test(t, f.forgeries())
}

// testForgedSweeps is TestForgedChains for a chain with sweeps, which TestThirteenMonths makes. verify.py must
// reject these forgeries too. keys is a pattern for the nodes' key files.
func testForgedSweeps(t *testing.T, exported, trust, keys string) {
	var files [][]byte
	for _, name := range sure(filepath.Glob(keys)) {
		files = append(files, sure(os.ReadFile(name)))
	}
	f := forgerOf(exported, trust, files)
	// find returns the last entry of a kind, but not the chain's last one.
	find := func(kind, workspace string) (seq uint64) {
		for seq = f.last() - 1; f.entry(seq).Header.Kind != kind || f.entry(seq).Header.Workspace != workspace; seq-- {
		}
		return seq
	}
	atSweep := find(chain.ExpireKind, "system")
	sweep := func(change func(*chain.Sweep)) func(*chain.Entry) {
		return func(e *chain.Entry) {
			s := sure(e.Sweep())
			change(s)
			e.Envelope.Payload = s.Encode()
		}
	}
	drop := func(_ *chain.Header, r *chain.Record) { r.Envelope = nil }
	f.whole = true
	forgeries := []forgedEntry{
		{"a later cut-off", atSweep, sweep(func(s *chain.Sweep) { s.Rules[0].Before++ }), nil, "but the policy's are"},
		{"a rule that the policy lacks", atSweep, sweep(func(s *chain.Sweep) { s.Rules[0].What = "*" }), nil, "but the policy's are"},
		{"a sweep without an exception", atSweep, sweep(func(s *chain.Sweep) { s.Rules = slices.Delete(s.Rules, 1, 2) }), nil, "but the policy's are"},
		{"a sweep without a hold", atSweep, sweep(func(s *chain.Sweep) { s.Holds = s.Holds[1:] }), nil, "legal holds in force"},
		{"a sweep without a listed entry", atSweep, sweep(func(s *chain.Sweep) { s.Open = s.Open[1:] }), nil, "a hold lists"},
		{"a sweep ahead of the checkpoints", atSweep, sweep(func(s *chain.Sweep) {
			s.Clock++
			for i := range s.Rules {
				s.Rules[i].Before += min(s.Rules[i].Before, 1)
			}
		}), nil, "final checkpoints have reached"},
		{"a sweep with a second meaning", atSweep, inPayload(`{"size"`, `{"Size":1,"size"`), nil, "canonical form"},
		{"a payload missing before its time", find("other.trace", "debug"), nil, drop, "no chain.expire entry covers it"},
		{"a held payload missing", f.first("suspect"), nil, drop, "no chain.expire entry covers it"},
	}
	f.test(t, forgeries)
	t.Run("verify.py", func(t *testing.T) {
		for _, test := range forgeries {
			dir := t.TempDir()
			f.write(dir, test)
			if out, err := verifyPy(t, filepath.Join(dir, "chain.bin")); err == nil || !strings.Contains(out, fmt.Sprintf("entry %d:", test.at)) || !strings.Contains(out, "sweep") {
				t.Errorf("%s: %v: %s", test.name, err, out)
			}
		}
	})
}

// test checks that all commands accept the genuine chain, and reject each forgery. With -short,
// only every eighth forgery goes to all commands, and the others only to verify.
func (f *forger) test(t *testing.T, forgeries []forgedEntry) {
	genuine := t.TempDir()
	f.write(genuine, forgedEntry{at: f.last()})
	for _, args := range verifyingCommands(genuine) {
		if status, out := runForged(t, args); status != 0 {
			t.Fatalf("the genuine chain: %v: exit status %d\n%s", args, status, out)
		}
	}

	for n, test := range forgeries {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			f.write(dir, test)
			var entry *regexp.Regexp
			var reason string
			commands := verifyingCommands(dir)
			if testing.Short() && n%8 != 0 {
				commands = commands[:1]
			}
			for i, args := range commands {
				if args[0] == "audit" && args[1] == "verify" {
					f.forgeReport(dir, genuine)
				}
				status, out := runForged(t, args)
				if i == 0 {
					entry, reason = firstProblem(t, out, test)
				}
				if status != 1 || !entry.MatchString(out) || !strings.Contains(cli.PlainText(errors.New(strings.ReplaceAll(out, "problem    ", "problem: "))), reason) {
					t.Errorf("%s %s: exit status %d, want 1, %q and %q:\n%s", args[0], args[1], status, entry, reason, out)
				}
				for _, made := range []string{"data", "report"} {
					if _, err := os.Stat(filepath.Join(dir, made)); args[len(args)-1] == filepath.Join(dir, made) && !errors.Is(err, fs.ErrNotExist) {
						t.Errorf("%s leaves the directory %s behind", args[0], made)
					}
				}
			}
		})
	}
}

// verifyingCommands returns the command lines for the files in a directory. A directory that a command
// creates is its last argument.
func verifyingCommands(dir string) [][]string {
	in := func(name string) string { return filepath.Join(dir, name) }
	return [][]string{
		{"verify", "--file", in("chain.bin"), "--checkpoint", in("checkpoint.txt"), "--trust", in("policy.txt"), "--full-coverage"},
		{"backup", "verify", in("chain.backup"), "--trust", in("policy.txt")},
		{"backup", "verify", "-", "<", in("chain.backup")},
		{"restore", "--join", in("chain.backup"), "--trust", in("policy.txt"), "--data-dir", in("data")}, // a founder depends on the clock
		{"audit", "report", "--file", in("chain.bin"), "--checkpoint", in("checkpoint.txt"), "--from", "2020-01-01", "--to", "2100-01-01", "--payloads", "all", "--out", in("report")},
		{"audit", "verify", in("report"), "--trust", in("policy.txt")},
	}
}

// runForged returns a command's exit status and all its output.
func runForged(t *testing.T, args []string) (int, string) {
	var out bytes.Buffer
	var stdin []byte
	if n := len(args) - 2; args[n] == "<" {
		args, stdin = args[:n], sure(os.ReadFile(args[n+1]))
	}
	status := run(t.Context(), args, bytes.NewReader(stdin), &out, &out)
	return status, out.String()
}

// firstProblem returns the first bad entry and its problem from the output of verify. It leaves out the
// names of packages, as error messages do.
func firstProblem(t *testing.T, out string, test forgedEntry) (entry *regexp.Regexp, reason string) {
	m := regexp.MustCompile(`first bad +entry (\d+) .*\n +problem +(.*)`).FindStringSubmatch(out)
	if m == nil || !strings.Contains(m[2], test.reason) {
		t.Fatalf("verify does not say %q:\n%s", test.reason, out)
	}
	return regexp.MustCompile(`entry ` + m[1] + `\b`), cli.PlainText(errors.New(m[2]))
}

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// forger rewrites a chain.
type forger struct {
	records []chain.Record
	policy  *checkpoint.Policy
	// signers are the log and its voters, in this order.
	signers []*checkpoint.Signer
	// whole keeps the rest of the chain after a forged entry, since its sweeps explain earlier entries.
	whole bool
}

func (*forger) check(err error) { sure(0, err) }

// newForger returns a forger of the chain in forgedFrom.
func newForger() *forger {
	var keys [][]byte
	files := tar.NewReader(sure(gzip.NewReader(bytes.NewReader(sure(os.ReadFile(forgedFrom + "city.tar.gz"))))))
	for file, err := files.Next(); err != io.EOF; file, err = files.Next() {
		if is, _ := path.Match("city/*/keys/*.key", sure(file, err).Name); is {
			keys = append(keys, sure(io.ReadAll(files)))
		}
	}
	f := forgerOf(forgedFrom+"chain.bin", forgedFrom+"policy.txt", keys)
	f.policy.Size = atCheckpoint // so that it fits shorter chains
	return f
}

// forgerOf returns a forger of an export, given its trust file and the contents of its nodes' key files.
func forgerOf(exported, trust string, keyFiles [][]byte) *forger {
	f := &forger{policy: sure(checkpoint.ParsePolicy(sure(os.ReadFile(trust))))}
	r := sure(export.NewReader(bytes.NewReader(sure(os.ReadFile(exported)))))
	for rec, err := range r.Records(context.Background(), 0, r.Size()) {
		f.check(err)
		f.records = append(f.records, chain.Record{Sequence: rec.Sequence, Header: bytes.Clone(rec.Header), Envelope: bytes.Clone(rec.Envelope), Beside: bytes.Clone(rec.Beside)})
	}

	keys := make(map[string]ed25519.PrivateKey) // by public key
	for _, file := range keyFiles {
		block, _ := pem.Decode(file)
		key := sure(x509.ParsePKCS8PrivateKey(block.Bytes)).(ed25519.PrivateKey)
		keys[string(key.Public().(ed25519.PublicKey))] = key
	}
	log := f.policy.Logs[0].Key
	f.signers = append(f.signers, sure(checkpoint.NewLogSigner(log.Name, keys[string(log.Public)])))
	for _, w := range f.policy.Witnesses {
		f.signers = append(f.signers, sure(checkpoint.NewCosigner(w.Key.Name, keys[string(w.Key.Public)])))
	}
	return f
}

func (f *forger) entry(seq uint64) chain.Entry { return sure(f.records[seq].Decode()) }

func (f *forger) last() uint64 { return uint64(len(f.records)) - 1 }

// first returns the first entry of a source.
func (f *forger) first(source string) (seq uint64) {
	for f.entry(seq).Header.Source != source {
		seq++
	}
	return seq
}

// sign returns a final checkpoint.
func (f *forger) sign(c checkpoint.Checkpoint) *checkpoint.Note {
	note := &checkpoint.Note{Checkpoint: c}
	for _, s := range f.signers {
		note.Add(sure(s.Sign(&c, uint64(f.entry(f.last()).Header.Time/1e9))))
	}
	sure(f.policy.Verify(note))
	return note
}

// forge returns the forged chain, with the links that follow from the change.
func (f *forger) forge(how forgedEntry) []chain.Record {
	records := slices.Clone(f.records)
	if !f.whole {
		records = records[:min(how.at+2, f.last()+1)]
	}
	for i := how.at; i < uint64(len(records)); i++ {
		rec, e := &records[i], f.entry(i)
		h := &e.Header
		h.Previous = chain.HeaderHash(records[i-1].Header)
		if i == how.at && how.change != nil {
			how.change(&e)
			rec.Envelope = sure(e.Envelope.MarshalBinary())
			h.Envelope.Hash, h.Envelope.Size = chain.EnvelopeHash(rec.Envelope), uint64(len(e.Envelope.Payload))
		}
		if i == how.at && how.spoil != nil {
			how.spoil(h, rec)
		}
		rec.Header = sure(h.MarshalBinary())
	}
	return records
}

// write writes a forged chain as an export and as a backup, with its checkpoint and the trust policy.
func (f *forger) write(dir string, how forgedEntry) {
	records := f.forge(how)
	var tree chain.Tree
	for _, rec := range records {
		tree.Append(rec.Header, nil)
	}
	id, note := f.entry(0).Header.ChainID, f.sign(checkpoint.Checkpoint{Origin: f.policy.Logs[0].Key.Name, Size: tree.Size(), Root: tree.Root()})

	var exported, backedUp bytes.Buffer
	x := sure(export.NewWriter(&exported, export.Binary, export.Info{ChainID: id, To: tree.Size()}))
	b := sure(backup.NewWriter(&backedUp, chain.Start{ChainID: id}))
	f.check(b.Section(tree.Size(), note))
	for _, rec := range records {
		e := sure(rec.Decode())
		f.check(errors.Join(x.Write(&rec), b.Write(&e)))
	}
	f.check(errors.Join(x.Close(), b.Close()))
	for name, data := range map[string][]byte{
		"chain.bin": exported.Bytes(), "chain.backup": backedUp.Bytes(), "checkpoint.txt": note.Bytes(), "policy.txt": []byte(f.policy.String()),
	} {
		f.check(os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
}

// forgeReport copies the genuine report, and puts the forged chain into it. It keeps a report that
// exists: that is the better forgery.
func (f *forger) forgeReport(dir, genuine string) {
	report := filepath.Join(dir, "report")
	if _, err := os.Stat(report); err == nil {
		return
	}
	f.check(os.CopyFS(report, os.DirFS(filepath.Join(genuine, "report"))))
	for _, name := range []string{"chain.bin", "checkpoint.txt"} {
		f.check(os.WriteFile(filepath.Join(report, "verify", name), sure(os.ReadFile(filepath.Join(dir, name))), 0o600))
	}
}
