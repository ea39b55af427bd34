package cloudevents

import (
	"slices"
	"testing"
)

func TestNullIsNoCause(t *testing.T) {
	for text, want := range map[string][]uint64{"[3, 0]": {3, 0}, "null": nil, "[]": nil} {
		if got, err := decodeCauses(member{name: "causes", value: []byte(text)}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	if got, err := decodeCauses(member{name: "causes", value: []byte("[3, null]")}); err == nil {
		t.Errorf("null became an entry: %v", got)
	}
}
