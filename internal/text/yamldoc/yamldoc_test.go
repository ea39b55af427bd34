//level:full

package yamldoc_test

import (
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/internal/text/yamldoc"
)

func TestParse(t *testing.T) {
	for _, text := range []string{"a: 1\n", "---\na: 1\n...\n", `{"a": 1}`, "{\n\t\"a\":\t1\n}\n"} {
		n, err := yamldoc.Parse([]byte(text))
		if err != nil || len(n.Content) != 2 || n.Content[0].Value != "a" || n.Content[1].Value != "1" {
			t.Errorf("%q: got %+v, %v", text, n, err)
		}
	}
	for _, c := range []struct{ text, want string }{
		{"", "the document is empty"},
		{"# a: 1\n", "the document is empty"},
		{"a: 1\n---\nb: 2\n", "more than one document: remove the second --- and what follows it"},
		{"a:\n\tb: 1\n", "line 2 is indented with a tab: use spaces"},
		{"a:\n  b: 1\n  \tc: 1\n", "line 3 is indented with a tab: use spaces"},
		{"```yaml\na: 1\n```\n", "line 1 is a Markdown fence: remove it"},
		{"{\n  // Which.\n  \"a\": 1\n}\n", "line 2 is a comment of another language: start comments with #"},
		{"a:\u00a01\nb: 1\n", "line 1 has an invisible character, as text from a web page often does: type a plain space"},
		{"a: 1\n{“b”: [1}\n", "line 2 has typographic quotes: use plain ones"},
		{"a: [", "line 1: did not find expected node content"},
	} {
		if _, err := yamldoc.Parse([]byte(c.text)); err == nil || err.Error() != c.want {
			t.Errorf("%q: got %v, want %s", c.text, err, c.want)
		}
	}
}

func TestExplainTypes(t *testing.T) {
	var v struct {
		Length time.Duration
		Nodes  int
		Faults []string
	}
	text := []byte("length: 30\nnodes: many\nfaults: {a: 1}\n")
	want := "line 1: want a duration, such as 30s, not `30`\n  line 2: want a whole number, not `many`\n  line 3: want a list"
	if err := yamldoc.Explain(yaml.Unmarshal(text, &v), text); err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestIsNull(t *testing.T) {
	for text, want := range map[string]bool{"null": true, "~": true, "a:": true, `""`: false, "0": false, "[]": false} {
		n, err := yamldoc.Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if len(n.Content) == 2 {
			n = n.Content[1]
		}
		if yamldoc.IsNull(n) != want {
			t.Errorf("%q: got %v", text, !want)
		}
	}
}
