package cli

import (
	"strings"

	"github.com/exonode/exonode/api"
)

// FlagGroup is a section of the flags in a command's help.
type FlagGroup struct {
	Title string
	Names []string
}

// FlagGroups arranges the help of commands that have many flags. A flag appears in the first group that names it.
// TestHelpLeadsWithCommonFlags fails if such a command is missing.
var FlagGroups = map[string][]FlagGroup{
	"audit report": {commonFlags("from to out payloads sample word")},
	"bench":        {commonFlags("quick addr nodes writers payload duration")},
	"chaos test":   {commonFlags("restart expect stop scenario seed duration nodes")},
	"check":        nodeFlags,
	"dev":          {commonFlags("nodes data-dir port policy principals tls")},
	"export":       {commonFlags("out format from to workspace complete"), filterGroup()},
	"hold add":     {commonFlags("reason workspace person dry-run"), filterGroup()},
	"init":         {commonFlags("people hosts protect policy name out")},
	"list":         {commonFlags("kind actor subject workspace from-time limit reverse"), filterGroup()},
	"redact":       {commonFlags("person subject reason dry-run"), filterGroup()},
	"serve":        nodeFlags,
	"source add": {
		commonFlags("via mapping url workspace"),
		flagGroup("Fields of records", "kind kind-from id-from actor-from subject-from time-from time-zone each"),
	},
	"submit": {
		commonFlags("kind data actor subject workspace id file wait"),
		flagGroup("Files", "raw data-lines preview check follow resume run acks"),
		flagGroup("Fields of raw records", "mapping kind-from id-from actor-from subject-from workspace-from time-from time-layout time-year time-zone varies"),
		flagGroup("Formats of raw records", "format each inner header columns json-columns last-column pattern continues skip"),
	},
	"tail": {commonFlags("kind workspace last after resume"), filterGroup()},
	"verify": {
		commonFlags("trust file data-dir checkpoint full-coverage"),
		flagGroup("Extracts", "details no-memory allow-incomplete previous expect-workspace expect-complete expect-from expect-to expect-kept allow-later-start"),
	},
}

// nodeFlags has all settings of a node.
var nodeFlags = []FlagGroup{
	commonFlags("cluster data-dir name bootstrap-expect seeds mdns api-listen"),
	flagGroup("TLS", "tls-names tls-cert tls-key"),
	flagGroup("Peers", "advertise peer-listen gossip-listen standby"),
	flagGroup("Access", "api-insecure api-open private-metrics public-log without-token kubernetes-account"),
	flagGroup("Storage", "archive archive-lock local-window segment-age scrub-interval no-repair"),
	flagGroup("Other systems", "forward hooks webhook-url webhook-format webhook-secret-file console-url"),
	flagGroup("Checkpoints and witnesses", "checkpoint-interval ml-dsa witnesses witness-logs witness-name"),
	flagGroup("Limits", "max-payload workspace-rate queue-bytes queue-events"),
	flagGroup("Upgrades and restores", "hold-rules rehearsal"),
	flagGroup("Raft", "timing raft-log snapshot-bytes snapshot-logs write-timeout"),
	flagGroup("Logging and debugging", "log-level log-format pprof chaos"),
}

func flagGroup(title, names string) FlagGroup { return FlagGroup{title, strings.Fields(names)} }

func commonFlags(names string) FlagGroup { return flagGroup("Common flags", names) }

func filterGroup() FlagGroup {
	g := flagGroup("More filters", "all-workspaces")
	for _, field := range api.FilterFields() {
		g.Names = append(g.Names, field.Flag)
	}
	return g
}
