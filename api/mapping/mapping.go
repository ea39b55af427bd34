// Package mapping derives an event's workspace, kind, ID, subject, actor and time from a record that another program
// wrote, such as a line of a log or the body of a webhook. Imports, hooks, OTLP and CloudEvents
// all use it.
package mapping

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/logtime"
	"github.com/exonode/exonode/chain"
)

// Mapping is a checked Spec. It is safe for concurrent use.
type Mapping struct {
	file                           File
	kind, id, subject, actor, time template
	workspace, host                template
	times                          logtime.Options
	split                          csvjson.Layout
	table                          *regexp.Regexp
	patterns                       []*regexp.Regexp
	inner, varies, blank, own      []string
	family                         string // with its dot; "" if the kinds have no common word
	former                         *Mapping
}

// New checks a Spec. Times without an offset are in zone, or else in the Spec's TimeZone. Without either,
// they are errors.
func New(s Spec, zone *time.Location) (*Mapping, error) {
	var base File
	if s.Builtin != "" {
		var err error
		if base, _, err = Builtin(s.Builtin); err != nil {
			return nil, err
		}
	}
	return base.New(s, zone)
}

// New is like the function New, but f supplies the fields that are empty in s.
func (f File) New(s Spec, zone *time.Location) (*Mapping, error) {
	if s.IDFrom != "" && s.IDFrom != f.IDFrom {
		f.OwnID = ""
		f.HostFrom = ""
	}
	f.Spec = s.over(f.Spec)
	if f.Kind != "" && f.KindFrom != "" {
		return nil, fmt.Errorf("the kind is both %q and read from %q: choose one", f.Kind, f.KindFrom)
	}
	if f.Kind == "" && f.KindFrom == "" {
		return nil, fmt.Errorf("the events have no kind: set kind, kind-from or mapping (%s)", strings.Join(Builtins(), ", "))
	}
	m := &Mapping{file: f, blank: f.Blank.names(), times: logtime.Options{Zone: zone, Layout: f.TimeLayout}}
	if err := errors.Join(m.setTemplates(), m.setTimes(), m.setSplit()); err != nil {
		return nil, err
	}
	if old := f.Formerly; old != (File{}).Formerly {
		f.Formerly = File{}.Formerly
		f.SubjectFrom = old.SubjectFrom
		f.TimeFrom = old.TimeFrom
		var err error
		if m.former, err = f.New(s, zone); err != nil {
			return nil, fmt.Errorf("formerly: %w", err)
		}
	}
	return m, nil
}

func (m *Mapping) setTemplates() (err error) {
	s := &m.file
	for _, f := range []struct {
		name, text string
		to         *template
	}{
		{"kind", s.KindFrom, &m.kind}, {"id", s.IDFrom, &m.id}, {"subject", s.SubjectFrom, &m.subject},
		{"actor", s.ActorFrom, &m.actor}, {"time", s.TimeFrom, &m.time}, {"host", s.HostFrom, &m.host},
		{"workspace", s.WorkspaceFrom, &m.workspace},
	} {
		if *f.to, err = parseTemplate(f.text); err != nil {
			return fmt.Errorf("the %s is read from %q: %w", f.name, f.text, err)
		}
	}
	if s.Kind != "" {
		m.kind = template{{text: s.Kind}}
	}
	if strings.Contains(m.kind[0].text, ".") {
		m.family = m.Family() + "."
	}
	if m.inner, err = paths("inner", alternatives(s.Inner)); err != nil {
		return err
	}
	if m.own, err = paths("own-id", alternatives(s.OwnID)); err != nil {
		return err
	}
	m.varies, err = paths("varies", s.Varies.names())
	return err
}

func (m *Mapping) setTimes() (err error) {
	s := &m.file
	if m.times.Zone == nil && s.TimeZone != "" {
		if m.times.Zone, err = time.LoadLocation(s.TimeZone); err != nil {
			return err
		}
	}
	if s.TimeYear != "" {
		if m.times.Before, err = logtime.ParseYear(s.TimeYear); err != nil {
			return err
		}
	}
	if s.TimeLayout != "" {
		return logtime.CheckLayout(s.TimeLayout)
	}
	return nil
}

// ReadsFields reports whether the mapping needs JSON payloads.
func (m *Mapping) ReadsFields() bool { return m.reads(".") }

// ReadsHeaders reports whether the mapping needs an HTTP request.
func (m *Mapping) ReadsHeaders() bool { return m.reads(headerPrefix) }

// HashesIDs reports whether the mapping can derive IDs that are hashes of a record's content. In a delivery, the value
// place has a hash of the body.
func (m *Mapping) HashesIDs() bool { return m.id == nil || m.IDReadsDigest() || m.id.reads(place) }

// IDReadsDigest reports whether IDFrom has the value digest.
func (m *Mapping) IDReadsDigest() bool { return m.id.reads(digest) }

// ReadsSubject reports whether the mapping looks for a subject.
func (m *Mapping) ReadsSubject() bool { return m.subject != nil }

func (m *Mapping) reads(prefix string) bool {
	return slices.Concat(m.workspace, m.kind, m.id, m.subject, m.actor, m.time).reads(prefix)
}

// File returns all settings of the mapping.
func (m *Mapping) File() File { return m.file }

// Signature returns the header with which the sender signs a delivery, or "".
func (m *Mapping) Signature() string { return m.file.Signature }

// Family returns the words with which all of the mapping's kinds begin: github for github.push and
// github.ping. If they have none in common, it is "event".
func (m *Mapping) Family() string { return FamilyOf(m.kind[0].text) }

// FamilyOf returns a kind without its last word, or "event" if it has only one.
func FamilyOf(kind string) string {
	return strings.TrimSuffix(cloudevents.Kind(kind[:strings.LastIndexByte(kind, '.')+1]+"x"), ".x")
}

// Former returns the mapping as File.Formerly describes it, or nil.
func (m *Mapping) Former() *Mapping { return m.former }

// Origin says where a record comes from.
type Origin struct {
	// Header returns a header of the record's request. It may be nil.
	Header func(name string) string
	// Place is the record's position in its input, such as the number of its line.
	Place string
	// Written is a time by which the record had been written. It gives the year to times without one.
	Written time.Time
	// Inner, if not empty, comes before the paths of Spec.Inner.
	Inner string
	// Line is set if Fields made the payload.
	Line bool
	// Noted, if not nil, is called with a time whose year was taken from Written.
	Noted func(time.Time)
	// Identity, if not nil, receives the record's.
	Identity *Identity
}

// Numbering returns a function to call after Apply, for the records of one request in order. Unless the mapping takes the
// ID from the record, equal IDs don't mean the same event. So the second record with an ID gets the suffix /2, and so on.
func (m *Mapping) Numbering() func(*chain.Event) {
	own := m.id.reads(".") || m.id.reads(digest)
	uses := make(map[string]int)
	return func(ev *chain.Event) {
		if own || ev.ID == "" {
			return
		}
		uses[ev.ID]++
		if uses[ev.ID] > 1 {
			ev.ID += "/" + strconv.Itoa(uses[ev.ID])
		}
	}
}

// Apply sets the fields of ev from its payload, and from the headers of its request. header may be nil.
// An event without an ID gets the payload's digest. The subject and the actor are optional; if another value is missing,
// the error is an *api.Error.
func (m *Mapping) Apply(ev *chain.Event, header func(name string) string) error {
	ev.Subject = ""
	return m.Map(ev, Origin{Header: header})
}

// Map is like Apply, but keeps the subject of ev unless the mapping finds one. It never changes the payload.
// If only the workspace, the ID or the time is wrong, ev still gets its kind and subject.
func (m *Mapping) Map(ev *chain.Event, o Origin) error {
	r := &record{payload: ev.Payload, Origin: o, mapping: m}
	badWorkspace := m.setWorkspace(ev, r) // first, since a record that is kept as unreadable belongs there too
	kind, err := r.required("kind", m.kind)
	if err != nil {
		return err
	}
	if m.file.Kind != "" {
		ev.Kind = kind
	} else {
		cloudevents.SetKind(ev, kind)
		if !strings.HasPrefix(ev.Kind, m.family) {
			ev.Kind = m.family + "unnamed" // the sender's name has neither letters nor digits
		}
	}
	subject, _ := m.subject.fill(r)
	ev.Subject = cloudevents.Fit(cmp.Or(subject, ev.Subject), chain.MaxSubject)
	if actor, _ := m.actor.fill(r); actor != "" {
		ev.SetActor(cloudevents.Fit(actor, chain.MaxSubject))
	}
	if badWorkspace != nil {
		return badWorkspace
	}
	id, err := r.required("id", m.id)
	if err != nil {
		return err
	}
	at, err := r.required("time", m.time)
	if err != nil {
		return err
	}
	ev.ID = cmp.Or(id, ev.ID)
	if ev.ID == "" {
		ev.ID = r.value(digest)
	}
	if o.Identity != nil && m.id != nil {
		*o.Identity = r.identity()
	}
	if at == "" {
		return nil
	}
	return m.setTime(ev, at, o)
}

// required returns the text of a template, all of whose values must exist.
func (r *record) required(name string, t template) (string, error) {
	text, missing := t.fill(r)
	if missing != "" {
		return "", &api.Error{
			Code:    api.BadField,
			Field:   name,
			Message: fmt.Sprintf("the %s is missing: the record has no text or number at %s", name, missing),
			Hint:    r.fields(),
		}
	}
	return text, nil
}

// setWorkspace never converts a name to make it valid, since two customers could then share a workspace.
func (m *Mapping) setWorkspace(ev *chain.Event, r *record) error {
	name, err := r.required("workspace", m.workspace)
	if err != nil || name == "" {
		return err
	}
	sample := chain.Event{Workspace: name, Source: "s", ID: "1", Kind: "some.kind"}
	if sample.Validate(0) != nil || name == "system" {
		return &api.Error{
			Code:    api.BadField,
			Field:   "workspace",
			Message: fmt.Sprintf("%.100q can't be the name of the record's workspace", name),
			Hint:    "a name has up to 64 lower-case letters, digits, dots, hyphens and underscores, begins with a letter or digit, and isn't system",
		}
	}
	ev.Workspace = name
	return nil
}

func (m *Mapping) setTime(ev *chain.Event, text string, o Origin) (err error) {
	options := m.times
	if options.Before.IsZero() {
		options.Before = o.Written
	}
	ev.ClientTime, err = logtime.Parse(text, options)
	if ev.ClientTime < 0 { // only an extension can hold it
		text = time.Unix(0, ev.ClientTime).UTC().Format(time.RFC3339Nano)
		ev.ClientTime = 0
		ev.Extensions = slices.Clone(ev.Extensions)
		return cloudevents.SetTime(ev, text)
	}
	if err == nil && o.Noted != nil && m.times.Before.IsZero() && logtime.LacksYear(text) {
		o.Noted(time.Unix(0, ev.ClientTime))
	}
	return err
}
