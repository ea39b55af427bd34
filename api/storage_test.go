package api_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
)

// TestStorageRoundTrip gives every field its own value, so that a new field can't be left out of the message.
func TestStorageRoundTrip(t *testing.T) {
	var want api.StorageStatus
	v := reflect.ValueOf(&want).Elem()
	for i := range v.NumField() {
		switch field := v.Field(i).Addr().Interface().(type) {
		case *time.Time:
			*field = time.Unix(int64(i+1), 5).UTC()
		case *uint64:
			*field = uint64(i)
		case *int64:
			*field = int64(i)
		case *string:
			*field = v.Type().Field(i).Name
		case *bool:
			*field = true
		default:
			t.Fatalf("no value for %T", field)
		}
	}
	for _, s := range []*api.StorageStatus{&want, {}, nil} {
		if got := api.StorageFromProto(api.StorageToProto(s)); !reflect.DeepEqual(got, s) {
			t.Errorf("got %+v, want %+v", got, s)
		}
	}
}
