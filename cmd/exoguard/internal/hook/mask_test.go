package hook

import (
	"strings"
	"testing"
)

func TestSecretsAreMaskedUnlessTurnedOff(t *testing.T) {
	const members = `"tool_name":"Bash","tool_input":{"command":"PGPASSWORD=hunter2 psql"},"tool_response":{}`
	for flag, masks := range map[string]int{"--wait=0s": 2, "--no-masking": 0} {
		c := newCluster(t)
		c.hook(claudeCode, claudeCode.before, members, flag)
		c.hook(claudeCode, claudeCode.after[0], members, flag)
		if sent := string(c.calls[0].Arguments) + string(c.reports[1].Result); strings.Count(sent, "[masked:") != masks {
			t.Errorf("with %s, the cluster got %s", flag, sent)
		}
		in := &installer{host: claudeCode}
		flags := in.flags(0)
		if err := in.parse(flags, []string{flag}); err != nil {
			t.Fatal(err)
		}
		if e, err := in.entry(flags); err != nil || strings.Contains(strings.Join(e.flags, " "), "--no-masking") != (masks == 0) {
			t.Errorf("with %s, install passes on %q: %v", flag, e.flags, err)
		}
	}
}
