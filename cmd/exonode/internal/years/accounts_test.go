package years

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
)

// account is a principal, with the token that it uses now.
type account struct {
	name  string
	token token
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

// issue follows "Rotate a token" in the manual, except for the revocation of the old token.
func (s *story) issue(by, to *account, life time.Duration) {
	file := s.newFile(to.name)
	s.run(by, "token", "issue", to.name, "--ttl", inDays(life), "--out", file)
	s.handOver(to, readToken(file))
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
