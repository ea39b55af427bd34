package health

import (
	"strings"
	"testing"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

func TestUnusableSettingHasOneRemedy(t *testing.T) {
	problems := func(upkeep *exonodev1.Upkeep, flags ...string) []Problem {
		own := &exonodev1.StatusResponse{UnusableFiles: flags, Upkeep: upkeep}
		return unusableFiles(&cluster{view: own, nodes: []*node{{Member: &exonodev1.Member{Name: "n1"}, own: own}}})
	}
	for flag, remedy := range map[string]string{
		SettingSecret:  "rotate-secret",
		SettingSeeds:   "into --seeds",
		SettingDataDir: "Put the directory back",
		"--config":     "Correct the config file",
		"--cluster":    "Correct the file",
	} {
		if got := problems(nil, flag); len(got) != 1 || !strings.Contains(got[0].Remedy, remedy) {
			t.Errorf("%s: got %+v", flag, got)
		}
	}
	if got := problems(nil, "--cluster", SettingSecret); len(got) != 1 {
		t.Errorf("an old cluster file gives %+v", got)
	}
	outdated := &exonodev1.Upkeep{RunningOut: []*exonodev1.RunningOut{{Subject: "an outdated cluster file"}}}
	if got := problems(outdated, SettingSecret); len(got) > 0 {
		t.Errorf("beside an outdated authority: %+v", got)
	}
}
