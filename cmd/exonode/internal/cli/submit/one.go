package submit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/textfile"
	"github.com/exonode/exonode/node/server"
)

// event builds the event that the flags describe.
func (f *submitFlags) event(stdin io.Reader) (chain.Event, error) {
	ev := chain.Event{
		Workspace:   f.workspace,
		Source:      f.source,
		ID:          f.id,
		Kind:        f.kind,
		Subject:     f.subject,
		ContentType: f.contentType,
		Priority:    uint64(f.priority),
	}
	var err error
	if ev.Payload, err = readData(f.data, stdin); err != nil {
		return ev, err
	}
	if len(ev.Payload) > 0 && catalog.IsJSON(ev.ContentType) && !json.Valid(ev.Payload) {
		return ev, f.notJSON(ev.Payload)
	}
	if ev.DeclaredEffect, err = cli.ParseEffect(f.effect); err != nil {
		return ev, err
	}
	for _, c := range f.causes {
		ev.Causes = append(ev.Causes, uint64(c))
	}
	slices.Sort(ev.Causes)
	ev.Causes = slices.Compact(ev.Causes)
	for _, x := range f.extensions {
		name, value, ok := strings.Cut(x, "=")
		if !ok || name == "" {
			return ev, cli.Usagef("--extension %q: want name=text", x)
		}
		ev.Extensions = append(ev.Extensions, chain.Extension{Name: name, Value: value})
	}
	if f.actor != "" && ev.Actor() != "" {
		return ev, cli.Usagef("--actor sets the extension %s: pass only one of them", chain.ActorExtension)
	}
	if f.actor != "" {
		ev.SetActor(f.actor)
	}
	slices.SortStableFunc(ev.Extensions, func(x, y chain.Extension) int { return strings.Compare(x.Name, y.Name) })
	return ev, nil
}

// notJSON returns the error for a payload of --data that isn't JSON, with a hint for the likely mistake.
func (f *submitFlags) notJSON(payload []byte) error {
	e := &api.Error{
		Code:    api.PayloadInvalid,
		Field:   "data",
		Message: "--data is not JSON",
		Hint:    "for other data, set its type, as in --content-type text/plain",
	}
	if text, err := textfile.Text(payload, "the file"); err == nil && json.Valid(text) {
		e.Message = "--data is JSON, but not in plain UTF-8"
		e.Hint = "save it as UTF-8 without a byte order mark, and uncompressed"
	} else if text := bytes.TrimSpace(payload); bytes.IndexAny(text, "{[") == 0 && bytes.ContainsAny(text, "“”„") {
		e.Hint = `use plain quotes (") in place of typographic ones (“ and ”)`
	} else if info, err := os.Stat(f.data); err == nil && info.Mode().IsRegular() {
		e.Hint = "to read the file, use `--data " + cli.Quoted([]string{"@" + f.data}) + "`"
	}
	return cli.Misuse("", "", e)
}

// readData reads the payload that --data names.
func readData(data string, stdin io.Reader) (b []byte, err error) {
	if path, isFile := strings.CutPrefix(data, "@"); isFile {
		b, err = smallfile.Read(path, server.DefaultMaxRequest)
	} else if data == "-" {
		b, err = smallfile.ReadAll(stdin, "standard input", server.DefaultMaxRequest)
	} else if data != "" {
		b = []byte(data)
	}
	if err != nil {
		return nil, cli.Misuse(cli.CodeFile, "", fmt.Errorf("read the payload: %w", err))
	}
	return b, nil
}

func submitOne(a *cli.App, outer context.Context, f *submitFlags, ev chain.Event) error {
	ctx, cancel := context.WithTimeout(outer, a.Timeout)
	defer cancel()
	c, err := a.ConnectTo(ctx, a.Addrs, client.Config{Sender: true})
	if err != nil {
		return err
	}
	defer c.Close()
	sign, err := newSigner(ctx, a, c, f.sign)
	if err != nil {
		return err
	}
	sign(&ev)
	if f.emergency != "" {
		if err := declareEmergency(ctx, &a.Printer, c, &ev, f.emergency); err != nil {
			return err
		}
		sign(&ev) // it has one more cause
	}
	var ack client.Ack
	if f.wait == cli.WaitDecided {
		if !f.limited {
			ctx = outer // the default is for the cluster, not for people
		}
		ack, err = appendDecided(ctx, a, c, ev)
	} else {
		ack, err = c.Append(ctx, ev)
	}
	if incomplete, ok := errors.AsType[*client.IncompleteError](err); ok && incomplete.Sent {
		return cli.Failf("", "run the same command with `--id "+cli.Quoted([]string{incomplete.Key.ID})+"`: that never writes the event twice", "%w", err)
	}
	if api.CodeOf(err) == api.UnknownKind {
		if meant := meantKinds(ctx, c, ev.Kind)[ev.Kind]; meant != "" {
			return cli.Failf("", "did you mean "+meant+"? To use a new kind, register it with `exonode catalog register "+ev.Kind+"`", "%w", err)
		}
	}
	if err != nil {
		return err
	}
	warnOfKinds(ctx, &a.Printer, c, ev.Kind)
	v := newAckView(ack)
	if f.wait == cli.WaitFinal || f.wait == cli.WaitWitnessed {
		if v.covered, err = awaitCheckpoint(ctx, &a.Printer, c, f.wait, ack.Sequence+1); err != nil {
			a.Note("sealed as entry %d, but not %s yet", ack.Sequence, f.wait)
			return err
		}
	}
	return a.Show(v, func(p *cli.Page) {
		what := "sealed as entry"
		if ack.Duplicate {
			what = "a duplicate of entry"
		}
		p.Printf("%s %d\n  id       %s\n  hash     %s\n  time     %s\n", what, v.Sequence, v.ID, v.Hash, v.Time)
		if v.Final > 0 {
			p.Printf("  final    %s\n", v.text())
		}
		if ack.Verdict != nil {
			p.Printf("  verdict  %s\n", cli.VerdictText(ack.Verdict.Decision.String(), ack.Verdict.Gate, ack.Verdict.Reasons))
		}
	})
}

// declareEmergency declares an emergency, so that the event doesn't wait for approval. It adds the declaration's
// entry to the event's causes.
func declareEmergency(ctx context.Context, pr *cli.Printer, c *client.Client, ev *chain.Event, reason string) error {
	seq, review, err := c.DeclareEmergency(ctx, ev, client.Emergency{Reason: reason})
	switch {
	case err != nil:
		return fmt.Errorf("declare an emergency: %w", err)
	case seq == 0:
		pr.Note("no emergency declared: the event requires no approval")
	default:
		pr.Note("emergency declared by entry %d, to be reviewed as %s", seq, review)
	}
	return nil
}

// appendDecided submits an event and waits for its approval, until ctx ends.
func appendDecided(ctx context.Context, a *cli.App, c *client.Client, ev chain.Event) (client.Ack, error) {
	var waits client.Request
	c.Reader = a.WarnOfOutages(c.Reader)
	ack, err := c.AppendDecided(ctx, ev, func(r client.Request) {
		waits = r
		a.TellWaiting(r)
	})
	if !cli.Is[*client.IncompleteError](err) && waits.Sequence != 0 && errors.Is(err, context.DeadlineExceeded) {
		hint := "the request stays open; to wait again, run the same command with `--id " + cli.Quoted([]string{waits.ID}) + "`"
		return ack, cli.WithStatus(cli.ExitWaiting, cli.Failf(cli.CodeTimeout, hint, "request %d was not decided within %v", waits.Sequence, a.Timeout))
	}
	return ack, err
}
