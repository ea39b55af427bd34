package nodes

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/founders"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node/cluster/authority"
)

// interview asks the questions of `exonode init` on a terminal.
type interview struct {
	in  *bufio.Reader
	out io.Writer
}

// ask repeats a question until accept takes the answer. An empty line stands for the default.
func (v *interview) ask(ctx context.Context, text, prompt, byDefault string, accept func(string) error) error {
	if byDefault != "" {
		prompt += " [" + byDefault + "]"
	}
	fmt.Fprintf(v.out, "%s\n", text)
	for {
		fmt.Fprintf(v.out, "%s: ", prompt)
		line, err := v.readLine(ctx)
		if err != nil {
			fmt.Fprintln(v.out)
			return cli.Failf(cli.CodeInterrupted, "nothing was written", "the questions were not answered")
		}
		if err = accept(cmp.Or(strings.TrimSpace(line), byDefault)); err == nil {
			fmt.Fprintln(v.out)
			return nil
		}
		fmt.Fprintf(v.out, "  %v\n", err)
	}
}

// readLine returns the next line. If ctx ends first, the read continues, so the interview must end.
func (v *interview) readLine(ctx context.Context) (string, error) {
	var line string
	done := make(chan error, 1)
	go func() {
		var err error
		line, err = v.in.ReadString('\n')
		done <- err
	}()
	select {
	case err := <-done:
		return line, cmp.Or(err, ctx.Err())
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// askPeople sets a plan's people. It sets none for an open cluster.
func (v *interview) askPeople(ctx context.Context, plan *founders.TeamPlan) error {
	return v.ask(ctx, `Who runs this cluster and approves requests? Name three people or more, such as: ann bob cho
Two are possible, but if one of them leaves, the other can't lock them out without a recovery.
For a cluster without tokens, in which anyone may do everything, answer: open`, "People", "", func(answer string) error {
		if isOpen(answer) {
			return nil
		}
		people, err := readPeople(answer, plan.Services)
		if err == nil {
			err = setPeople(plan, people)
		}
		if errors.Is(err, errTooFew) {
			return fmt.Errorf("%w\n  For a cluster without tokens, answer: open", err)
		}
		return err
	})
}

// askKinds sets a plan's kinds.
func (v *interview) askKinds(ctx context.Context, plan *founders.TeamPlan) error {
	return v.ask(ctx, `Which kinds of events does your application record? For example: order.*, invoice.sent
The cluster refuses kinds that it doesn't know. Adding one later takes a second person's approval.`, "Kinds", "none", func(answer string) (err error) {
		plan.Kinds, err = founders.ReadKinds(answer)
		return err
	})
}

// askHosts replaces the authority in f with one for the hosts of the answer.
func (v *interview) askHosts(ctx context.Context, a *cli.App, f *initFlags) error {
	return v.ask(ctx, `By which names will clients reach the nodes? For example: host1, host2, host3, ledger.example.com
The nodes' certificates always cover localhost and private addresses. Add any public address.`, "Hosts", "none", func(answer string) (err error) {
		if strings.EqualFold(answer, "none") {
			return nil
		}
		hosts, err := authority.CleanHosts(founders.Words(answer))
		if err == nil {
			f.authority, err = a.NewAuthority(f.name, hosts)
		}
		return err
	})
}

func isOpen(people string) bool { return strings.EqualFold(strings.TrimSpace(people), "open") }

// readPeople reads the answer to the question People.
func readPeople(answer string, services []founders.Founder) ([]founders.Founder, error) {
	people, err := founders.ReadPeople(answer)
	for _, person := range people {
		if founders.Find(services, person.Name) >= 0 {
			return nil, fmt.Errorf("%s is the name of a service: name only people", person.Name)
		}
	}
	return people, err
}

// errTooFew is wrapped if fewer than two people would run a cluster.
var errTooFew = errors.New("name at least two people to run the cluster")

// setPeople divides people into a plan's equals and its others.
func setPeople(plan *founders.TeamPlan, people []founders.Founder) error {
	var equals []string
	var others []founders.Founder
	for _, person := range people {
		if person.IsEqual() && !person.Has(gates.Responder) {
			equals = append(equals, person.Name)
		} else {
			others = append(others, person)
		}
	}
	switch len(equals) {
	case 0:
		return errTooFew
	case 1:
		return fmt.Errorf("one person isn't enough, since you can't approve your own requests: %w.\n"+
			"  Don't use two names yourself, or you could bypass every rule. To try approvals alone, see `exonode policy new --help`", errTooFew)
	}
	plan.People = equals
	plan.Others = others
	return nil
}

// readProtect sets a plan's items from the answer to the question Protect. It returns possible mistakes.
func readProtect(plan *founders.TeamPlan, answer string) ([]policyfile.Problem, error) {
	plan.Items = nil
	if slices.Contains([]string{"none", "nothing", "no", "n", "-"}, strings.ToLower(strings.Trim(answer, ` "'.`))) {
		return nil, nil
	}
	for text := range strings.SplitSeq(answer, ",") {
		what, condition, _ := strings.Cut(strings.TrimSpace(text), " if ")
		plan.Items = append(plan.Items, gates.Protection{What: strings.Trim(what, ` "'`), If: strings.TrimSpace(condition), Approvals: 1})
	}
	p, doubts, err := policyfile.Check(plan.Document(), nil)
	if err == nil {
		err = policyfile.Futile(nil, &p)
	}
	if bad, ok := errors.AsType[*policyfile.Error](err); ok {
		return nil, errors.New(bad.Problems[0].Text)
	}
	return doubts, err
}

// askRules asks what needs approval among a plan's people.
func (v *interview) askRules(ctx context.Context, plan *founders.TeamPlan) error {
	var doubted string
	err := v.ask(ctx, `What needs approval? List kinds of events, separated by commas, or * for everything.
For example: app.deploy, payment.send if amount > 1000
If no event needs approval, as in an audit trail, answer: none`, "Protect", "none", func(answer string) error {
		doubts, err := readProtect(plan, answer)
		if len(doubts) > 0 && answer != doubted {
			doubted = answer
			return fmt.Errorf("%s\n  To keep your answer anyway, enter it again", doubts[0].Text)
		}
		return err
	})
	for i, most := 0, min(len(plan.People)-1, gates.MaxApprovals); i < len(plan.Items) && most > 1 && err == nil; i++ {
		x := &plan.Items[i]
		err = v.ask(ctx, "How many people must approve "+policyfile.Selected(x)+", besides the requester?", "Approvals", "1", func(answer string) error {
			x.Approvals, _ = strconv.Atoi(answer)
			if x.Approvals < 1 || x.Approvals > most {
				return fmt.Errorf("enter a number from 1 to %d", most)
			}
			return nil
		})
	}
	if err == nil && len(plan.Single()) > 0 {
		err = v.ask(ctx, `Applications and CI jobs submit as "`+founders.Application+`". A person who can use its token could request
something in its name, and then approve it. To prevent that, its requests can need two approvals.`,
			"Require two approvals for requests by "+founders.Application+"?", "yes", yesOrNo(&plan.SharedToken))
	}
	return err
}

// yesOrNo returns a function that reads an answer into yes.
func yesOrNo(yes *bool) func(string) error {
	return func(answer string) error {
		answer = strings.ToLower(answer)
		*yes = answer == "y" || answer == "yes"
		if !*yes && answer != "n" && answer != "no" {
			return errors.New("answer yes or no")
		}
		return nil
	}
}
