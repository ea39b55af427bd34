package govern

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/hookfile"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/enrol"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// localFiles are the local files of a run of source add.
type localFiles struct {
	// dir has the hooks file, if the source needs one.
	dir string
	// lock keeps a second command from changing the same files.
	lock *outfile.Journal
	// text is that of the hooks file, and next replaces it unless it is nil.
	text, next []byte
	// listed is set if text has the hook, and newSecret if its secret has no file yet.
	listed, newSecret bool
}

func (f *localFiles) close() { f.lock.Close() }

// needsHook reports whether nodes must have the source's settings. A sender of OTLP can name a kind or a built-in mapping itself.
func (s *source) needsHook() bool {
	named := hookfile.Settings{Spec: mapping.Spec{Kind: s.settings.Kind}, Workspace: s.settings.Workspace}
	if cli.MappingFile(s.settings.Spec, "") == "" && s.settings.Kind == "" {
		named.Builtin = s.settings.Builtin
	}
	return s.Via == viaHook || s.Via == viaOTLP && (s.settings != named || s.settings.Kind != "" && s.namesMapping())
}

// namesMapping reports whether the source's name selects a built-in mapping. Other flags then change only their own settings.
func (s *source) namesMapping() bool {
	return s.settings.Builtin == "" && slices.Contains(mapping.Builtins(), s.Name)
}

// openFiles locks and reads the hooks file, and settles the source's settings. The caller must close the result.
func (s *source) openFiles(ctx context.Context, c *client.Client) (_ *localFiles, err error) {
	f := &localFiles{dir: "."}
	if !s.needsHook() {
		s.HooksFile = ""
	} else if s.HooksFile == "" {
		s.HooksFile = cmp.Or(localHooks(ctx, c), "hooks.yaml")
	}
	if f.lock, err = outfile.OpenJournal(cmp.Or(s.HooksFile, s.Name+".token")); err != nil {
		return nil, cli.Misuse(cli.CodeFile, "the command writes to that file's directory; --hooks chooses another hooks file", err)
	}
	if s.HooksFile != "" {
		err = s.readHook(f)
	}
	if err != nil {
		f.close()
		return nil, err
	}
	if !f.listed && s.namesMapping() {
		s.settings.Builtin = s.Name
	}
	return f, nil
}

// localHooks returns the hooks file of a node on this machine, or "".
func localHooks(ctx context.Context, c *client.Client) string {
	if slices.ContainsFunc(c.Addresses(), remote) {
		return ""
	}
	list, _ := c.Hooks(ctx) // the end of the command reports an error
	if info, err := os.Stat(list.File); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	if here, err := os.Getwd(); err == nil {
		if short, err := filepath.Rel(here, list.File); err == nil && filepath.IsLocal(short) {
			return short
		}
	}
	return list.File
}

// remote reports whether a host, with or without a port, is beyond loopback.
func remote(address string) bool {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return address != "localhost" && !net.ParseIP(address).IsLoopback()
}

// readHook takes the settings from the hooks file, if that has the hook.
func (s *source) readHook(f *localFiles) (err error) {
	f.dir = filepath.Dir(s.HooksFile)
	if f.text, err = smallfile.Text(s.HooksFile, smallfile.Settings); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return hookfile.Invalid(s.HooksFile, err)
	}
	all, err := hookfile.Parse(f.text)
	if err != nil {
		return hookfile.Invalid(s.HooksFile, err)
	}
	if file := cli.MappingFile(s.settings.Spec, ""); file != "" {
		s.settings.Builtin = relativeTo(f.dir, file)
	}
	listed, ok := all[s.Name]
	if !ok {
		return nil
	}
	for _, pair := range s.settings.Pairs() {
		if !slices.Contains(listed.Pairs(), pair) {
			return cli.Misuse(cli.CodeUsage, "omit the flag, edit the file, or choose another name",
				fmt.Errorf("%s has hook %s already, without %s: %s", s.HooksFile, s.Name, pair[0], pair[1]))
		}
	}
	s.settings = listed
	f.listed = true
	return nil
}

// relativeTo returns the name under which the hooks file in a directory finds a file.
func relativeTo(dir, file string) string {
	dir, _ = filepath.Abs(dir) // without a working directory, opening the file fails too
	file, _ = filepath.Abs(file)
	switch short, err := filepath.Rel(dir, file); {
	case err != nil || !filepath.IsLocal(short):
		return file
	case filepath.Ext(short) == "": // it would look like a built-in mapping
		return "./" + filepath.ToSlash(short)
	default:
		return filepath.ToSlash(short)
	}
}

// readToken gives the sender the token of an earlier run, or a new one.
func (s *source) readToken(f *localFiles, sender *enrol.Sender) error {
	s.TokenFile = hookfile.Locate(f.dir, cmp.Or(s.settings.TokenFile, s.Name+".token"))
	text, err := smallfile.Text(s.TokenFile, smallfile.Secret)
	if errors.Is(err, fs.ErrNotExist) {
		sender.Token = credential.NewToken()
		s.token = sender.Token.Text()
		sender.Keep = func() error { return s.app.WriteSecret(s.TokenFile, []byte(s.token+"\n")) }
		return nil
	}
	if err != nil {
		return cli.Misuse(cli.CodeFile, "", err)
	}
	var ok bool
	s.token = strings.TrimSpace(string(text))
	if sender.Token, ok = credential.ParseToken(s.token); !ok || len(strings.Fields(s.token)) > 1 {
		return cli.Failf(cli.CodeFile, "to request a new token, remove that file and repeat the command", "%s must contain a token, and nothing else", s.TokenFile)
	}
	return nil
}

// prepareHook computes the secret and the new text of the hooks file, so that mistakes show before any request.
func (s *source) prepareHook(f *localFiles, open bool) (err error) {
	if s.HooksFile == "" {
		return nil
	}
	if !f.listed && s.signature != "" {
		s.settings.SecretFile = s.Name + ".secret"
		if !open {
			s.settings.TokenFile = s.Name + ".token"
		}
	}
	if _, signature, _ := s.settings.Hook(s.Name, f.dir); s.Via != viaHook && signature != "" { // sender has checked the settings
		return cli.Usagef("the mapping is for signed deliveries, which only hooks have")
	}
	if err := s.settings.CheckSecrets(s.signature, !open); err != nil {
		return hookfile.Invalid(s.HooksFile, fmt.Errorf("hook %q: %w", s.Name, err))
	}
	if !f.listed {
		if f.next, err = hookfile.Add(f.text, s.Name, s.settings); err != nil {
			return hookfile.Invalid(s.HooksFile, err)
		}
		if err := outfile.CheckWritable(s.HooksFile); err != nil {
			return cli.Misuse(cli.CodeFile, "", err)
		}
	}
	if s.signature == "" {
		return nil
	}
	s.SecretFile = hookfile.Locate(f.dir, s.settings.SecretFile)
	text, err := smallfile.Text(s.SecretFile, smallfile.Secret)
	f.newSecret = errors.Is(err, fs.ErrNotExist)
	if f.newSecret {
		key := make([]byte, 32)
		_, _ = rand.Read(key)             // it never fails
		text = hex.AppendEncode(nil, key) // also valid Base64, as Standard Webhooks requires
		err = nil
	}
	s.secret = strings.TrimSpace(string(text))
	if err == nil {
		_, err = server.NewSignature(s.signature, nodeapi.Secret(s.secret))
	}
	if err != nil {
		return cli.Misuse(cli.CodeFile, "", fmt.Errorf("%s: %w", s.SecretFile, err))
	}
	return nil
}

// writeHook writes what prepareHook has computed.
func (s *source) writeHook(ctx context.Context, f *localFiles) error {
	if f.newSecret {
		if err := s.app.WriteSecret(s.SecretFile, []byte(s.secret+"\n")); err != nil {
			return err
		}
	}
	if info, err := os.Stat(s.HooksFile); err == nil { // a node may run as another user
		for _, path := range s.nodeSecrets() {
			if err := outfile.Share(path, info); err != nil && f.next != nil {
				s.app.Note("warning: check that the node can read %s: %v", path, err)
			}
		}
	}
	if f.next == nil {
		return nil
	}
	return outfile.WriteBytes(ctx, s.HooksFile, 0o644, f.next)
}

// nodeSecrets returns the files with secrets that nodes read.
func (s *source) nodeSecrets() []string {
	if s.signature == "" {
		return nil
	}
	return slices.DeleteFunc([]string{s.SecretFile, s.TokenFile}, func(path string) bool { return path == "" })
}
