package datadir

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The checksum list is text. After the header, each line has two checksums and a name. The file must match
// one of them: the first is that of its newest content, the second that of the content it replaces. The
// last line is the checksum of all previous lines. A checksum is the first 8 bytes of SHA-256, in hex.
//
//	exonode-sums/1
//	5c1f0e2a9b7d3344 5c1f0e2a9b7d3344 identity/node.key
//	0b6d27c1e8f49a50 77e0a1b3c5d2f698 signed/cosign.json
//	e3a9c04417b8d265
const sumsHeader = "exonode-sums/1\n"

const sumSize = 16

// sumEntry has the checksums that a file may have. current is that of its content, as far as this process knows.
type sumEntry struct{ current, other string }

func sumOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:sumSize/2])
}

func encodeSums(listed map[string]sumEntry) []byte {
	b := []byte(sumsHeader)
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		b = fmt.Appendf(b, "%s %s %s\n", listed[name].current, listed[name].other, name)
	}
	return fmt.Appendf(b, "%s\n", sumOf(b))
}

// decodeSums accepts only what encodeSums writes.
func decodeSums(b []byte) (listed map[string]sumEntry, ok bool) {
	listed = make(map[string]sumEntry)
	for line := range strings.Lines(string(b)) {
		if f := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 3); len(f) == 3 {
			listed[f[2]] = sumEntry{f[0], f[1]}
		}
	}
	return listed, bytes.Equal(encodeSums(listed), b)
}
