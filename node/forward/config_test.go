package forward

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "secret"), []byte(strings.Repeat("A", 32)+"\r\n"), 0o600))
	path := filepath.Join(dir, "forward.yaml")
	must(t, os.WriteFile(path, []byte("\ufeffa:\r\n  syslog: tls://[::1]\r\n  filter: {id-prefix: 12, time_from: 2026-01-01T00:00:00Z}\r\n"+
		"b: {webhook: 'https://u:secret@hook.test/secret', secret-file: secret, payloads: no}\r\nc: {directory: out}\r\nd: {directory: out, filter: {kind: a.*}}\r\n"), 0o600))
	all, err := Load(path, "test")
	must(t, err)
	a, b, c, d := all[0], all[1], all[2], all[3]
	if f := a.selection.Filter(); a.Target != "tls://[::1]:6514" || f.IDPrefix != "12" || f.TimeFrom == 0 || !a.format.payloads {
		t.Errorf("%+v", a)
	}
	if b.Target != "https://hook.test" || b.format.payloads || b.batch != 1 || c.batch != 100 || c.Target != filepath.Join(dir, "out") || c.Settings == d.Settings {
		t.Errorf("%+v\n%+v\n%+v", b, c, d)
	}
}

var mistakes = map[string]string{
	"- a":                                  "line 1: want lines",
	"syslog: tcp://h":                      "line 1: want lines",
	"../a: {directory: x}":                 "name a destination",
	"a: {directory: x}\na: {directory: y}": "line 2: a occurs twice",
	"a: {directory: x, filters: {kind: a.b}}":                 "only filter has settings",
	"a: {directory: x, filter: {id-prefix: a, id_prefix: b}}": "id_prefix occurs twice",
	"a: {directory: x, payloads: ' '}":                        "true or false",
	"a: {directory: x, batch: 0}":                             "batch: want",
	"a: {directory: 's3://acme'}":                             "use the setting bucket",
	"a: {bucket: acme}":                                       "bucket: want s3://",
	"a: {bucket: 's3://acme', batch: 5}":                      "use max-age",
	"a: {bucket: 's3://acme', max-age: 5}":                    "max-age: want",
	"a: {file: x}":                                            "set one of",
	"a: {directory: x, syslog: 'tcp://h'}":                    "directory is not one of its settings",
	"a: {directory: x, filters: y}":                           "filters is not one of its settings",
	"a:\n  directory: x\n  filter:":                           "line 3: want lines",
	"a: {directory: x, filter: {kind: }}":                     "kind needs exactly one value",
	"a: {directory: x, filter: {kind: [a.b]}}":                "kind needs exactly one value",
	"a: {directory: x, filter: {kinds: a.b}}":                 "kinds is unknown",
	"a: {directory: x, filter: {where: 'data ='}}":            "where:",
	"a: {directory: x, payloads: never}":                      "true or false",
	"a: {directory: x, max-size: 8k}":                         "number of bytes",
	"a: {syslog: 'udp://h:514'}":                              "want tls://",
	"a: {syslog: 'tcp://h', framing: newline}":                "framing: want lines",
	"a: {directory: x, framing: lines}":                       "framing is not one of its settings",
	"a: {syslog: 'tcp://h:99999'}":                            "want tls://",
	"a: {syslog: 'tcp://h', ca: x}":                           "need an address with tls://",
	"a: {syslog: 'tls://h', cert: x}":                         "go together",
	"a: {webhook: 'https://h'}":                               "set secret-file",
}

func TestMistakes(t *testing.T) {
	for text, want := range mistakes {
		if _, err := parse(nil, []byte(text), "", ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// FuzzParse checks that a file of destinations is refused, or gives destinations that can work.
func FuzzParse(f *testing.F) {
	for text := range mistakes {
		f.Add(text)
	}
	f.Add("a: &a {syslog: 'tls://[::1]', batch: 1, max-size: 1024, filter: {where: data.n > 1}}\nb: *a\nc: {directory: x, payloads: no}")
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(strings.ReplaceAll(text, "://", ""), "/") || strings.ContainsAny(text, `\!`) {
			t.Skip("it may name a file outside the directory")
		}
		all, err := parse(nil, []byte(text), dir, "test")
		if err != nil {
			return
		}
		names := make(map[string]bool)
		for _, d := range all {
			m := d.format.message(entry(t, 0, 0, `"`+strings.Repeat("x", minSize)+`"`), false, 0)
			if names[d.Name] || !validName.MatchString(d.Name) || d.sink == nil || d.batch < 1 || d.format.limit > 0 && len(m.json) > d.format.limit {
				t.Errorf("accepted %+v", d)
			}
			names[d.Name] = true
		}
	})
}

// TestSettings checks that nodes of the last release agree with ours about an unchanged file.
func TestSettings(t *testing.T) {
	all, err := parse(nil, []byte("a: {syslog: 'tcp://h'}\nb: {syslog: 'tcp://h', framing: lines}"), "", "")
	must(t, err)
	if a, b := all[0].Settings, all[1].Settings; a != "349062af029abbbb" || b == a {
		t.Errorf("the digests are %s and %s", a, b)
	}
}
