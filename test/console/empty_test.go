package console

import (
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chaos/lab"
)

// emptyFilter returns the name of a blank parameter in a request's address or selection, or "". observe checks every request of every test.
func emptyFilter(r *network.Request) string {
	var body struct{ Selection map[string]string }
	for _, part := range r.PostDataEntries {
		text, _ := base64.StdEncoding.DecodeString(part.Bytes) // the browser has encoded it
		_ = json.Unmarshal(text, &body)                        // other bodies have no selection
	}
	for name, value := range body.Selection {
		if strings.TrimSpace(value) == "" {
			return name
		}
	}
	address, err := url.Parse(r.URL)
	if err != nil || !strings.HasPrefix(address.Path, "/v1/") {
		return ""
	}
	for _, field := range api.FilterFields() {
		if query := address.Query(); query.Has(field.Name) && strings.TrimSpace(query.Get(field.Name)) == "" {
			return field.Name
		}
	}
	return ""
}

func TestEmptyFilters(t *testing.T) {
	t.Parallel()
	c := start(t, lab.Config{Nodes: 1, Policy: []byte(erasablePolicy)})
	c.chart("--subject=patient/5")
	p := c.open("", "events?subject=patient/5&workspace=")
	p.sees("The filter “workspace” in this address is empty")
	p.looks("empty-filter")
	p.click("Search without it")
	p.sees("north-wing")

	p.fill("Text in payloads", "hers")
	p.sees("No entry matches")
	p.fill("Text in payloads", " ")
	p.sees("north-wing")

	for _, field := range api.FilterFields() {
		p.show("events?" + field.Name + "=+")
		p.sees("The filter “" + field.Name + "” in this address is empty")
	}
	p.show("access?person=patient/5&workspace=")
	p.sees("The filter “workspace” in this address is empty")
}
