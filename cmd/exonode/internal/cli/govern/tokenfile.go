package govern

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/internal/files/outfile"
)

// issuing is a run of token issue.
type issuing struct {
	app    *cli.App
	client *client.Client
	want   client.NewToken // without ID and hash
	token  credential.Token
	roles  *tokenRoles
	// sequence is the entry that issued the token. Otherwise, request may wait for approval.
	sequence, request uint64
}

// rolesError is an error that came before the token was sent.
type rolesError struct{ error }

func (e *rolesError) Unwrap() error { return e.error }

// send asks the cluster for the roles, and then to accept the token. So the token's request can include the others.
func (i *issuing) send(ctx context.Context) (err error) {
	if err := i.grant(ctx); err != nil {
		return &rolesError{err}
	}
	t := i.want
	t.ID = i.token.ID
	t.Hash = i.token.Hash()
	i.sequence, err = i.client.IssueTokenWith(ctx, t, i.roles.requests())
	if request, waits := escalated(err); waits {
		i.request = request
		i.app.Note("the token becomes valid once request %d is approved", request)
		return nil
	}
	return err
}

// toFile issues the token, and then writes it to a new file. Until then, it is in a journal: nobody approves a
// token that is lost, and the file never has one that the cluster hasn't seen.
func (i *issuing) toFile(ctx context.Context, path string) error {
	journal, err := outfile.OpenJournal(path)
	if err != nil {
		return cli.Misuse(cli.CodeFile, "", err)
	}
	defer journal.Close()
	purpose := fmt.Sprintf("%q %q %v", i.want.Principal, i.want.Name, i.want.TTL)
	resumed := i.resume(journal.Earlier, purpose)
	content := []byte(i.token.Text() + "\n")
	if _, err := os.Lstat(path); err == nil {
		if has, _ := os.ReadFile(path); !resumed || !slices.Equal(has, content) {
			return cli.ErrSecretExists(path)
		}
		i.find(ctx)
		return journal.Remove()
	}
	if !resumed {
		if err := journal.Note(i.token.Text() + " " + purpose); err != nil {
			return err
		}
	}
	if !resumed || !i.find(ctx) {
		err = i.send(ctx)
	}
	outfile.Reached("issued")
	switch {
	case err == nil:
	case cli.Is[*rolesError](err): // the journal may have an earlier run's token
		if resumed {
			return err
		}
		return errors.Join(err, journal.Remove())
	case errors.Is(ctx.Err(), context.Canceled):
		i.app.Note("the token may have been issued: repeat the command to finish")
		return err
	case slices.Contains([]api.Code{api.DeadlineExceeded, api.Canceled, api.UnknownOutcome}, api.AsError(err).Code):
		i.app.Note("the token may have been issued: it is in %s", path)
	case resumed: // it may have been issued and revoked, or be invisible to the caller
		if err := journal.Remove(); err != nil {
			return err
		}
		i.abandon(i.token)
		i.token = credential.NewToken()
		return i.toFile(ctx, path)
	default:
		return errors.Join(err, journal.Remove())
	}
	if failed := i.app.WriteSecret(path, content); failed != nil {
		return errors.Join(err, failed)
	}
	return errors.Join(err, journal.Remove())
}

// resume takes the token of the last interrupted run, if that had the same purpose.
func (i *issuing) resume(journal []byte, purpose string) bool {
	lines := strings.Split(strings.TrimSpace(string(journal)), "\n")
	text, was, _ := strings.Cut(lines[len(lines)-1], " ")
	earlier, ok := credential.ParseToken(text)
	if ok && was == purpose {
		i.token = earlier
		return true
	}
	if ok {
		i.abandon(earlier)
	}
	return false
}

func (i *issuing) abandon(t credential.Token) {
	i.app.Note("an interrupted run may have issued token %s: if `exonode token list` shows it, revoke it", t.ID)
}

// find reports whether the cluster lists the token, and sets its sequence.
func (i *issuing) find(ctx context.Context) bool {
	all, _ := i.client.Principals(ctx, nil) // if it matters, sending the token fails too
	for _, p := range all {
		for _, t := range p.Tokens {
			if t.ID == i.token.ID && p.Name == i.want.Principal && !t.Expired {
				i.sequence = t.Sequence
				return true
			}
		}
	}
	return false
}
