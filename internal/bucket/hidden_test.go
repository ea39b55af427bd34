package bucket

import (
	"testing"
	"time"
)

func TestHiddenIn(t *testing.T) {
	data := func(id string, at int64) pastVersion { return pastVersion{id: id, written: time.Unix(at, 0)} }
	marker := func(at int64) pastVersion { return pastVersion{written: time.Unix(at, 0), marker: true} }
	latest := func(at int64) pastVersion { return pastVersion{written: time.Unix(at, 0), marker: true, latest: true} }
	for name, test := range map[string]struct {
		past    []pastVersion
		version string // empty if the object isn't hidden
		since   int64
	}{
		"deleted":                 {[]pastVersion{latest(2), data("a", 1)}, "a", 2},
		"deleted twice":           {[]pastVersion{latest(3), marker(2), data("a", 1)}, "a", 2},
		"written again, deleted":  {[]pastVersion{latest(4), data("b", 3), marker(2), data("a", 1)}, "b", 4},
		"markers listed last":     {[]pastVersion{data("b", 3), data("a", 1), latest(4), marker(2)}, "b", 4},
		"deleted within a second": {[]pastVersion{data("a", 1), latest(1)}, "a", 1},
		"replaced":                {past: []pastVersion{data("a", 1)}},
		"written again":           {past: []pastVersion{marker(2), data("a", 1)}},
		"only a marker is left":   {past: []pastVersion{latest(2)}},
	} {
		got, hidden := hiddenIn("x", test.past)
		want := Hidden{Name: "x", Version: test.version, Since: time.Unix(test.since, 0)}
		if hidden != (test.version != "") || hidden && got != want {
			t.Errorf("%s: got %+v and %t, want %+v", name, got, hidden, want)
		}
	}
}
