package console

import (
	"reflect"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// TestCSVHasTheCellsOfList compares both downloads with the command, for payloads that JSON or a spreadsheet would change.
func TestCSVHasTheCellsOfList(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1})
	for _, event := range []struct{ contentType, data string }{
		{"application/json", `{"total": 59,  "note": "a; b"}`},
		{"application/json", "{\n\t\"total\": 1.50\n}"},
		{"application/json", "{\"name\":\"a\u200bb\u202e\"}"},
		{"application/json", `"=1+1"`},
		{"text/plain", "=SUM(A1)\nsecond line"},
		{"application/octet-stream", "raw"},
	} {
		c.run("", "submit", "--kind", "app.view", "--subject", "'=soft\u00adhyphen", "--content-type", event.contentType, "--data", event.data)
	}
	want := cells(t, c.run("", "list", "--kind", "app.view", "-o", "csv"))
	p := c.open("", "events?kind=app.view")
	p.until(rows + `.length == 6`)
	if got := cells(t, p.downloadMatches("Download CSV")); len(got) != 7 || !reflect.DeepEqual(got, want) {
		t.Errorf("the page saves\n%q, but the command prints\n%q", got, want)
	}
	p.show("events/" + want[1][0])
	if got := cells(t, p.download("Download CSV")); !reflect.DeepEqual(got, want[:2]) {
		t.Errorf("the page saves\n%q for one entry, want\n%q", got, want[:2])
	}
}
