package checkpoint

import (
	"cmp"
	"fmt"
	"strings"
)

// stepLabel is the first line of a step. Like possessionLabel, it starts no other signed message.
const stepLabel = "exonode key step v1"

// voterPrefix and a node's ID are the name of that node's cosigning keys.
const voterPrefix = "exonode/node/"

// Step announces the keys of a log after a change. The previous keys sign it, and so do the new ones.
// [Policy.Follow] verifies it. See docs/decisions/0036-steps.md.
type Step struct {
	// After is the Size of the log's previous step, or 0 if there is none.
	After uint64
	// Size is the number of entries when the change was confirmed, and Time is that of the newest one, in Unix nanoseconds.
	// The previous keys vouch for nothing later.
	Size uint64
	Time int64
	// Log is the log's key. Its name is the log's origin.
	Log Key
	// Voters has the keys of each voter: one of type Cosigner, and perhaps one of type MLDSACosigner. It is sorted by name.
	Voters [][]Key
	// Signatures aren't verified.
	Signatures []Signature
}

// Text returns the text to sign.
func (s *Step) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\nafter %d\nsize %d\ntime %d\nlog %s\n", stepLabel, s.After, s.Size, s.Time, s.Log.String())
	for _, keys := range s.Voters {
		fmt.Fprintln(&b, "voter", joinKeys(keys))
	}
	return b.String()
}

// Bytes returns the step in its file format: the text, an empty line, and the signatures.
func (s *Step) Bytes() []byte {
	b := append([]byte(s.Text()), '\n')
	for i := range s.Signatures {
		b = append(b, s.Signatures[i].Line()...)
	}
	return b
}

// ParseStep parses a step. It rejects everything that Bytes wouldn't write, and verifies no signature. The error wraps ErrFormat.
func ParseStep(b []byte) (*Step, error) {
	if len(b) > MaxNote {
		return nil, formatError("the step has %d bytes; the limit is %d", len(b), MaxNote)
	}
	text, signatures, found := strings.Cut(string(b), "\n\n")
	lines := strings.Split(text, "\n")
	if !found || len(lines) < 6 || lines[0] != stepLabel {
		return nil, formatError("want a step: the line %q, its numbers and keys, and an empty line", stepLabel)
	}
	s, err := parseStepLines(lines[1:])
	if err != nil {
		return nil, err
	}
	if s.Text() != text+"\n" {
		return nil, formatError("the step's lines have the wrong names or form")
	}
	if err := s.validate(); err != nil {
		return nil, err
	}
	if s.Signatures, err = ParseSignatures([]byte(signatures)); err != nil {
		return nil, err
	}
	return s, nil
}

// parseStepLines reads the values of the lines after the label. The caller checks their names.
func parseStepLines(lines []string) (*Step, error) {
	var numbers [3]uint64
	var keys [][]Key
	for i, line := range lines {
		name, value, _ := strings.Cut(line, " ")
		if i < len(numbers) {
			n, err := parseDecimal(value)
			if err != nil {
				return nil, formatError("the step's line %.20q: %w", name, err)
			}
			numbers[i] = n
			continue
		}
		list, err := parseKeys(strings.Split(value, " "))
		if err != nil {
			return nil, err
		}
		keys = append(keys, list)
	}
	return &Step{After: numbers[0], Size: numbers[1], Time: int64(numbers[2]), Log: keys[0][0], Voters: keys[1:]}, nil
}

func (s *Step) validate() error {
	if s.After >= s.Size {
		return formatError("the step at size %d claims to follow one at size %d", s.Size, s.After)
	}
	if s.Log.Type != Log {
		return formatError("the step's log key has type 0x%02x, want 0x01", byte(s.Log.Type))
	}
	previous := voterPrefix
	for _, keys := range s.Voters {
		name := keys[0].Name
		hasSecond := len(keys) == 2 && keys[1].Type == MLDSACosigner && keys[1].Name == name
		if keys[0].Type != Cosigner || len(keys) > 1 && !hasSecond {
			return formatError("the step's voter %q: want a key of type 0x04, and perhaps one of type 0x06 with the same name", name)
		}
		if !strings.HasPrefix(name, voterPrefix) || name <= previous {
			return formatError("the step's voter %q: want names that start with %s, in ascending order", name, voterPrefix)
		}
		previous = name
	}
	return nil
}

// SignStep signs a step. The caller must have checked that the chain has the step's keys.
func (s *Signer) SignStep(step *Step) (Signature, error) {
	signature, err := s.signMessage([]byte(step.Text()))
	return Signature{Name: s.key.Name, KeyID: s.key.ID(), Bytes: signature}, err
}

// Verify is like [Note.Verify]. A step's signatures have no time.
func (s *Step) Verify(keys ...Key) (signed []Verified, forged error) {
	text := []byte(s.Text())
	for _, k := range keys {
		id := k.ID()
		valid := false
		for _, signature := range s.Signatures {
			switch {
			case signature.Name != k.Name || signature.KeyID != id:
			case k.verifyMessage(text, signature.Bytes):
				valid = true
			default:
				forged = cmp.Or(forged, fmt.Errorf("checkpoint: %w by %s, key %08x", ErrSignature, k.Name, id))
			}
		}
		if valid {
			signed = append(signed, Verified{Key: k})
		}
	}
	return signed, forged
}

func joinKeys(keys []Key) string {
	var vkeys []string
	for i := range keys {
		vkeys = append(vkeys, keys[i].String())
	}
	return strings.Join(vkeys, " ")
}

func parseKeys(vkeys []string) ([]Key, error) {
	var keys []Key
	for _, vkey := range vkeys {
		k, err := ParseKey(vkey)
		if err != nil {
			return nil, err
		}
		keys = append(keys, k)
	}
	return keys, nil
}
