package forward

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/mistaken"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/internal/text/yamldoc"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/server"
)

const (
	// minSize is the smallest max-size. A stub fits it.
	minSize = 1024
	// defaultBatch is the default of the setting batch, except for webhooks and HTTP.
	defaultBatch = "100"
	// One of these ends the Settings of a destination that has the setting redactions.
	withRedactions    = "+redactions"
	withoutRedactions = "-redactions"
)

// Destination is a receiver of entries, with its settings.
type Destination struct {
	// Name identifies the destination's position.
	Name string
	// Target says where the entries go, without secrets.
	Target string
	// Settings is a digest of what the destination receives. It should be the same on all nodes.
	Settings string

	selection server.Selection
	// redactions is set if it also gets the redactions of the selected entries, and notices of their expiry.
	redactions bool
	format     format
	sink       sink
	// batch is the maximum number of messages per send.
	batch int
	// bulk is set if the sink adapts the size of its requests itself. It then gets full batches from the start.
	bulk bool
	// maxAge is how long entries accumulate for one object in a bucket. It is 0 for other destinations.
	maxAge time.Duration
	// overhead is the part of max-size that the sink needs for itself.
	overhead int
	// framingUnset marks syslog with the default framing, which some receivers drop in silence.
	framingUnset  bool
	allWorkspaces bool
	// variant is a further part of Settings, which tells destinations with the same target apart.
	variant string
	// written has all settings, including secret ones.
	written string
	// begun is set once an entry has reached the filter's time_from.
	begun *atomic.Bool
	// files has its secrets and certificates.
	files *reread.Set
	// unready says why its headers file was unusable at first, or is nil. The sink reads that file again at each attempt.
	unready error
	// refusal says why its directory is a mistake, if that is missing. warning does so in any case.
	refusal error
	warning string
}

// AllWorkspaces reports whether the destination's filter names no workspace.
func (d *Destination) AllWorkspaces() bool { return d.allWorkspaces }

// Unready returns why the destination's headers file was unusable when it was loaded, or nil.
func (d *Destination) Unready() error { return d.unready }

// Warning says why the name of the destination's directory is probably a mistake, or returns "".
func (d *Destination) Warning() string { return d.warning }

// common are the settings of all destinations. sinks has those of each kind, which its first setting selects.
var (
	common = []string{"filter", "payloads", "redactions", "max-size", "batch"}
	sinks  = []struct {
		settings []string
		open     func(*Destination, *settings) error
	}{
		{[]string{"syslog", "framing", "fingerprint", "ca", "cert", "key"}, (*Destination).toSyslog},
		{[]string{"webhook", "secret-file"}, (*Destination).toWebhook},
		{[]string{"http", "format", "time", "headers-file", "fingerprint", "ca", "cert", "key"}, (*Destination).toHTTP},
		{[]string{"directory"}, (*Destination).toDirectory},
		{[]string{"bucket", "max-age"}, (*Destination).toBucket},
	}
)

var errSyslog = errors.New("syslog: want tls://HOST:PORT or tcp://HOST:PORT")

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,39}$`)

// settings are those of one destination, as they are written.
type settings struct {
	values map[string]string
	filter url.Values
	// filtered is set if there is a filter, even an empty one.
	filtered bool
	// dir is the base of relative paths.
	dir     string
	cluster string
	files   *reread.Set
}

func (s *settings) path(key string) string {
	if filepath.IsAbs(s.values[key]) {
		return s.values[key]
	}
	return filepath.Join(s.dir, s.values[key])
}

func (s *settings) boolean(key string, fallback bool) (bool, error) {
	var value *bool
	if yaml.Unmarshal([]byte(cmp.Or(s.values[key], strconv.FormatBool(fallback))), &value) != nil || value == nil {
		return false, fmt.Errorf("%s: want true or false", key)
	}
	return *value, nil
}

// parse returns the destinations in a file's text. It reuses those of the old ones whose settings are the same, since they
// may have a working secret or certificate that their files have lost.
func parse(set *reread.Set, text []byte, dir, cluster string, old ...*Destination) ([]*Destination, error) {
	all, err := parseUnready(set, text, dir, cluster, old...)
	if err != nil {
		return nil, err
	}
	for _, d := range all {
		if err := cmp.Or(d.unready, d.refusal); err != nil && !slices.Contains(old, d) {
			return nil, fmt.Errorf("destination %s: %w", d.Name, err)
		}
	}
	return all, nil
}

// parseUnready is like parse, but accepts destinations whose headers files are unusable, or whose directories are
// mistaken.
func parseUnready(set *reread.Set, text []byte, dir, cluster string, old ...*Destination) (all []*Destination, _ error) {
	root, err := yamldoc.Parse(text)
	if errors.Is(err, yamldoc.ErrEmpty) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = eachPair(root, func(name, value *yaml.Node) error {
		if !validName.MatchString(name.Value) {
			return fmt.Errorf("line %d: name a destination with up to 40 lower-case letters, digits, - and _", name.Line)
		}
		s := &settings{values: map[string]string{}, filter: url.Values{}, dir: dir, cluster: cluster}
		if err := s.read(value); err != nil {
			return err
		}
		written := fmt.Sprintf("%s %q %q %t", name.Value, s.values, s.filter, s.filtered)
		if i := slices.IndexFunc(old, func(d *Destination) bool { return d.written == written }); i >= 0 {
			all = append(all, old[i])
			return nil
		}
		d := &Destination{Name: name.Value, written: written, begun: new(atomic.Bool)}
		d.files = set.Branch()
		s.files = d.files
		if err := d.configure(s); err != nil {
			return fmt.Errorf("line %d: destination %s: %w", name.Line, name.Value, err)
		}
		all = append(all, d)
		return nil
	})
	return all, err
}

// eachPair visits the keys and values of a mapping.
func eachPair(n *yaml.Node, visit func(key, value *yaml.Node) error) error {
	n = cmp.Or(n.Alias, n)
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: want lines of the form `name: value`, indented below what they belong to", n.Line)
	}
	seen := make(map[string]bool)
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		if seen[key.Value] {
			return fmt.Errorf("line %d: %s occurs twice", key.Line, key.Value)
		}
		seen[key.Value] = true
		if err := visit(key, cmp.Or(pair[1].Alias, pair[1])); err != nil {
			return err
		}
	}
	return nil
}

// read refuses empty values. A filter that a template left empty would export everything.
func (s *settings) read(n *yaml.Node) error {
	single := func(key, value *yaml.Node) error {
		if value.Kind != yaml.ScalarNode || yamldoc.IsNull(value) || value.Value == "" {
			return fmt.Errorf("line %d: %s needs exactly one value", key.Line, key.Value)
		}
		return nil
	}
	return eachPair(n, func(key, value *yaml.Node) error {
		if key.Value != "filter" {
			if key.Value == "headers" {
				return fmt.Errorf("line %d: headers are secret: put them in a file, and name it with headers-file", key.Line)
			}
			if value.Kind == yaml.MappingNode {
				return fmt.Errorf("line %d: only filter has settings below it, not %s", key.Line, key.Value)
			}
			s.values[key.Value] = value.Value
			return single(key, value)
		}
		s.filtered = true
		return eachPair(value, func(key, value *yaml.Node) error {
			name := strings.ReplaceAll(key.Value, "-", "_") // as in the flags of `exonode list`
			if s.filter.Has(name) {
				return fmt.Errorf("line %d: %s occurs twice", key.Line, name)
			}
			s.filter.Set(name, value.Value)
			return single(key, value)
		})
	})
}

func (d *Destination) configure(s *settings) (err error) {
	if d.selection, err = server.Select(s.filter); err != nil {
		return fmt.Errorf("filter: %w", err)
	}
	d.allWorkspaces = d.selection.Filter().Workspace == ""
	if d.format.payloads, err = s.boolean("payloads", true); err != nil {
		return err
	}
	unredactable := checkRedactable(d.selection)
	if d.redactions, err = s.boolean("redactions", notifiesByDefault(d.selection)); err != nil {
		return err
	}
	if d.redactions && unredactable != nil {
		return unredactable
	}
	if size, ok := s.values["max-size"]; ok {
		if d.format.limit, err = strconv.Atoi(size); err != nil || d.format.limit < minSize {
			return fmt.Errorf("max-size: want a number of bytes, at least %d", minSize)
		}
	}
	if d.batch, err = strconv.Atoi(cmp.Or(s.values["batch"], defaultBatch)); err != nil || d.batch < 1 || d.batch > window {
		return fmt.Errorf("batch: want a number of entries from 1 to %d", window)
	}
	for _, kind := range sinks {
		if s.values[kind.settings[0]] == "" {
			continue
		}
		known := slices.Concat(kind.settings, common)
		for key := range s.values {
			if !slices.Contains(known, key) {
				return fmt.Errorf("%s is not one of its settings: %s", key, strings.Join(known, ", "))
			}
		}
		if err := kind.open(d, s); err != nil {
			return err
		}
		digested := fmt.Appendf(nil, "%s %s {%t %d}\n", d.Target, s.filter.Encode(), d.format.payloads, d.format.limit)
		if framing(s.values["framing"]) == byLines { // otherwise, builds without this setting get the same digest
			digested = append(digested, byLines...)
		}
		digested = append(digested, d.variant...)
		d.Settings = fmt.Sprintf("%.8x", sha256.Sum256(digested))
		switch {
		case s.values["redactions"] == "": // an upgrade must not look like a change of the settings
		case d.redactions:
			d.Settings += withRedactions
		default:
			d.Settings += withoutRedactions
		}
		return nil
	}
	return errors.New("set one of syslog, webhook, http, directory and bucket")
}

func (d *Destination) toDirectory(s *settings) error {
	if bucket.IsS3(s.values["directory"]) {
		return errors.New("directory: for an s3:// location, use the setting bucket")
	}
	if n := mistaken.Find(s.values["directory"], false); n != nil {
		d.warning = "directory " + n.Warning()
		if !n.Exists(s.dir) {
			d.warning = "directory " + n.Problem + "; " + n.Hint()
			d.refusal = errors.New(d.warning)
		}
	}
	d.Target = s.path("directory")
	d.sink = newDirectory(s.path("directory"), d.Name)
	return nil
}

func (d *Destination) toWebhook(s *settings) error {
	if s.values["secret-file"] == "" {
		return errors.New("set secret-file; create the file with `(umask 077; openssl rand -base64 32 > webhook.secret)`")
	}
	to, err := webhook.LoadEndpoint(s.files, s.values["webhook"], s.path("secret-file"))
	switch {
	case errors.Is(err, webhook.ErrURL):
		return fmt.Errorf("webhook: %w", err)
	case err != nil:
		return fmt.Errorf("secret-file: %w", err)
	}
	if s.values["batch"] == "" {
		d.batch = 1
	}
	d.Target = to.Origin()
	d.sink = hook{to}
	return nil
}

func (d *Destination) toSyslog(s *settings) error {
	ports := map[string]string{"tcp": "514", "tls": "6514"}
	u, err := url.Parse(s.values["syslog"])
	if err != nil || ports[u.Scheme] == "" || u.Hostname() == "" || u.User != nil || strings.Trim(u.RequestURI(), "/") != "" {
		return errSyslog
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), ports[u.Scheme]))
	if _, err := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16); err != nil {
		return errSyslog
	}
	var secure *certfile.Client
	if u.Scheme == "tls" {
		if secure, err = s.tls(); err != nil {
			return err
		}
	} else if s.setsTLS() {
		return errors.New("fingerprint, ca, cert and key need an address with tls://")
	}
	frames := cmp.Or(framing(s.values["framing"]), byOctets)
	if frames != byOctets && frames != byLines {
		return errors.New("framing: want lines or octets")
	}
	d.framingUnset = s.values["framing"] == ""
	d.overhead = syslogHeader
	d.format.limit = cmp.Or(d.format.limit, syslogSize) - syslogHeader
	d.Target = u.Scheme + "://" + address
	d.sink = newSyslog(address, nil, s.cluster, frames)
	if secure != nil {
		d.sink = &secureSyslog{address: address, cluster: s.cluster, framing: frames, files: secure}
	}
	return nil
}
