package hookfile

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/internal/text/yamldoc"
)

// Pairs returns the settings that aren't empty, each as its name and value.
func (s Settings) Pairs() (pairs [][2]string) {
	var all yaml.Node
	_ = all.Encode(s) // strings always encode
	for pair := range slices.Chunk(all.Content, 2) {
		if pair[1].Value != "" {
			pairs = append(pairs, [2]string{pair[0].Value, pair[1].Value})
		}
	}
	return pairs
}

// Add returns the text of a file with one more hook. The old text stays as it is, unless nothing can follow it, as in
// JSON. It is then formatted anew, with its comments.
func Add(text []byte, name string, s Settings) ([]byte, error) {
	before, err := Parse(text)
	if err != nil {
		return nil, err
	}
	want := map[string]Settings{name: s}
	maps.Copy(want, before)
	scalar := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value} }
	settings := &yaml.Node{Kind: yaml.MappingNode}
	for _, pair := range s.Pairs() {
		settings.Content = append(settings.Content, scalar(pair[0]), scalar(pair[1]))
	}
	hook := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{scalar(name), settings}}
	block, err := encode(hook)
	if err != nil {
		return nil, err
	}
	longer := appended(text, block)
	if after, err := Parse(longer); err == nil && maps.Equal(after, want) {
		return longer, nil
	}
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil || len(document.Content) == 0 {
		return block, err
	}
	root := document.Content[0]
	root.HeadComment = strings.TrimSpace(root.HeadComment + "\n" + root.LineComment)
	root.LineComment = "" // a block has no line of its own
	root.Kind = yaml.MappingNode
	root.Tag = ""
	root.Style = 0
	root.Value = ""
	root.Content = append(root.Content, hook.Content...)
	return encode(&document)
}

// appended adds a block to a text, with the text's indentation and line ends.
func appended(text, block []byte) []byte {
	indent := ""
	end := "\n"
	if root, err := yamldoc.Parse(text); err == nil && len(root.Content) > 0 {
		indent = strings.Repeat(" ", root.Content[0].Column-1)
	}
	if bytes.Contains(text, []byte("\r\n")) {
		end = "\r\n"
	}
	longer := slices.Clone(text)
	if len(text) > 0 && !bytes.HasSuffix(text, []byte("\n")) {
		longer = append(longer, end...)
	}
	for line := range strings.Lines(string(block)) {
		longer = append(longer, indent+strings.TrimSuffix(line, "\n")+end...)
	}
	return longer
}

func encode(n *yaml.Node) ([]byte, error) {
	var b bytes.Buffer
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	if err := e.Encode(n); err != nil {
		return nil, err
	}
	err := e.Close()
	return b.Bytes(), err
}
