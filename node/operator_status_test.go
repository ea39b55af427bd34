package node

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/exonode/exonode/node/nodeapi"
)

// Each field that a member reports about itself must reach the field of the same name in its status.
func TestStatsReachMember(t *testing.T) {
	notShown := []string{"Webhook", "Standbys", "Contact", "Term", "Index", "Clock", "LargeCommands"} // for the cluster's status, and for the leader
	for field := range reflect.TypeFor[serverStats]().Fields() {
		if slices.Contains(notShown, field.Name) {
			continue
		}
		var sent, received serverStats
		want := reflect.ValueOf(&sent).Elem().FieldByName(field.Name)
		switch want.Kind() {
		case reflect.Bool:
			want.SetBool(true)
		case reflect.String:
			want.SetString("x")
		case reflect.Pointer:
			want.Set(reflect.New(field.Type.Elem()))
		default:
			want.Set(reflect.ValueOf(1).Convert(field.Type))
		}
		data, err := json.Marshal(sent)
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(data, &received); err != nil {
			t.Fatal(err)
		}
		var m nodeapi.Member
		received.copyTo(&m)
		if got := reflect.ValueOf(m).FieldByName(field.Name); !got.IsValid() || !reflect.DeepEqual(got.Interface(), want.Interface()) {
			t.Errorf("Member.%s is %v, want %v", field.Name, got, want)
		}
	}
}
