package hook

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/textfile"
)

// document is a JSON text with comments. Its methods return a text in which everything that they don't change
// stays byte for byte.
type document struct {
	text string
	// bare is text with spaces instead of comments.
	bare string
	root *value
}

// value is a value's place in a document.
type value struct {
	name string
	// from is where a member's name begins, or start for an element.
	from, start, end int
	parts            []*value
}

func parseDocument(text string) (*document, error) {
	tokens := regexp.MustCompile(`"(?:[^"\\]|\\.)*"|//[^\r\n]*|/\*(?s:.*?)\*/`)
	bare := tokens.ReplaceAllFunc([]byte(text), func(token []byte) []byte {
		blank := slices.Clone(token)
		for i, c := range blank {
			if token[0] == '/' && c != '\n' {
				blank[i] = ' '
			}
		}
		return blank
	})
	if err := json.Unmarshal(bare, new(json.RawMessage)); err != nil {
		return nil, textfile.JSONError(err, bare)
	}
	d := &document{text: text, bare: string(bare)}
	tokenizer := json.NewDecoder(bytes.NewReader(bare))
	tokenizer.UseNumber()
	d.root = d.read(tokenizer, false)
	return d, nil
}

// read reads the next value, or member, of a valid text.
func (d *document) read(tokens *json.Decoder, member bool) *value {
	next := func() int { return len(d.bare) - len(strings.TrimLeft(d.bare[tokens.InputOffset():], ",:"+space)) }
	v := &value{from: next()}
	if member {
		name, _ := tokens.Token()
		v.name, _ = name.(string)
	}
	v.start = next()
	if first, _ := tokens.Token(); first == json.Delim('{') || first == json.Delim('[') {
		for tokens.More() {
			v.parts = append(v.parts, d.read(tokens, first == json.Delim('{')))
		}
		_, _ = tokens.Token()
	}
	v.end = int(tokens.InputOffset())
	return v
}

const space = " \t\r\n"

// get returns the last member with a name, as JavaScript does, or nil.
func (v *value) get(name string) (found *value) {
	if v != nil {
		for _, part := range v.parts {
			if part.name == name {
				found = part
			}
		}
	}
	return found
}

// json returns a value without spaces and comments, or "" for nil.
func (d *document) json(v *value) string {
	var b bytes.Buffer
	if v != nil {
		_ = json.Compact(&b, []byte(d.bare[v.start:v.end])) // it is valid
	}
	return b.String()
}

func (d *document) hasComments(v *value) bool { return d.text[v.start:v.end] != d.bare[v.start:v.end] }

// indentAt returns the indentation of the line with an offset.
func (d *document) indentAt(offset int) string {
	line := d.text[strings.LastIndexByte(d.text[:offset], '\n')+1 : offset]
	return line[:len(line)-len(strings.TrimLeft(line, " \t"))]
}

// style returns the document's line ending, and one step of its indentation.
func (d *document) style() (newline, step string) {
	newline = "\n"
	if strings.Contains(d.text, "\r\n") {
		newline = "\r\n"
	}
	if len(d.root.parts) > 0 {
		step = d.indentAt(d.root.parts[0].from)
	}
	return newline, cmp.Or(step, "  ")
}

// format spreads compact JSON over lines, of which the first is already indented.
func (d *document) format(compact, indent string) string {
	newline, step := d.style()
	var b bytes.Buffer
	_ = json.Indent(&b, []byte(compact), indent, step) // it is valid
	return strings.ReplaceAll(b.String(), "\n", newline)
}

func (d *document) replace(v *value, compact string) string {
	return d.text[:v.start] + d.format(compact, d.indentAt(v.start)) + d.text[v.end:]
}

// add appends a member to an object, or an element to a list if name is "".
func (d *document) add(to *value, name, compact string) string {
	newline, step := d.style()
	outer := d.indentAt(to.start)
	indent := outer + step
	closing := to.end - 1
	at := len(strings.TrimRight(d.text[:closing], space)) // after the comments
	head := d.text[:at]
	tail := d.text[at:]
	if len(to.parts) > 0 {
		last := to.parts[len(to.parts)-1]
		head = d.text[:last.end] + "," + d.text[last.end:at]
		if strings.Contains(d.text[to.start:last.from], "\n") {
			indent = d.indentAt(last.from)
		}
	} else if at == closing {
		tail = newline + outer + tail
	}
	if name != "" {
		name = marshal(name) + ": "
	}
	return head + newline + indent + name + d.format(compact, indent) + tail
}

// remove takes a part out of an object or a list. It undoes add.
func (d *document) remove(from, part *value) string {
	i := slices.Index(from.parts, part)
	head := d.text[:part.from]
	tail := d.text[part.end:]
	switch {
	case i < len(from.parts)-1:
		comma := strings.IndexByte(d.bare[part.end:], ',')
		tail = tail[:comma] + tail[comma+1:]
	case i > 0:
		comma := strings.LastIndexByte(d.bare[:part.from], ',')
		head = head[:comma] + head[comma+1:]
	case strings.Trim(d.text[from.start+1:part.from]+d.text[part.end:from.end-1], space) == "":
		return d.text[:from.start+1] + d.text[from.end-1:]
	}
	// The part's line goes with it, unless a comment would then swallow what follows.
	last := len(strings.TrimRight(d.text[:part.from], space)) - 1
	if afterComment := d.text[last] != d.bare[last]; !afterComment || strings.HasPrefix(strings.TrimLeft(tail, " \t\r"), "\n") {
		head = strings.TrimRight(head, space)
	}
	return head + tail
}
