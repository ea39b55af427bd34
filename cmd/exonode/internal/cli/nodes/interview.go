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

// askPeople returns the people's names, or nil for an open cluster.
func (v *interview) askPeople(ctx context.Context) (people []string, err error) {
	err = v.ask(ctx, `Who runs this cluster and approves requests? Name three people or more, such as: ann bob cho
Two are possible, but if one of them leaves, the other can't lock them out without a recovery.
For a cluster without tokens, in which anyone may do everything, answer: open`, "People", "", func(answer string) error {
		people, err = readPeople(answer)
		return err
	})
	return people, err
}

// readPeople reads the answer to the question People.
func readPeople(answer string) ([]string, error) {
	people := strings.Fields(strings.ReplaceAll(strings.ToLower(answer), ",", " "))
	if slices.Equal(people, []string{"open"}) {
		return nil, nil
	}
	for i, name := range people {
		if err := gates.CheckMember(name); err != nil {
			return nil, err
		}
		switch {
		case name == founders.Application:
			return nil, fmt.Errorf("%s is the name for applications, which is added for you: name only people", name)
		case name == "and":
			return nil, errors.New("separate the names with spaces or commas only")
		case slices.Contains(people[:i], name):
			return nil, fmt.Errorf("%s is named twice", name)
		}
	}
	switch len(people) {
	case 0:
		return nil, errors.New("name at least two people, or answer: open")
	case 1:
		return nil, errors.New("one person isn't enough: you can't approve your own requests, and with two names you could bypass every rule.\n" +
			"  Name a second person, or answer: open. To try approvals alone, see `exonode policy new --help`")
	}
	return people, nil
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

// askRules asks what needs approval among some people.
func (v *interview) askRules(ctx context.Context, people []string) (*founders.TeamPlan, error) {
	plan := &founders.TeamPlan{People: people}
	var doubted string
	err := v.ask(ctx, `What needs approval? List kinds of events, separated by commas, or * for everything.
For example: app.deploy, payment.send if amount > 1000
If no event needs approval, as in an audit trail, answer: none`, "Protect", "app.deploy", func(answer string) error {
		doubts, err := readProtect(plan, answer)
		if len(doubts) > 0 && answer != doubted {
			doubted = answer
			return fmt.Errorf("%s\n  To keep your answer anyway, enter it again", doubts[0].Text)
		}
		return err
	})
	for i, most := 0, min(len(people)-1, gates.MaxApprovals); i < len(plan.Items) && most > 1 && err == nil; i++ {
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
	return plan, err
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
