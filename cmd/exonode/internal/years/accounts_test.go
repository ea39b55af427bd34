package years

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
)

// account is a principal, with the token that it uses now.
type account struct {
	name  string
	token token
	// replacing is set until the previous token is revoked.
	replacing *replacement
}

// replacement is a run of `exonode token replace` whose new token is in place.
type replacement struct {
	old  token
	args []string
	// usedIn is the week in which the new token was first used, or 0.
	usedIn int
}

// noteUse notes that an account has used its token.
func (a *account) noteUse(week int) {
	if a.replacing != nil && a.replacing.usedIn == 0 {
		a.replacing.usedIn = week
	}
}

type token struct {
	id, text, file string
	// expires is zero for a lasting token.
	expires time.Time
}

// validAt reports whether a token works for the whole of a week's steps.
func (t token) validAt(now time.Time) bool {
	return t.expires.IsZero() || t.expires.After(now.Add(time.Hour))
}

func readToken(file string) token {
	text := strings.TrimSpace(string(sure(os.ReadFile(file))))
	parsed, ok := credential.ParseToken(text)
	if !ok {
		failf("%s has no token", file)
	}
	return token{id: parsed.ID, text: text, file: file}
}

// newFile returns a path that nothing has used yet.
func (s *story) newFile(name string) string {
	s.files++
	return s.in(fmt.Sprintf("%s.%d", name, s.files))
}

// issue gives an account a token in a new file.
func (s *story) issue(by, to *account, life time.Duration, flags ...string) {
	file := s.newFile(to.name)
	s.run(by, append([]string{"token", "issue", to.name, "--ttl", inDays(life), "--out", file}, flags...)...)
	s.handOver(to, readToken(file))
}

// replace runs `exonode token replace`, and repeats it after the approval. The old token must still be valid then.
func (s *story) replace(a *account, args []string) {
	old := token{id: args[2], file: a.token.file}
	if known, _ := s.cluster.view().Gates().Token(old.id); known.Expires != 0 {
		old.expires = time.Unix(0, known.Expires)
	}
	args = fill(args, old.file)
	by := s.managerOf(a.name)
	if a.token.id == old.id { // otherwise, another remedy has given the account a newer one
		s.run(by, args...)
		if readToken(old.file).id != old.id {
			failf("%s has got a token before its approval", a.name)
		}
	}
	if r := s.try(by, args...); r.status != cli.ExitPending {
		failf("the replacement doesn't wait for %s to switch: exit status %d: %v", a.name, r.status, r)
	}
	s.handOver(a, readToken(old.file))
	if _, valid := s.cluster.view().Gates().Token(old.id); !valid || a.token.id == old.id {
		failf("%s has token %s, and token %s is valid: %t", a.name, a.token.id, old.id, valid)
	}
	a.replacing = &replacement{old: old, args: args}
	if s.services.named(a.name) == nil { // a person tries the new token at once
		s.run(a, "principal", "show")
		a.noteUse(s.weeks)
	}
}

// finishReplacement repeats the command in the week after the new token's first use. It must then revoke the old token.
func (s *story) finishReplacement(a *account) {
	r := a.replacing
	if r == nil || r.usedIn == 0 || r.usedIn == s.weeks {
		return
	}
	a.replacing = nil
	if !r.old.validAt(s.now()) {
		return
	}
	s.run(s.managerOf(a.name), r.args...)
	if _, valid := s.cluster.view().Gates().Token(r.old.id); valid {
		failf("token %s of %s has outlived its replacement", r.old.id, a.name)
	}
}

// handOver gives an approved token to its owner.
func (s *story) handOver(to *account, t token) {
	known, ok := s.cluster.view().Gates().Token(t.id)
	if !ok {
		failf("the new token of %s isn't valid", to.name)
	}
	if known.Expires != 0 {
		t.expires = time.Unix(0, known.Expires)
	}
	to.token = t
}

func inDays(d time.Duration) string { return fmt.Sprintf("%dd", d/day) }
