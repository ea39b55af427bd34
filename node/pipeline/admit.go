package pipeline

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/internal/text/textfile"
)

// SystemWorkspace is the cluster's own workspace: only nodes write there.
const SystemWorkspace = "system"

// governs reports whether a node wrote the event, and not for a submitter's operation.
func (it *item) governs() bool {
	e := &it.proposal
	return it.internal && !gates.IsPermit(e.Workspace, e.Kind) && !gates.IsCall(e.Workspace, e.Kind)
}

// check returns an error for an event that no state of the cluster would accept.
func (p *Pipeline) check(it *item) *api.Error {
	e := &it.proposal.Event
	e.SetDefaults()
	limit := p.cfg.Limits.Payload
	if it.governs() {
		// A small limit is meant for submitters, and so for permits and calls, which hold a submitter's
		// data. Nodes must always be able to write their keys and checkpoints.
		limit = max(limit, chain.DefaultMaxPayload)
	}
	if err := e.Validate(limit); err != nil {
		return fieldError(err)
	}
	if it.internal {
		return nil
	}
	if err := checkSecrets(e); err != nil {
		return err
	}
	if e.Workspace == SystemWorkspace {
		return &api.Error{
			Code: api.ReservedSpace, Field: "workspace",
			Message: `workspace "system" is reserved for the cluster`, Hint: "use another workspace",
		}
	}
	if catalog.Reserved(e.Kind) {
		return reservedKind(e.Kind)
	}
	return nil
}

// checkSource refuses an event that approvers and auditors would take for an operation of the cluster.
func checkSource(e *chain.Event) *api.Error {
	if !operations.OfNodes(e.Workspace, e.Source) {
		return nil
	}
	return &api.Error{
		Code: api.BadField, Field: "source", Hint: "use another source",
		Message: fmt.Sprintf("in workspace %s, only nodes record events with the source %s", e.Workspace, e.Source),
	}
}

// checkSecrets refuses an event with one of Exonode's own secrets in its header, since a header
// can't be redacted. A payload can.
func checkSecrets(e *chain.Event) *api.Error {
	for _, f := range [...]struct{ name, text string }{
		{"workspace", e.Workspace}, {"source", e.Source}, {"id", e.ID}, {"kind", e.Kind}, {"subject", e.Subject},
		{"content_type", e.ContentType}, {"data_schema", e.DataSchema}, {"traceparent", e.Traceparent}, {"client_key_id", e.ClientKeyID},
	} {
		if err := checkSecret(f.name, f.text); err != nil {
			return err
		}
	}
	for i := range e.Extensions {
		text, _ := e.Extensions[i].Value.(string)
		if err := checkSecret("extensions.", text); err != nil {
			err.Field += e.Extensions[i].Name
			return err
		}
	}
	return nil
}

func checkSecret(field, text string) *api.Error {
	err := api.AsError(api.CheckSecrets(text))
	if err != nil {
		err.Field = field
	}
	return err
}

func reservedKind(kind string) *api.Error {
	return &api.Error{
		Code: api.ReservedKind, Field: "kind",
		Message: fmt.Sprintf("kind %q is reserved for the cluster", kind),
		Hint:    "use another kind: only nodes write this one",
	}
}

// fieldError converts an error about one of the event's own fields.
func fieldError(err error) *api.Error {
	var f *chain.FieldError
	if !errors.As(err, &f) {
		return &api.Error{Code: api.Malformed, Message: err.Error()}
	}
	e := &api.Error{Code: api.BadField, Field: f.Field, Message: err.Error()}
	switch {
	case f.Field == "effect" || f.Field == "declared_effect":
		e.Code = api.EffectRange
		e.Hint = "use scores from 0 to 1 with at most four decimals"
	case f.Reason == chain.TooLong && f.Field == "payload":
		e.Code = api.TooLarge
		e.PayloadLimit = int64(f.Limit)
		e.Hint = "store the data elsewhere, and submit its hash"
	}
	return e
}

// admit checks an event against the folded state, and sets the version of its kind's schema.
func admit(view *fsm.View, it *item) *api.Error {
	e := &it.proposal.Event
	state := view.Gates()
	if err := authorized(state, it); err != nil {
		return err
	}
	if err := state.Admit(e.Workspace, e.Kind, e.ContentType, e.Payload); err != nil {
		refusal := admitError(e, err)
		if refusal.Code == api.PayloadInvalid && e.Workspace != SystemWorkspace && state.Catalog().Replaceable(e.Kind) {
			refusal.Hint += "; this kind is built in, so to use the name for your own events, run `exonode catalog register " + e.Kind + "`"
		}
		return refusal
	}
	if !it.internal { // an approved event was admitted before
		if err := checkActor(state, e); err != nil {
			return err
		}
	}
	kind, _ := state.KindIn(e.Workspace, e.Kind)
	if kind.SchemaVersion == 0 { // the policy declares the kind, or accepts unknown ones
		if err := catalog.ValidateAny(e.Kind, e.ContentType, e.Payload); err != nil {
			return admitError(e, err)
		}
	}
	e.SchemaVersion = kind.SchemaVersion
	if e.DeclaredEffect != nil && view.GateOf(&it.proposal) == "" {
		// Only a verdict holds the declared effect. Without it, neither a resubmission nor the
		// client's signature could be checked.
		return &api.Error{
			Code: api.BadField, Field: "effect",
			Message: fmt.Sprintf("kind %s has no gate, so its events cannot declare an effect", e.Kind),
			Hint:    "omit the effect",
		}
	}
	if err := checkSignature(view, it); err != nil {
		return err
	}
	it.admitted = true
	it.revision = view.Revision()
	return nil
}

// checkGate refuses a new event if the policy covers its kind, but the kind has no gate.
func checkGate(view *fsm.View, it *item) *api.Error {
	e := &it.proposal.Event
	if err := view.Gates().CheckGate(e.Workspace, e.Kind); err != nil {
		refusal := Refusal(err)
		refusal.Field = "kind"
		return refusal
	}
	return nil
}

// admitError converts an error about the event's kind or payload.
func admitError(e *chain.Event, err error) *api.Error {
	kind := e.Kind
	var f *catalog.FieldError
	switch {
	case errors.As(err, &f):
		if wrong := notJSON(e); wrong != nil {
			return wrong
		}
		field := "data"
		if f.Field != "" {
			field += "." + f.Field
		}
		if f.Mislabelled() {
			return &api.Error{
				Code: api.PayloadInvalid, Field: "data", Message: "the content type is JSON, but the payload is not valid JSON",
				Hint: "set the correct content type, such as text/plain; the default is application/json",
			}
		}
		return &api.Error{
			Code: api.PayloadInvalid, Field: field,
			Message: field + " of kind " + kind + f.Reason(),
			Hint:    "run `exonode catalog show " + kind + "` to see the fields",
		}
	case errors.Is(err, gates.ErrNeedsGate):
		return Refusal(err)
	case errors.Is(err, catalog.ErrReservedKind):
		return reservedKind(kind)
	case errors.Is(err, catalog.ErrBadName):
		return &api.Error{
			Code: api.BadField, Field: "kind",
			Message: fmt.Sprintf("kind %.140q is not of the form of a kind: at least two lower-case words, joined by dots", kind),
			Hint:    "use a name such as refund.issue",
		}
	case errors.Is(err, catalog.ErrUnknownKind):
		return &api.Error{
			Code: api.UnknownKind, Field: "kind",
			Message: fmt.Sprintf("kind %q is not in the catalog", kind),
			Hint:    "register it with `exonode catalog register`, or run `exonode catalog list --all` to see the known kinds",
		}
	case errors.Is(err, catalog.ErrRetiredKind):
		return &api.Error{
			Code: api.UnknownKind, Field: "kind",
			Message: fmt.Sprintf("kind %q was retired", kind),
			Hint:    "use the kind that replaced it",
		}
	}
	return &api.Error{Code: api.BadField, Field: "kind", Message: err.Error()}
}

// notJSON returns an error if an event's content type or payload can't be JSON, or nil. The error
// names the actual format. Otherwise clients might only change the content type, and unreadable
// text would enter the chain.
func notJSON(e *chain.Event) *api.Error {
	wrong := &api.Error{Code: api.PayloadInvalid, Field: "data"}
	if !catalog.IsJSON(e.ContentType) {
		wrong.Message = fmt.Sprintf("kind %s requires JSON, but the content type is %q", e.Kind, e.ContentType)
		wrong.Hint = "send JSON with content type application/json"
		return wrong
	}
	if bytes.HasPrefix(e.Payload, []byte("\x1f\x8b")) {
		wrong.Message = "the content type is JSON, but the payload is compressed with gzip"
		wrong.Hint = "send it uncompressed, or over HTTP with the header Content-Encoding: gzip"
		return wrong
	}
	what, _ := textfile.Diagnose(e.Payload)
	if what == "" {
		return nil
	}
	wrong.Message = "the content type is JSON, but the payload " + what
	wrong.Hint = "send JSON in UTF-8; if the data is not JSON, set its own content type"
	return wrong
}
