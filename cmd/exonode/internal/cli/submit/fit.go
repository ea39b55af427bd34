package submit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/logtime"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// fit is what the first records say about the settings of --raw. An entry can't be corrected, and the corrected
// record would conflict with it.
type fit struct {
	first   []inputRecord // for --preview
	records int
	earlier int // the records of earlier files
	verdict error
	columns columnsFit
	cut     bool // the input has more records than could be kept
	// unmet has the settings that no record has met, each as its name and value. paths are those of the first records.
	unmet [][2]string
	paths []string
	// read is set once a record has become an event. refused is the first one that hasn't, and needs the error of the
	// first whose time needs a setting.
	read           bool
	refused, needs error
	sampled        bool   // a record had fields
	date           string // the path of a date in the first event, if that got no time
	// base is the built-in mapping that the import's extends or is a copy of, and own is its name, or "". other is
	// the one that knows the first record.
	base       mapping.File
	own, other string
}

func (f *fit) fits() bool { return f.read && len(f.unmet) == 0 && f.columns.problem() == "" }

// addToFit updates f with one record.
func (r *linesRun) addToFit(f *fit, h inputRecord) {
	syntax := string(r.state.Syntax)
	flaw := h.Check(syntax)
	if flaw != nil && (syntax != csvjson.CSV || flaw.NotUTF8 || flaw.TooLarge) {
		return // no setting would mend it
	}
	f.records++
	if r.f.raw.Columns != "" && syntax == csvjson.CSV {
		f.columns.add(h, r.mapping.Layout().Columns)
	}
	if f.records == 1 {
		f.other = mapping.Recognise(h.Text[:min(len(h.Text), intake.HeadSize)])
		f.base, f.own = builtinOf(r.mapping.File())
	}
	if !f.read && h.Err == nil && h.Event.ClientTime == 0 && h.Event.ContentType == "" { // remainingText has a note for plain text
		f.date = r.mapping.DateIn(h.Event.Payload)
	}
	if h.Err == nil {
		f.read = true
	} else {
		r.keepRefusal(f, h)
	}
	allMet := f.sampled && len(f.unmet) == 0
	unmatchedLine := syntax == csvjson.Lines && api.CodeOf(h.Err) == api.Malformed
	if h.Event.Payload == nil || allMet || unmatchedLine {
		return
	}
	unmet, paths := r.unmet(f, h)
	if f.sampled {
		unmet = slices.DeleteFunc(f.unmet, func(u [2]string) bool { return !slices.Contains(unmet, u) })
	}
	f.unmet = unmet
	f.sampled = true
	if len(unmet) > 0 && (f.records <= previewRecords || f.paths == nil) {
		f.paths = append(f.paths, paths()...)
		slices.Sort(f.paths)
		f.paths = slices.Compact(f.paths)
	}
}

// keepRefusal keeps a record's error in f if it is the first one, or the first that asks for a setting for times.
func (r *linesRun) keepRefusal(f *fit, h inputRecord) {
	needsSetting := logtime.NeedsSetting(h.Err)
	firstToNeed := needsSetting && f.needs == nil
	if f.refused != nil && !firstToNeed {
		return
	}
	e := *api.AsError(h.Err)
	e.Message = fmt.Sprintf("%v: %s", r.placeOf(&h), e.Message)
	if needsSetting {
		f.needs = &e
	} else if h.Event.Payload != nil && string(r.state.Syntax) == csvjson.Lines {
		e.Message += fmt.Sprintf(": %.200q", h.Text)
	}
	if f.refused == nil {
		f.refused = &e
	}
}

// unmet returns the settings that a record doesn't fit. A mapping for a type of log reads many forms, and may find no
// subject in any of them. So its own settings count as one, which fits if it finds more in the record than a time.
func (r *linesRun) unmet(f *fit, h inputRecord) ([][2]string, func() []string) {
	all := r.mapping.File()
	flags := r.f.raw
	origin := h.from.Origin
	origin.Place = h.Place()
	origin.Line = r.state.Syntax == client.TextLines
	unmet, paths := r.mapping.Unmet(h.Event.Payload, origin)
	if all.Each != "" && h.At.Wrapper == "" && !slices.Contains(strings.Split(all.Each, "|"), ".") {
		unmet = slices.Insert(unmet, 0, [2]string{"each", all.Each})
	}
	if flags.Columns != "" && all.Inner == "" && string(r.state.Syntax) != csvjson.CSV {
		unmet = append(unmet, [2]string{"columns", string(all.Columns)})
	}
	base := &f.base
	if f.own == "" {
		return unmet, paths
	}
	matched := all.Pattern != "" && !slices.ContainsFunc(unmet, func(u [2]string) bool { return u[0] == "pattern" })
	inherited := map[string]bool{
		"kind-from":    all.KindFrom == base.KindFrom,
		"id-from":      all.IDFrom == base.IDFrom,
		"subject-from": flags.SubjectFrom == "" && (all.SubjectFrom == base.SubjectFrom || all.SubjectFrom == base.Formerly.SubjectFrom),
		"time-from":    all.TimeFrom == base.TimeFrom,
		"each":         all.Each == base.Each,
		"inner":        all.Inner == base.Inner,
		"pattern":      all.Pattern == base.Pattern,
		"json-columns": all.JSONColumns == base.JSONColumns,
	}
	unmet = slices.DeleteFunc(unmet, func(u [2]string) bool { return inherited[u[0]] })
	hasSubjectAndTime := h.Event.Subject != "" && h.Event.ClientTime != 0
	found := matched || hasSpecificKind(&all, h) || hasSubjectAndTime || f.other == f.own
	usesBase := inherited["kind-from"] && all.Kind == base.Kind && inherited["subject-from"]
	if !found && usesBase {
		unmet = append(unmet, [2]string{"mapping", flags.Builtin})
	}
	return unmet, paths
}

// hasSpecificKind reports whether a record's kind shows that the mapping fits. It does unless it is the template's
// fallback. A fixed kind shows nothing, so then the record must have its time at a path other than the common .time.
func hasSpecificKind(settings *mapping.File, h inputRecord) bool {
	if settings.Kind != "" {
		return h.Err == nil && settings.TimeFrom != ".time"
	}
	word := h.Event.Kind[strings.LastIndexByte(h.Event.Kind, '.')+1:]
	template := strings.ToLower(strings.ReplaceAll(settings.KindFrom, " ", "-"))
	return word != "" && !strings.Contains(template, "'"+word+"'")
}

// builtinOf returns the built-in mapping that a mapping extends or is a copy of, and its name, or "".
func builtinOf(f mapping.File) (mapping.File, string) {
	for _, name := range mapping.Builtins() {
		if base, _, _ := mapping.Builtin(name); base.About == f.About || name == f.Builtin {
			return base, name
		}
	}
	return mapping.File{}, ""
}

const nothingSubmitted = "; nothing was submitted"

// verdict returns the error that stops an import, or nil.
func (r *linesRun) verdict(f *fit) error {
	var hints []string
	if f.other != "" && f.other != f.own {
		hints = append(hints, "the input looks like a format that `--mapping "+f.other+"` knows")
	}
	fail := func(code api.Code, format string, args ...any) error {
		if len(r.f.files) > 1 {
			hints = append(hints, "or leave this file out, by naming only the other files and folders")
		}
		hints = slices.DeleteFunc(hints, func(hint string) bool { return hint == "" })
		return cli.Failf(cli.Code(code), strings.Join(hints, "; "), format+nothingSubmitted, args...)
	}
	someRowDivides := f.read || f.columns.broken < f.columns.rows // otherwise, the first row's error says more
	switch {
	case someRowDivides && f.columns.problem() != "":
		hints = append(hints, "name exactly the columns that the rows have; if no comma, semicolon, tab or bar separates their values, use --pattern instead")
		return fail(api.Malformed, "--columns doesn't fit %s: %s", cmp.Or(r.reading, "the input"), f.columns.problem())
	case f.needs != nil && (len(f.unmet) == 0 || f.unmet[0][0] == "mapping"):
		hints = []string{api.AsError(f.needs).Hint}
		return fail(api.BadField, "%s", api.AsError(f.needs).Message)
	case len(f.unmet) > 0:
		name := f.unmet[0][0]
		value := f.unmet[0][1]
		where := "no record"
		if r.f.files != nil {
			where += " of " + r.reading
		} else if f.cut {
			where = fmt.Sprintf("none of the first %d records", f.records)
			hints = append(hints, "--check reads all of a pipe first")
		}
		hints = append(hints, f.hintFor(name, value))
		why := "the records have " + cmp.Or(strings.Join(f.paths, ", "), "no fields")
		if strings.HasSuffix(name, "-from") && slices.Contains(f.paths, value) {
			why = "the field is there, but has no text or number"
		}
		return fail(api.BadField, "--%s %s fits %s: %.600s", name, cli.Quoted([]string{value}), where, why)
	case !f.read && f.refused != nil:
		e := api.AsError(f.refused)
		with := "these settings"
		if r.f.raw.Columns != "" && e.Code == api.Malformed {
			with = "--columns"
		} else if r.f.raw.Pattern != "" && e.Code == api.Malformed {
			with = "--pattern"
		} else if r.f.raw.Builtin != "" {
			with = "--mapping " + r.f.raw.Builtin
		}
		hints = append(hints, e.Hint)
		return fail(e.Code, "no record can be read with %s: %s", with, e.Message)
	case f.date != "":
		r.dateNote.Do(func() {
			r.a.Note("the first record gets no event time, but has a date at %s: --time-from reads it", cli.Quoted([]string{f.date}))
		})
	}
	return nil
}

// hintFor says how to correct a setting that fits no record, and how to keep it if it is right.
func (f *fit) hintFor(name, value string) string {
	hint := "correct --" + name
	paths := f.paths
	if i := slices.IndexFunc(paths, func(path string) bool { return path != value && strings.EqualFold(path, value) }); i >= 0 {
		hint = "did you mean " + cli.Quoted(paths[i:i+1]) + "? Otherwise, " + hint
	}
	switch name {
	case "subject-from", "actor-from", "time-from":
		return fmt.Sprintf(`%s; if these records rightly have none, write "{%s|''}" for it`, hint, value)
	case "inner", "each":
		return fmt.Sprintf("%s; if these records rightly have none, write '%s|.' for it", hint, value)
	case "mapping":
		if f.read {
			return hint + "; to use it anyway, also pass --kind"
		}
	}
	return hint
}
