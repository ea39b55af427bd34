package health

import (
	"fmt"
	"slices"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// These values of StatusResponse.unusable_files have their own remedies. All others name the flag of a file.
const (
	// SettingSecret means that the node's cluster file lacks the secret in force.
	SettingSecret = "--cluster (outdated)"
	// SettingSeeds means that no seed leads to a member.
	SettingSeeds = "--seeds"
	// SettingDataDir means that a start wouldn't find the node's data.
	SettingDataDir = "--data-dir"
)

// unusableFiles reports the files and settings that would fail at a node's next start, or for a new node. It also reports
// nodes that have lost their hooks or destinations to an empty file.
func unusableFiles(c *cluster) (out []Problem) {
	for _, n := range c.nodes {
		flags := n.own.GetUnusableFiles()
		for _, flag := range flags {
			reported := flag == SettingSecret && (slices.Contains(flags, "--cluster") || c.hasOutdatedAuthority())
			if !reported {
				out = append(out, unusableFile(n, flag))
			}
		}
	}
	return out
}

// hasOutdatedAuthority reports whether another problem already says to copy the newest cluster file.
func (c *cluster) hasOutdatedAuthority() bool {
	return slices.ContainsFunc(c.upkeep().GetRunningOut(), func(item *exonodev1.RunningOut) bool {
		return item.GetSubject() == "an outdated cluster file"
	})
}

func unusableFile(n *node, flag string) Problem {
	const logged = `Its log has the reason, after "would fail at the next start". `
	p := Problem{Code: CodeFileUnusable, Severity: Notice, Node: n.title()}
	switch {
	case flag == SettingSecret:
		p.Text = fmt.Sprintf("the cluster file of %s lacks the current secret, so a new node couldn't join with it", n.title())
		p.Remedy = "Replace it with the file that `exonode cluster rotate-secret` or `exonode restore` wrote last. Nodes need no restart."
	case flag == SettingSeeds:
		p.Text = fmt.Sprintf("none of the --seeds of %s leads to a member, so a new node with its settings wouldn't find the cluster", n.title())
		p.Remedy = "Put the members' peer addresses into --seeds; `exonode status --details` lists them. Unless they are in the config file, restart the node."
	case flag == SettingDataDir:
		p.Severity = Warning
		p.Text = fmt.Sprintf("%s couldn't open its data directory at its next start", n.title())
		p.Remedy = logged + "Put the directory back, or correct its permissions or the settings, before the node stops."
	case flag == "--config" || flag == "--archive":
		p.Text = fmt.Sprintf("%s wouldn't start again with its settings (%s)", n.title(), flag)
		p.Remedy = logged + "Correct the config file, or restore what it names, before the node's next start."
	case flag == "--forward" && len(n.own.GetDestinations()) == 0:
		p.Severity = Warning
		p.Text = fmt.Sprintf("%s has no destinations, since its --forward file is empty or invalid", n.title())
		p.Remedy = "Correct the file. Each destination then continues where it stopped. If you want no destinations, write {} in the file."
	default:
		p.Text = fmt.Sprintf("%s can't use the change in its %s file", n.title(), flag)
		if flag == "--forward" || flag == "--hooks" {
			p.Text += ", or in a file that it names"
		}
		p.Remedy = `Its log has the reason, after "failed to use a replaced file", "would fail at the next start" or "has become empty". ` +
			"Correct the file soon: a node keeps the old settings only until its next start."
	}
	return p
}
