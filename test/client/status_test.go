package client_test

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

// The node's status, its message and the client's status are all promised, so they remain three types.
// This test fills the first, and checks that no field of any of them is forgotten in a conversion.
func TestStatusReachesClient(t *testing.T) {
	var sent nodeapi.Status
	fillFields(reflect.ValueOf(&sent).Elem(), new(int))
	sent.Members[0].Suffrage = "nonvoter"
	sent.Upkeep.Undelivered[0].Reason = undelivered.QueueFull
	sent.ForgottenTokens = nil // the server adds them, depending on the caller

	sent.Backups[0].Findings.Damage = "" // or the message would leave out that a verification has failed
	message := nodeapi.StatusToProto(sent)
	if got, want := unsetFields(message.ProtoReflect()), []string{"exonode.v1.StatusResponse.forgotten_tokens", "exonode.v1.StatusResponse.unreadable_sources"}; !slices.Equal(got, want) {
		t.Errorf("the message lacks %v, want only %v", got, want)
	}

	received, address := receive(t, message)
	want, got := map[string]string{".Address": address}, map[string]string{}
	listFields(want, "", reflect.ValueOf(sent))
	listFields(got, "", reflect.ValueOf(received))
	for _, path := range []string{
		// These stay in the node.
		".Chain", ".Joined", ".Destinations.Sent", ".Destinations.Shortened", ".Destinations.Refused", ".Destinations.Failures",
		// The command status reads these from the message.
		".Busiest.Workspace", ".Busiest.Events", ".Recoveries.Sequence", ".Recoveries.ReviewID", ".Recoveries.BackTo",
		// Package api/health reads these from the message.
		".SnapshotProblem", ".Open", ".UnusableFiles", ".Destinations.FramingUnset", ".IncompatibleBuilds", ".OtherWarning",
		".Members.Behind", ".Members.Crashes", ".OtherWarningCode", ".BlockingLoss.Description", ".BlockingLoss.ReadableFrom",
		".Joiners.NodeID", ".Joiners.Name", ".Joiners.APIAddr", ".Joiners.Code", ".Joiners.Detail", ".Joiners.Request",
		".BackupMissing",
		".ExpiryPaused.Sequence", ".ExpiryPaused.From", ".ExpiryPaused.To",
		".WebhookFailure.Origin", ".WebhookFailure.Cause", ".WebhookFailure.Remedy", ".WebhookFailure.Duration",
	} {
		delete(want, path)
	}
	// The command status and package api/health read these from the message.
	maps.DeleteFunc(want, func(path, _ string) bool {
		return strings.HasPrefix(path, ".Upkeep.") || strings.HasPrefix(path, ".Backups.")
	})
	all := maps.Clone(want)
	maps.Copy(all, got)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		if got[path] != want[path] {
			t.Errorf("Status%s is %q in the client, and %q in the node", path, got[path], want[path])
		}
	}
}

// fixedStatus is a node that answers with one status.
type fixedStatus struct {
	exonodev1connect.UnimplementedClusterServiceHandler
	message *exonodev1.StatusResponse
}

func (f fixedStatus) Status(context.Context, *exonodev1.StatusRequest) (*exonodev1.StatusResponse, error) {
	return f.message, nil
}

// receive returns the status that a client makes of a message, and the address that it came from.
func receive(t *testing.T, message *exonodev1.StatusResponse) (_ client.Status, address string) {
	t.Helper()
	_, handler := exonodev1connect.NewClusterServiceHandler(fixedStatus{message: message})
	c, address := connectTo(t, handler)
	status, err := c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return status, address
}

// fillFields gives each field below v a value other than zero. n counts them, so that they differ.
func fillFields(v reflect.Value, n *int) {
	*n++
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(fmt.Sprint("text ", *n))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillFields(v.Elem(), n)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fallthrough
	case reflect.Array:
		fillFields(v.Index(0), n)
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillFields(key, n)
		fillFields(value, n)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		if at, ok := v.Addr().Interface().(*time.Time); ok {
			*at = time.Unix(int64(*n), 0).UTC()
			return
		}
		for field, value := range v.Fields() {
			if field.IsExported() {
				fillFields(value, n)
			}
		}
	default:
		v.Set(reflect.ValueOf(*n).Convert(v.Type()))
	}
}

// listFields adds the values below v to out, by their paths. Slices have at most one element.
func listFields(out map[string]string, path string, v reflect.Value) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		listFields(out, path, v.Elem())
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			listFields(out, path, v.Index(i))
		}
	case v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[time.Time]():
		for field, value := range v.Fields() {
			if field.Anonymous {
				listFields(out, path, value)
			} else {
				listFields(out, path+"."+field.Name, value)
			}
		}
	default:
		out[path] = fmt.Sprint(v)
	}
}

// unsetFields returns the names of the fields that are not set in m, or in the API's messages below it.
func unsetFields(m protoreflect.Message) (names []string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case !m.Has(f):
			names = append(names, string(f.FullName()))
		case f.IsMap() || f.Message() == nil || f.Message().ParentFile().Package() != f.ParentFile().Package():
		case f.IsList():
			names = append(names, unsetFields(m.Get(f).List().Get(0).Message())...)
		default:
			names = append(names, unsetFields(m.Get(f).Message())...)
		}
	}
	return names
}
