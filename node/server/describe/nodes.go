package describe

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/exonode/exonode/catalog"
)

// AboutNode reports whether the subject of an event may be the ID of a node.
func AboutNode(workspace, kind string) bool {
	family, _, _ := strings.Cut(kind, ".")
	return workspace == catalog.SystemWorkspace && (family == "cluster" || family == "mesh" || family == "discovery")
}

// Subject returns the subject of an event for people. A node's ID gets the name and address from the payload, as in
// "dublin at 10.0.0.2:7480 (ID)".
func Subject(workspace, kind, subject string, payload []byte) string {
	var p struct {
		Name   string `json:"name"`
		Addr   string `json:"peer_addr"`
		ToName string `json:"to_name"`
		ToAddr string `json:"to_peer_addr"`
	}
	if !AboutNode(workspace, kind) || json.Unmarshal(payload, &p) != nil {
		return subject
	}
	name := cmp.Or(p.Name, p.ToName)
	if name == "" {
		return subject
	}
	if addr := cmp.Or(p.Addr, p.ToAddr); addr != "" {
		name += " at " + addr
	}
	return name + " (" + subject + ")"
}
