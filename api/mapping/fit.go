package mapping

import (
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api/logtime"
)

// Unmet returns the settings that find nothing in a record, each as its name and the paths that it tried. A setting
// that allows for that, as {.user|”} does, is met. paths lists what the record does have. Unmet is for Exonode's own
// packages.
func (m *Mapping) Unmet(payload []byte, o Origin) (unmet [][2]string, paths func() []string) {
	r := &record{payload: payload, Origin: o, mapping: m}
	innerPaths := len(m.inner) > 0 && !slices.Contains(m.inner, ".")
	if innerPaths && r.inner().payload == nil && r.inner().text == "" {
		unmet = append(unmet, [2]string{"inner", strings.Join(m.inner, "|")})
	}
	if m.patterns != nil && !o.Line && !r.inner().Line && !r.inner().inner().Line {
		unmet = append(unmet, [2]string{"pattern", strings.Join(m.file.Pattern.lines(), " or ")})
	}
	for _, name := range m.split.JSONColumns {
		if r.at("."+name) == nil {
			unmet = append(unmet, [2]string{"json-columns", name})
		}
	}
	settings := []string{"workspace-from", "kind-from", "id-from", "subject-from", "actor-from", "time-from"}
	for i, t := range []template{m.workspace, m.kind, m.id, m.subject, m.actor, m.time} {
		for _, p := range t {
			if _, missing := (template{p}).fill(r); missing != "" {
				unmet = append(unmet, [2]string{settings[i], strings.Join(p.values, "|")})
			}
		}
	}
	return unmet, func() (all []string) {
		for r := r; r.payload != nil; r = r.inner() {
			all = append(all, pathsIn(r.payload, "", 0)...)
		}
		return all
	}
}

// DateIn returns the path of a record's first value that is a date, or "". It is for Exonode's own packages.
func (m *Mapping) DateIn(payload []byte) string {
	r := &record{payload: payload, mapping: m}
	for _, path := range pathsIn(payload, "", 0) {
		if text := textOf(r.at(path)); dated.MatchString(text) {
			if _, err := logtime.Parse(text, logtime.Options{}); err == nil || logtime.NeedsSetting(err) {
				return path
			}
		}
	}
	return ""
}

// pathsIn returns the paths of an object's values, down to the third level.
func pathsIn(object []byte, prefix string, depth int) (paths []string) {
	all := members(object)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if value := all[name]; value[0] == '{' && len(value) > 2 && depth < 2 {
			paths = append(paths, pathsIn(value, prefix+"."+name, depth+1)...)
		} else {
			paths = append(paths, prefix+"."+name)
		}
	}
	return paths
}
