//go:build linux && deploy

package deploy

import (
	"bytes"
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const composeFile = "../../deploy/compose.yaml"

// service is a service of the compose file.
type service struct {
	Command     words
	Volumes     []string
	Tmpfs       []string
	Environment map[string]string
	Healthcheck struct{ Test []string }
}

// words is a command. Compose fills in the variables of a string, and then splits it. All default to nothing.
type words []string

func (w *words) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind != yaml.ScalarNode {
		return node.Decode((*[]string)(w))
	}
	line := os.Expand(node.Value, func(name string) string { return os.Getenv(strings.TrimSuffix(name, ":-")) })
	*w = strings.Fields(line)
	return nil
}

func composeService(t *testing.T, name string) service {
	t.Helper()
	var file struct{ Services map[string]service }
	must(t, yaml.Unmarshal(readFile(t, composeFile), &file))
	s, ok := file.Services[name]
	if !ok {
		t.Fatalf("%s has no service %s", composeFile, name)
	}
	return s
}

// awaitHealthy waits until a node passes the compose file's health check.
func (c *cluster) awaitHealthy(node int) {
	c.t.Helper()
	check := composeService(c.t, name(node)).Healthcheck.Test[1:] // after CMD
	eventually(c.t, "wait for the health check", func(context.Context) error {
		_, err := c.typed(nil, append([]string{"exec", "-T", name(node)}, check...)...)
		return err
	})
}

// follow runs the commands under a paragraph of the compose file's comments. files holds what they redirect.
// As in a shell into which they are pasted, a failure stops the later commands only if its line ends with &&.
func (c *cluster) follow(paragraph string, files map[string][]byte) (failures error) {
	c.t.Helper()
	block := regexp.MustCompile(`(?m)^# ` + paragraph + `.*\n#\n((?:#   docker compose .*\n)+)`).FindSubmatch(readFile(c.t, composeFile))
	if block == nil {
		c.t.Fatalf("%s has no commands under %q", composeFile, paragraph)
	}
	for line := range strings.Lines(string(block[1])) {
		line, guards := strings.CutSuffix(line, " &&\n")
		args, from, to := strings.Fields(line)[3:], "", ""
		switch last := len(args) - 1; args[max(last-1, 0)] {
		case "<":
			args, from = args[:last-1], args[last]
		case ">":
			args, to = args[:last-1], args[last]
		}
		out, err := c.typed(bytes.NewReader(files[from]), args...)
		failures = errors.Join(failures, err)
		if err != nil && guards {
			break
		}
		if to != "" {
			files[to] = out
		}
	}
	return failures
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	return b
}
