package cli

import (
	"strings"
	"testing"
)

func TestUnknownDeletionIsNotHarmless(t *testing.T) {
	v := DeletionPreview{Unknown: "the node did not answer"}
	if !v.Deletes() || v.AddTo(map[string]any{})["deletion_unknown"] != v.Unknown {
		t.Error("an unknown deletion counts as none")
	}
	if text := Render(v.Print); !strings.HasPrefix(text, "warning: this may delete payloads for good") {
		t.Errorf("it prints %q", text)
	}
}
