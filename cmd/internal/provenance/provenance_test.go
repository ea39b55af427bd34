//level:full

package provenance

import (
	"runtime/debug"
	"testing"
)

func TestProvenance(t *testing.T) {
	built := func(version string, settings ...debug.BuildSetting) Source {
		return fromModule(&debug.BuildInfo{Main: debug.Module{Version: version}, Settings: settings}, true)
	}
	commit := debug.BuildSetting{Key: "vcs.revision", Value: "604c80c8"}
	changed := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	for name, c := range map[string]struct{ got, want Source }{
		"go install of a tag":    {built("v1.2.3"), Source{"1.2.3", "v1.2.3"}},
		"go install of a commit": {built("v1.2.4-0.20261225120000-604c80c8aaaa"), Source{"", "604c80c8aaaa"}},
		"checkout of a tag":      {built("v1.2.3", commit), Source{"1.2.3", "604c80c8"}},
		"checkout with changes":  {built("v1.2.3+dirty", commit, changed), Source{"", "604c80c8+changes"}},
		"no version control":     {built("(devel)"), Source{}},
		"archive of a tag":       {fromArchive("604c80c8 HEAD -> main, tag: v1.2.3, tag: other"), Source{"1.2.3", "604c80c8"}},
		"archive of a commit":    {fromArchive("604c80c8 "), Source{"", "604c80c8"}},
		"no archive":             {fromArchive("$Format:%H %D$"), Source{}},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, c.got, c.want)
		}
	}
}
