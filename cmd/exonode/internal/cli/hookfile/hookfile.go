// Package hookfile reads, follows and extends the file of --hooks. `exonode serve` and `exonode dev` load it, and
// `exonode source add` adds hooks to it. The file names secrets, but holds none.
package hookfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/yamldoc"
	"github.com/exonode/exonode/node/server"
)

// Settings are those of one hook.
type Settings struct {
	mapping.Spec `yaml:",inline"`
	Workspace    string `yaml:"workspace"`
	Source       string `yaml:"source"`
	Signature    string `yaml:"signature"`
	SecretFile   string `yaml:"secret-file"`
	TokenFile    string `yaml:"token-file"`
}

// Parse returns the hooks in the text of a file, by name. There may be none.
func Parse(text []byte) (hooks map[string]Settings, err error) {
	if _, err := yamldoc.Parse(text); errors.Is(err, yamldoc.ErrEmpty) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&hooks); err != nil {
		return nil, yamldoc.Explain(err, text)
	}
	return hooks, nil
}

// Invalid returns the error of a command for a mistake in the file.
func Invalid(path string, err error) error {
	return cli.Misuse(cli.CodeFile, "docs/connect/webhooks.md describes the file", fmt.Errorf("--hooks %s: %w", path, err))
}

// Locate returns the path of a file that the hooks file in a directory names.
func Locate(dir, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

var hookName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

// Hook checks the name and the settings, except for the files with secrets. It returns the hook without them, and
// the header with its signature, or "". dir is the directory of the hooks file.
func (s Settings) Hook(name, dir string) (h server.Hook, signature string, err error) {
	if !hookName.MatchString(name) {
		return h, "", errors.New("a name has up to 64 lower-case letters, digits, dots, hyphens and underscores")
	}
	h = server.Hook{Workspace: cmp.Or(s.Workspace, api.DefaultWorkspace), Source: cmp.Or(s.Source, "hook:"+name)}
	sample := chain.Event{Workspace: h.Workspace, Source: h.Source, ID: "1", Kind: cmp.Or(s.Kind, "some.kind")}
	if err := sample.Validate(0); err != nil {
		return h, "", err
	}
	if h.Mapping, err = cli.NewMapping(s.Spec, dir); err != nil {
		return h, "", err
	}
	return h, cmp.Or(s.Signature, h.Mapping.Signature()), nil
}

// SetsID reports whether the user has set id-from, which then overrides a signed ID. h is the result of Hook.
func (s Settings) SetsID(h server.Hook, dir string) bool {
	return s.IDFrom != "" || cli.MappingFile(s.Spec, dir) != "" && h.Mapping.File().IDFrom != ""
}

// CheckSecrets returns an error if the hook lacks a file with a secret, or names one in vain. signature is the result
// of Hook. needsToken is set if the node refuses callers without a token.
func (s Settings) CheckSecrets(signature string, needsToken bool) error {
	switch {
	case signature == "" && (s.SecretFile != "" || s.TokenFile != ""):
		return errors.New("secret-file and token-file need signature, the header that has the HMAC; without it, senders present their own token")
	case signature != "" && s.SecretFile == "":
		return errors.New("secret-file is missing: name a file with the sender's secret, which `exonode source add` can create")
	case signature != "" && s.TokenFile == "" && needsToken:
		return errors.New("token-file is missing: name a file with a submitter's token, which `exonode source add` can create")
	}
	return nil
}
