package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/textfile"
	"github.com/exonode/exonode/node"
)

// Commands recognise Exonode's files by their content, to explain a mix-up such as a policy in place of a trust file.

// fileSort is a sort of file, as messages name it.
type fileSort string

const (
	sortPolicy      fileSort = "a policy (rules for approvals and access)"
	sortTrust       fileSort = "a trust file (the keys from `exonode trust export`)"
	sortCluster     fileSort = "a cluster file (from `exonode init`)"
	sortToken       fileSort = "a token"
	sortKey         fileSort = "a private key"
	sortCertificate fileSort = "a certificate"
	sortCheckpoint  fileSort = "a checkpoint (from `exonode checkpoint`)"
	sortReceipt     fileSort = "a receipt (from `exonode receipt`)"
	sortExport      fileSort = "an export (from `exonode export`)"
	sortExtract     fileSort = "an extract (from `exonode export` with a filter)"
	sortBackup      fileSort = "a backup (from `exonode backup`)"
	sortDirectory   fileSort = "a directory"
	sortDataDir     fileSort = "a node's data directory"
	sortPayload     fileSort = "a payload in JSON"
	sortEvents      fileSort = "a file of events"
	sortReport      fileSort = "the directory of a report"
	sortLog         fileSort = "a log's URL or directory"
	sortSeries      fileSort = "the directory of a series of backups"
	sortState       fileSort = "a directory for the monitor's state"
	sortScenario    fileSort = "a scenario"
	sortFindings    fileSort = "the --json output of an earlier run"
	sortOther       fileSort = "a file" // of none of the other sorts
)

// noFiles are the sorts that no regular file has, whatever it contains.
var noFiles = []fileSort{sortDataDir, sortReport, sortLog, sortSeries, sortState, sortPayload}

// accepted has the sorts that each input accepts. Messages name the first. A key is a flag, a command with a
// flag, or a command with an argument as its usage line names it.
var accepted = map[string][]fileSort{
	"--trust": {sortTrust}, "--witnesses": {sortTrust}, "--witness-logs": {sortTrust},
	"--policy": {sortPolicy}, "--cluster": {sortCluster}, "--authority-from": {sortCluster}, "--token-file": {sortToken},
	"--key-file": {sortKey}, "--sign": {sortKey}, "--client-key": {sortKey}, "--tls-key": {sortKey},
	"--tls-ca": {sortCertificate}, "--tls-cert": {sortCertificate}, "--client-cert": {sortCertificate},
	"--checkpoint": {sortCheckpoint}, "cluster recover --checkpoint": {sortCheckpoint, sortReceipt},
	"--file": {sortExport}, "submit --file": {sortEvents, sortExport, sortExtract}, "backup --after": {sortBackup},
	"verify --file": {sortExport, sortExtract}, "trust follow --file": {sortExport, sortExtract}, "--previous": {sortExtract},
	"--data-dir": {sortDataDir, sortDirectory}, "--data": {sortPayload},
	"--config": {"a file of settings in YAML"}, "--schema": {"a JSON Schema"},
	"--hooks": {"a hooks file"}, "--forward": {"a file of destinations"},
	"--identity": {"a file of private keys from age-keygen"},
	"--expect":   {"a file with one ID per line"},
	"--voucher":  {sortKey}, "--resume": {"the state file of an earlier run"},
	"--id-token-file": {"an ID token from the provider"}, "--access-token-file": {"an access token from the provider"},
	"audit code --against": {sortFindings}, "audit run --against": {sortFindings},
	"backup --series": {sortSeries, sortDirectory}, "monitor --state": {sortState, sortDirectory},

	"receipt verify FILE": {sortReceipt}, "evidence verify FILE": {"an evidence file"},
	"key register FILE": {sortKey}, "key vouch KEYFILE": {sortKey}, "token register FILE": {sortCertificate},
	"audit verify DIR":     {sortReport, sortDirectory},
	"backup verify BACKUP": {sortBackup, sortDirectory}, "restore BACKUP": {sortBackup, sortDirectory},
	"policy check FILE": {sortPolicy}, "policy amend FILE": {sortPolicy}, "policy diff FILE": {sortPolicy},
	"policy try FILE": {sortPolicy}, "policy explain FILE": {sortPolicy},
	"monitor URL|DIRECTORY": {sortLog, sortDirectory}, "anchor URL|DIRECTORY": {sortLog, sortDirectory},
	"anchor verify URL|DIRECTORY": {sortLog, sortDirectory},

	// These also take a built-in name, such as github or ci. A directory of that name is no mistake.
	"--mapping":  {"a mapping", sortDirectory},
	"--scenario": {sortScenario, sortDirectory}, "chaos run SCENARIO": {sortScenario, sortDirectory},
}

// wrongFlagFile says what the file at path is and what a command's flag needs. It returns "" if the file may be right.
// The command is given by its words, such as "backup verify", and the flag with its dashes.
func wrongFlagFile(command, flag, path string) string {
	want, special := accepted[command+" "+flag]
	if !special {
		want = accepted[flag]
	}
	if command == "audit report" && flag == "--file" && filepath.Base(path) == "entries.jsonl" {
		want = append(slices.Clip(want), sortExtract) // that of another report
	}
	return wrongSort(path, flag, want)
}

// wrongArgumentFile is like wrongFlagFile, for the argument that has the given name in the command's usage line.
func wrongArgumentFile(command, name, path string) string {
	return wrongSort(path, "`exonode "+command+"`", accepted[command+" "+name])
}

func wrongSort(path, input string, want []fileSort) string {
	if len(want) == 0 {
		return ""
	}
	got := sortOf(path)
	if got == "" || slices.Contains(want, got) || got == sortOther && !slices.Contains(noFiles, want[0]) {
		return ""
	}
	if got == sortPayload {
		path = "the value"
	}
	return fmt.Sprintf("%s is %s, but %s needs %s", path, got, input, want[0])
}

// SpareEvidence refuses an --out that would replace a proof with a trust file.
func SpareEvidence(path string) error {
	evidence := []fileSort{sortExtract, sortExport, sortReceipt, sortBackup, sortCheckpoint}
	if sort := sortOf(path); slices.Contains(evidence, sort) {
		return Usagef("%s is %s, which --out would replace: give another file", path, sort)
	}
	return nil
}

// sortOf recognises a file by its content. It returns "" for a missing file, and for a pipe, which can be read
// only once.
func sortOf(path string) fileSort {
	info, err := os.Stat(path)
	switch {
	case strings.HasPrefix(path, "{") && json.Valid([]byte(path)):
		return sortPayload
	case err != nil:
		return ""
	case info.IsDir():
		if _, err := os.Stat(filepath.Join(path, "FORMAT")); err == nil {
			return sortDataDir
		}
		return sortDirectory
	case !info.Mode().IsRegular():
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	start, _ := io.ReadAll(io.LimitReader(textfile.Reader(f), 1<<20)) // what could be read is enough for a guess
	return sortOfText(start)
}

func sortOfText(b []byte) fileSort {
	begins := func(s string) bool { return bytes.HasPrefix(b, []byte(s)) }
	has := func(s string) bool { return bytes.Contains(b, []byte(s)) }
	var head struct{ Format string }
	_ = json.NewDecoder(bytes.NewReader(b)).Decode(&head) // other text has no format
	key := has("PRIVATE KEY-----")
	certificate := has("CERTIFICATE-----")
	switch {
	case begins("exonode-backup/"):
		return sortBackup
	case begins("exonode-export/"), strings.HasPrefix(head.Format, "exonode-export/"):
		return sortExport
	case strings.HasPrefix(head.Format, "exonode-extract/"):
		return sortExtract
	case head.Format == node.ClusterFormat, head.Format == node.AuthorityClusterFormat:
		return sortCluster
	case begins("c2sp.org/tlog-proof"):
		return sortReceipt
	case begins("exo_"):
		return sortToken
	case begins("-----BEGIN ") && key && !certificate:
		return sortKey
	case begins("-----BEGIN ") && certificate && !key:
		return sortCertificate
	}
	if _, err := checkpoint.ParsePolicy(b); err == nil {
		return sortTrust
	}
	if _, err := checkpoint.ParseNote(b); err == nil {
		return sortCheckpoint
	}
	if _, err := policyfile.Parse(b); err == nil && has(":") {
		return sortPolicy
	}
	return sortOther
}
