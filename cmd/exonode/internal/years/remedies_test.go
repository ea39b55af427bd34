package years

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// followAll follows the remedies of the wanted items, and returns their keys. A remedy that isn't for a service may
// settle several items, so it then reads the status again.
func (s *story) followAll(st status, wanted func(item) bool) map[string]bool {
	followed := make(map[string]bool)
	for {
		i := slices.IndexFunc(st.RunningOut, func(it item) bool { return wanted(it) && !followed[it.key()] })
		if i < 0 {
			return followed
		}
		if len(followed) > 2*serviceCount {
			failf("each remedy leads to another item, such as: %s", st.RunningOut[i].Problem)
		}
		it := st.RunningOut[i]
		followed[it.key()] = true
		s.follow(it)
		if s.services.named(it.Principal) == nil {
			st = s.readStatus()
		}
	}
}

var (
	sentenceEnd = regexp.MustCompile(`\. +`)
	backticks   = regexp.MustCompile("`exonode ([^`]*)`")
	// word is an argument of a command, which may be in single quotes.
	word = regexp.MustCompile(`'[^']*'|\S+`)
)

// otherCases begin the sentences of a remedy that don't apply in this story.
var otherCases = []string{"If it is no longer needed", "One with a new key", "If that is another program's"}

// follow carries out a remedy: its commands, and the steps that it describes in words.
func (s *story) follow(it item) {
	if *showAdvice {
		s.note("%s\n\t%s", it.Problem, it.Remedy)
	}
	steps := 0
	for _, sentence := range sentenceEnd.Split(it.Remedy, -1) {
		if slices.ContainsFunc(otherCases, func(start string) bool { return strings.HasPrefix(sentence, start) }) {
			continue
		}
		if s.followWords(it, sentence) {
			steps++
		}
		for _, command := range backticks.FindAllStringSubmatch(sentence, -1) {
			args := word.FindAllString(command[1], -1)
			for i := range args {
				args[i] = strings.Trim(args[i], "'")
			}
			s.followCommand(it, args)
			steps++
		}
	}
	if steps == 0 {
		failf("he has no way to follow a remedy: %s\n%s", it.Problem, it.Remedy)
	}
}

// followWords takes a step that has no command, and reports whether the sentence has one.
func (s *story) followWords(it item, sentence string) bool {
	switch {
	case strings.HasPrefix(sentence, "Renew the certificate with the same key"):
		v := s.services.named(it.Principal)
		if v == nil || !v.certified {
			failf("%s has no certificate: %s", it.Principal, it.Problem)
		}
		s.services.renewCertificate(v)
	case strings.HasPrefix(sentence, "Put token "):
		// He hands over each token as soon as it is approved.
		if newest := s.accountOf(it.Principal).token.id; !strings.Contains(sentence, newest) {
			failf("the remedy doesn't name %s, the newest token of %s: %s", newest, it.Principal, it.Remedy)
		}
	case strings.HasPrefix(sentence, "Renew it") && it.Node != "":
		s.renewNodeCertificate(it)
	case strings.Contains(sentence, "a new member a token and a key"):
		s.turnover.hire(finance)
	case strings.HasPrefix(sentence, "Have them decided"):
		s.wires.decideAll()
	default:
		return false
	}
	return true
}

// renewNodeCertificate renews the one of a node's certificates that has an item's date.
func (s *story) renewNodeCertificate(it item) {
	for _, m := range s.cluster.machines {
		for _, l := range s.certificates.chainOf(m) {
			if m.name == it.Node && it.endsAt(l.NotAfter) {
				l.renew()
				return
			}
		}
	}
	failf("the node has no such certificate: %s", it.Problem)
}

// followCommand runs a command of a remedy. He runs none that could stop the cluster.
func (s *story) followCommand(it item, args []string) {
	switch name := strings.Join(args[:min(2, len(args))], " "); name {
	case "token issue":
		to := s.accountOf(args[2])
		file := s.newFile(to.name)
		s.run(s.managerOf(to.name), fill(args, file)...)
		s.handOver(to, readToken(file))
	case "token replace":
		s.replace(s.accountOf(it.Principal), args)
	case "token revoke":
		s.run(s.managerOf(it.Principal), args...)
	case "grant add":
		v := s.services.named(args[2])
		if v == nil {
			failf("only services have temporary grants: %s", it.Problem)
		}
		if strings.Contains(it.Remedy, "with a --scope") {
			args = append(args, "--scope", appsScope)
		}
		s.run(s.managerOf(v.name), args...)
		s.services.noteGrant(v)
	case "policy amend":
		s.amendments.submit(fill(args, s.amendments.draft()))
	case "request list":
		s.run(s.staff.able(approver), args...)
	default:
		failf("he has no way to follow `exonode %s`: %s\n%s", name, it.Problem, it.Remedy)
	}
}

// fill replaces a command's placeholders.
func fill(args []string, file string) (filled []string) {
	values := map[string]string{"FILE": file, "TEXT": "the status advises it", "DURATION": inDays(serviceTokenLife)}
	for _, arg := range args {
		filled = append(filled, cmp.Or(values[arg], arg))
	}
	return filled
}

func (s *story) accountOf(name string) *account {
	if v := s.services.named(name); v != nil {
		return &v.account
	}
	p := s.staff.named(name)
	if p == nil {
		failf("a remedy names %s, who doesn't work here", name)
	}
	return &p.account
}

// managerOf returns the operator who looks after a principal.
func (s *story) managerOf(name string) *account {
	if s.services.named(name) != nil {
		return s.staff.able(platform)
	}
	return s.staff.able(administrator)
}
