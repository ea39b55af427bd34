package hookfile

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// oldSecretFor is how long a hook accepts its old secret if no delivery has the new one. The old one may have leaked.
const oldSecretFor = 10 * time.Minute

// File follows a hooks file, and the files that it names. It implements server.HookFile.
type File struct {
	path       string
	needsToken bool
	log        *slog.Logger
	hooks      *reread.File[map[string]server.Hook]
	// branch reports and records the replacements of secrets. It is never polled, since it keeps those of removed hooks.
	branch *reread.Set

	mu sync.Mutex // guards the fields below; hooks may hold its own lock meanwhile
	// secrets outlive a reload, so that a replacement on trial doesn't displace the secret that works.
	secrets map[secretKey]secret
	inUse   int    // the number of hooks
	seen    []byte // the last result of read
	problem error  // why seen isn't in use
}

// secretKey identifies a file with a secret. signature is "" for a token.
type secretKey struct{ hook, path, signature string }

// secret is a reread.File of any type.
type secret interface {
	Check()
	Waiting() time.Time
}

// Load reads a hooks file, and adds it to a set, which may be nil. needsToken is set if the node refuses callers
// without a token.
func Load(set *reread.Set, path string, needsToken bool, log *slog.Logger) (_ *File, err error) {
	f := &File{path: path, needsToken: needsToken, log: log, branch: set.Branch(), secrets: make(map[secretKey]secret)}
	f.hooks, err = reread.Load(set, reread.Source[map[string]server.Hook]{
		What: "hooks in " + path, Paths: []string{path}, Read: f.read, Parse: f.parse, Describe: describe,
	})
	if err != nil {
		return nil, Invalid(path, err)
	}
	set.OnCheck(f.checkSecrets)
	return f, nil
}

// Hooks implements server.HookFile.
func (f *File) Hooks() map[string]server.Hook { return f.hooks.Value() }

// State implements server.HookFile.
func (f *File) State() (path string, problem error) {
	path, err := filepath.Abs(f.path)
	if err != nil {
		path = f.path
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return path, f.problem
}

func (f *File) checkSecrets(_ context.Context, asked bool) {
	f.mu.Lock()
	all := slices.Collect(maps.Values(f.secrets))
	f.mu.Unlock()
	for _, s := range all {
		if asked {
			s.Check()
		} else {
			s.Waiting() // reads the file if that is due
		}
	}
}

// read returns the file's text. Each mapping file follows after a NUL, which YAML forbids, so that a change in one of
// them is a change of the result.
func (f *File) read(path string) ([]byte, error) {
	b, err := smallfile.Text(path, smallfile.Settings)
	if bytes.Contains(b, []byte{0}) {
		b = nil
		err = errors.New("the file has a NUL byte")
	}
	all, _ := Parse(b) // parse reports the error
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if file := cli.MappingFile(all[name].Spec, filepath.Dir(path)); file != "" {
			text, err := smallfile.Text(file, smallfile.Settings)
			b = fmt.Appendf(b, "\x00%v %s", err, text)
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil || len(b) == 0 || !bytes.Equal(b, f.seen) {
		f.seen = b
		f.problem = err
	}
	return b, err
}

// parse returns the hooks in a result of read. If it fails, each check calls it again, so the files that a hook names may
// arrive later.
func (f *File) parse(contents [][]byte) (hooks map[string]server.Hook, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.problem = err }()
	text, _, _ := bytes.Cut(contents[0], []byte{0})
	if f.inUse > 0 && len(bytes.TrimSpace(text)) == 0 { // as after a copy that failed
		return nil, errors.New("the file is empty: to remove all hooks, leave a comment in it")
	}
	all, err := Parse(text)
	if err != nil {
		return nil, err
	}
	hooks = make(map[string]server.Hook)
	used := make(map[secretKey]secret)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if hooks[name], err = f.hook(name, all[name], used); err != nil {
			return nil, fmt.Errorf("hook %q: %w", name, err)
		}
	}
	f.secrets = used
	f.inUse = len(hooks)
	return hooks, nil
}

// describe returns the settings of the hooks that parse has returned. The digest covers the mapping, and the names of
// the files with secrets.
func describe(hooks map[string]server.Hook, contents [][]byte) (settings []reread.Setting) {
	text, _, _ := bytes.Cut(contents[0], []byte{0})
	if len(bytes.TrimSpace(text)) == 0 {
		return []reread.Setting{reread.Empty("--hooks")}
	}
	written, _ := Parse(text) // parse has accepted it
	for _, name := range slices.Sorted(maps.Keys(hooks)) {
		h := hooks[name]
		all, _ := json.Marshal([]any{written[name], h.Mapping.File()}) // strings always encode
		details := fmt.Sprintf(" into workspace %s, source %s, settings %.8x", h.Workspace, h.Source, sha256.Sum256(all))
		settings = append(settings, reread.Setting{Name: "hook " + name, Details: details})
	}
	return settings
}

// hook returns a hook with its secrets, and adds those to used.
func (f *File) hook(name string, s Settings, used map[secretKey]secret) (server.Hook, error) {
	dir := filepath.Dir(f.path)
	h, header, err := s.Hook(name, dir)
	if err == nil {
		err = s.CheckSecrets(header, f.needsToken)
	}
	if err != nil || header == "" {
		return h, err
	}
	signature, err := loadSecret(f, used, secretKey{name, Locate(dir, s.SecretFile), header}, "secret-file", oldSecretFor,
		func(text nodeapi.Secret) (*server.Signature, error) { return server.NewSignature(header, text) })
	if err != nil {
		return h, err
	}
	if id := signature.Value().IDHeader(); id != "" && !s.SetsID(h, dir) { // two messages can have the same body
		s.IDFrom = "header:" + id
		h, _, err = s.Hook(name, dir)
	}
	h.Signature = signature.Value()
	h.Signatures = signature
	if err != nil || s.TokenFile == "" {
		return h, err
	}
	token, err := loadSecret(f, used, secretKey{name, Locate(dir, s.TokenFile), ""}, "token-file", 0, func(text nodeapi.Secret) (nodeapi.Secret, error) {
		if _, _, ok := node.SplitToken(string(text)); !ok {
			return "", errors.New("token-file has no token that begins with exo_")
		}
		return text, nil
	})
	if err != nil {
		return h, err
	}
	h.Token = token.Value()
	h.Tokens = token
	return h, nil
}

// loadSecret returns the file of a hook's setting. Errors omit its name, in case the secret itself stands there.
func loadSecret[T any](f *File, used map[secretKey]secret, key secretKey, setting string, trialFor time.Duration, parse func(nodeapi.Secret) (T, error)) (_ *reread.File[T], err error) {
	file, known := f.secrets[key].(*reread.File[T])
	if !known {
		file, err = reread.Load(f.branch, reread.Source[T]{
			What: setting + " of hook " + key.hook, Paths: []string{key.path}, Trial: true, TrialFor: trialFor,
			Read: func(path string) ([]byte, error) {
				b, err := smallfile.Text(path, smallfile.Secret)
				if err != nil {
					return nil, fmt.Errorf("read %s: %s", setting, strings.ReplaceAll(err.Error(), path, "…"))
				}
				return bytes.TrimSpace(b), nil
			},
			Parse: func(b [][]byte) (T, error) { return parse(nodeapi.Secret(b[0])) },
		})
		if err != nil {
			return nil, err
		}
		if w := cli.OpenSecret(key.path, "hooks"); w != "" {
			f.log.Warn(w)
		}
	}
	f.secrets[key] = file
	used[key] = file
	return file, nil
}
