package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/intake/csvjson"
)

// carrier has the statuses that carry a Code.
type carrier struct {
	connect connect.Code
	http    int
}

// carry returns the statuses of c. A code that this version doesn't know has those of an internal error.
func (c Code) carry() carrier {
	switch c {
	case Malformed, BadField, EffectRange:
		return carrier{connect.CodeInvalidArgument, http.StatusBadRequest}
	case PayloadInvalid:
		return carrier{connect.CodeInvalidArgument, http.StatusUnprocessableEntity}
	case TooLarge:
		return carrier{connect.CodeInvalidArgument, http.StatusRequestEntityTooLarge}
	case UnknownKind:
		return carrier{connect.CodeFailedPrecondition, http.StatusUnprocessableEntity}
	case ReservedKind, ReservedSpace, GateDenied, Unauthorized:
		return carrier{connect.CodePermissionDenied, http.StatusForbidden}
	case Conflict, NotComparable, Taken:
		return carrier{connect.CodeAlreadyExists, http.StatusConflict}
	case Escalated:
		// The event isn't in the chain, and the operation must not proceed. Senders take
		// any 2xx for success. Those that retry a 409, such as Knative, deliver the event
		// once it is approved.
		return carrier{connect.CodeFailedPrecondition, http.StatusConflict}
	case Queued:
		// Senders of plain HTTP requests take it for success. The event is safe, but not in the
		// chain, so RPCs must not return an entry.
		return carrier{connect.CodeFailedPrecondition, http.StatusAccepted}
	case Precondition:
		return carrier{connect.CodeFailedPrecondition, http.StatusPreconditionFailed}
	case Held:
		return carrier{connect.CodeFailedPrecondition, http.StatusLocked}
	case QueueFull:
		return carrier{connect.CodeResourceExhausted, http.StatusTooManyRequests}
	case NoLeader, UnknownOutcome, NotReady, BehindSession, NotFinal:
		return carrier{connect.CodeUnavailable, http.StatusServiceUnavailable}
	case NotFound:
		return carrier{connect.CodeNotFound, http.StatusNotFound}
	case Redacted:
		return carrier{connect.CodeNotFound, http.StatusGone}
	case DeadlineExceeded:
		return carrier{connect.CodeDeadlineExceeded, http.StatusGatewayTimeout}
	case Canceled:
		return carrier{connect.CodeCanceled, 499} // as widely used: client closed request
	case Unimplemented:
		return carrier{connect.CodeUnimplemented, http.StatusNotFound}
	default:
		return carrier{connect.CodeInternal, http.StatusInternalServerError}
	}
}

// Codes returns all codes that nodes and agents of this version use, in a fixed order.
func Codes() []Code {
	return []Code{
		Malformed, BadField, UnknownKind, PayloadInvalid, TooLarge, EffectRange,
		ReservedKind, ReservedSpace, Conflict, NotComparable, Taken, GateDenied, Escalated,
		Queued, QueueFull, NoLeader, UnknownOutcome, NotReady, NotFound, Redacted,
		BehindSession, NotFinal, Unauthorized, Held, Precondition, DeadlineExceeded, Canceled,
		Unimplemented, Internal,
	}
}

// Connect returns the Connect (and gRPC) code that carries c.
func (c Code) Connect() connect.Code { return c.carry().connect }

// HTTPStatus returns the HTTP status that carries c on the plain routes.
func (c Code) HTTPStatus() int { return c.carry().http }

// Retryable reports whether a retry with the same ids may succeed, later or on another node.
func (c Code) Retryable() bool {
	return slices.Contains([]Code{QueueFull, NoLeader, UnknownOutcome, NotReady, BehindSession}, c)
}

// AsError returns err as an *Error, or nil for nil. It converts the errors of contexts and of Connect; any
// other error becomes Internal. It removes secrets from the texts and truncates long ones, because nodes
// send and record these texts.
func AsError(err error) *Error {
	if err == nil {
		return nil
	}
	e := asError(err)
	blank := *e
	blank.Message = tell(e.Message)
	blank.Hint = tell(e.Hint)
	blank.Field = tell(e.Field)
	if blank == *e {
		return e
	}
	return &blank
}

func asError(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if ce, ok := errors.AsType[*connect.Error](err); ok {
		return fromConnect(ce)
	}
	switch flaw, flawed := errors.AsType[*csvjson.Flaw](err); {
	case flawed && flaw.TooLarge:
		return &Error{Code: TooLarge, Message: flaw.Message, Hint: flaw.Hint}
	case flawed && flaw.NotUTF8:
		return &Error{Code: Malformed, Reason: NotUTF8, Message: flaw.Message, Hint: flaw.Hint}
	case flawed:
		return &Error{Code: Malformed, Message: flaw.Message, Hint: flaw.Hint}
	case errors.Is(err, context.DeadlineExceeded):
		return &Error{Code: DeadlineExceeded, Message: "the request timed out", Hint: "an event may still commit: retry with the same id"}
	case errors.Is(err, context.Canceled):
		return &Error{Code: Canceled, Message: "the request was canceled"}
	default:
		return &Error{Code: Internal, Message: err.Error()}
	}
}

// ToConnect returns err as a Connect error with an ErrorDetail, or nil for nil.
func ToConnect(err error) *connect.Error {
	e := AsError(err)
	if e == nil {
		return nil
	}
	text := e.Message
	if e.Hint != "" {
		text += " (" + e.Hint + ")"
	}
	ce := connect.NewError(e.Code.Connect(), errors.New(text))
	// This can't fail for a message of this package. The code and the text would remain.
	if detail, err := connect.NewErrorDetail(ErrorToProto(e)); err == nil {
		ce.AddDetail(detail)
	}
	if e.RetryAfterMillis > 0 {
		ce.Meta().Set("Retry-After", RetryAfter(e.RetryAfterMillis))
	}
	return ce
}

// FromConnect returns the *Error that a node attached to an error of a call, or nil for nil. If there is
// none, for example because the connection broke, it derives one from Connect's code.
func FromConnect(err error) *Error { return AsError(err) }

// RetryAfter returns the value of a Retry-After header: whole seconds, rounded
// up.
func RetryAfter(millis int64) string {
	return strconv.FormatInt((millis+999)/1000, 10)
}

func fromConnect(ce *connect.Error) *Error {
	for _, d := range ce.Details() {
		if v, err := d.Value(); err == nil {
			if p, ok := v.(*exonodev1.ErrorDetail); ok && p.GetCode() != "" {
				return ErrorFromProto(p)
			}
		}
	}
	e := derived[ce.Code()]
	e.Code = cmp.Or(e.Code, Internal)
	e.Message = ce.Message()
	return &e
}

// derived has the codes and hints of Connect's errors without an ErrorDetail.
var derived = map[connect.Code]Error{
	connect.CodeInvalidArgument:    {Code: Malformed},
	connect.CodeOutOfRange:         {Code: Malformed},
	connect.CodeNotFound:           {Code: NotFound},
	connect.CodeAlreadyExists:      {Code: Conflict},
	connect.CodePermissionDenied:   {Code: Unauthorized},
	connect.CodeUnauthenticated:    {Code: Unauthorized},
	connect.CodeFailedPrecondition: {Code: Precondition},
	connect.CodeResourceExhausted:  {Code: TooLarge},                                       // Connect's size limit; a full queue has a detail
	connect.CodeUnavailable:        {Code: UnknownOutcome, Hint: "retry with the same id"}, // the node may have received the request
	connect.CodeAborted:            {Code: UnknownOutcome, Hint: "retry with the same id"},
	connect.CodeDeadlineExceeded:   {Code: DeadlineExceeded},
	connect.CodeCanceled:           {Code: Canceled},
	connect.CodeUnimplemented:      {Code: Unimplemented, Hint: "the node may run another version"},
}

// ErrorToProto returns e as a message, or nil for nil. Texts can quote a client's input, which may not be
// UTF-8. Protobuf can't encode that, so invalid bytes are replaced.
func ErrorToProto(e *Error) *exonodev1.ErrorDetail {
	if e == nil {
		return nil
	}
	p := &exonodev1.ErrorDetail{
		Code:             string(e.Code),
		Message:          strings.ToValidUTF8(e.Message, "\uFFFD"),
		Hint:             strings.ToValidUTF8(e.Hint, "\uFFFD"),
		Field:            strings.ToValidUTF8(e.Field, "\uFFFD"),
		RetryAfterMillis: e.RetryAfterMillis,
		Reason:           string(e.Reason),
		PayloadLimit:     e.PayloadLimit,
	}
	if e.HasSequence {
		p.Sequence = new(e.Sequence)
	}
	return p
}

// ErrorFromProto is the inverse of ErrorToProto.
func ErrorFromProto(p *exonodev1.ErrorDetail) *Error {
	if p == nil {
		return nil
	}
	return &Error{
		Code:             Code(p.GetCode()),
		Message:          p.GetMessage(),
		Hint:             p.GetHint(),
		Field:            p.GetField(),
		RetryAfterMillis: p.GetRetryAfterMillis(),
		Sequence:         p.GetSequence(),
		HasSequence:      p.Sequence != nil,
		Reason:           Reason(p.GetReason()),
		PayloadLimit:     p.GetPayloadLimit(),
	}
}
