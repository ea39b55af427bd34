// Package standby tells a standby from other members. A standby is a non-voter whose incarnation begins with a mark,
// so every member can read the role from Raft's configuration. docs/decisions/0030-standby.md has the reasons.
package standby

import "strings"

// mark replaces the first half of an incarnation's hex digits. It is part of the data format.
const mark = "57a4db11"

// Mark returns an incarnation with the mark.
func Mark(incarnation string) string { return mark + incarnation[len(mark):] }

// Marked reports whether an incarnation or a server ID has the mark. A standby keeps it after a promotion.
func Marked[ID ~string](id ID) bool {
	text := string(id)
	incarnation := text[strings.LastIndexByte(text, '.')+1:]
	return strings.HasPrefix(incarnation, mark)
}

// Is reports whether a server is a standby.
func Is[ID ~string](serverID ID, votes bool) bool { return !votes && Marked(serverID) }
