package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/plural"
)

// say describes an action for people.
func (a *Active) say(all []string) string {
	list := func(names []string) string {
		if len(names) == len(all) && len(all) > 1 && !slices.Contains(names, App) {
			return "all nodes"
		}
		if len(names) < 2 {
			return strings.Join(names, "")
		}
		return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
	}
	be := func(names []string, one, many string) string {
		if len(names) == 1 {
			return one
		}
		return many
	}
	nodes := list(a.Nodes)
	links := "links of " + nodes
	if len(a.groups) == 2 {
		links = "links of " + list(a.groups[0]) + " to " + list(a.groups[1])
	}
	switch a.Verb {
	case "partition":
		var parts []string
		for _, g := range a.groups {
			parts = append(parts, list(g))
		}
		return strings.Join(parts, " | ") + ": cut from each other"
	case "isolate":
		return nodes + " cut from the others"
	case "oneway":
		return fmt.Sprintf("what %s %s does not reach %s", list(a.groups[0]), be(a.groups[0], "sends", "send"), list(a.groups[1]))
	case "slow":
		if a.Jitter > 0 {
			return fmt.Sprintf("%s are %v to %v slower", links, a.Delay, a.Delay+a.Jitter)
		}
		return fmt.Sprintf("%s are %v slower", links, a.Delay)
	case "drop":
		return fmt.Sprintf("%s lose %.3g%%", links, 100*a.Part)
	case "reorder":
		return fmt.Sprintf("%s reorder %.3g%% of gossip", links, 100*a.Part)
	case "throttle":
		return fmt.Sprintf("%s carry %d bytes/s", links, a.Rate)
	case "reset":
		return fmt.Sprintf("connections of app to %s are reset", list(a.groups[1]))
	case loseAnswers:
		return fmt.Sprintf("%s %s some answers to new events", nodes, be(a.Nodes, "loses", "lose"))
	case verbRefuse:
		return fmt.Sprintf("%s %s events with status %d", nodes, be(a.Nodes, "refuses", "refuse"), a.Status)
	case hangConnects:
		return fmt.Sprintf("new connections to the API of %s don't open", nodes)
	case "kill":
		return nodes + " killed"
	case "pause":
		return nodes + " paused"
	case "disk":
		if a.Disk == "emfile" {
			return fmt.Sprintf("%s can open no more files and connections (EMFILE)", nodes)
		}
		what := map[string]string{"slow": fmt.Sprintf("is %v slower", a.Delay), "hang": "hangs", "eio": "fails (EIO)", "enospc": "is full (ENOSPC)"}[a.Disk]
		return fmt.Sprintf("the %s of %s %s", cmp.Or(string(a.Store), "disk"), nodes, what)
	case verbArchive:
		return a.sayArchive()
	case verbRollback:
		return "the cluster is rolled back to a snapshot"
	case verbCloneCluster:
		return "the cluster is down, and a clone from a snapshot redacts old events"
	case "clock":
		return fmt.Sprintf("the clock of %s is off by %v", nodes, a.Offset)
	case "crash":
		text := fmt.Sprintf("armed: %s %s %s", nodes, be(a.Nodes, "crashes", "crash"), a.Point)
		if a.After > 0 {
			text += fmt.Sprintf(", having passed it %s", plural.Of(a.After, "time"))
		}
		return text
	case "transfer":
		return "leadership goes to " + nodes
	case "start":
		return nodes + " started again"
	case "heal":
		return "healed everything"
	}
	return a.String()
}

// imitation says how the lab's fault differs from the real one, in brackets after a space, or returns "".
func (a *Action) imitation() string {
	switch {
	case a.link().Drop > 0:
		return " (imitated: gossip packets vanish, and TCP segments wait about as long as their retransmissions would)"
	case a.link().Cut && a.namesApp():
		return " (the application can still connect; to stop that too, use hang-connects)"
	case a.Verb == hangConnects:
		return " (this also resets the application's connections, and holds up the console's new ones)"
	}
	return ""
}

// crashedText describes which nodes of a crash action have reached their point.
func crashedText(a *Active, down []string) string {
	text := strings.Join(down, ", ") + " crashed " + string(a.Point)
	if rest := without(a.Nodes, down); len(rest) > 0 {
		text += "; armed: " + strings.Join(rest, ", ")
	}
	return text
}
