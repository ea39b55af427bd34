//level:full

package intake_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
)

func TestHeaderOrNot(t *testing.T) {
	doubts := func(spec mapping.Spec, text string) bool {
		spec.Kind = "a.b"
		m, err := mapping.New(spec, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, err := range (&intake.Source{Mapping: m}).Records(chain.Event{}, strings.NewReader(text), csvjson.Split{Format: csvjson.CSV, Max: 999}) {
			if err != nil {
				return strings.Contains(err.Error(), "--header")
			}
		}
		return false
	}
	for text, want := range map[string]bool{
		"2026-01-31 12:00:00 UTC,ann\n2026-01-31 12:00:01 UTC,bob\n": true,
		"3/24/2026 2:42:35 PM,ann\n":                                 true,
		"ann,192.0.2.7\nbob,192.0.2.8\n":                             true,
		"ann@example.org;in\nbob@example.org;out\n":                  true,
		"17,ann\n18,bob\n":                                           true,
		"ann,12.50\nbob,7\n":                                         true,
		"ann,login\nbob,login\n":                                     true,
		"2026-01-30,ann\n2026-01-31,bob\n":                           true,
		"31 Jan 2026 12:00:00,ann\n1 Feb 2026 12:00:01,bob\n":        true,
		"12:00:01,ann\n12:00:02,bob\n":                               true,
		"ann,2026-01-30\nbob,2026-01-31\n":                           true,
		"ann,2001:db8::1\nbob,::1\n":                                 true,
		"ann,192.0.2.7\nbob,-\n":                                     true,
		"A-1001,paid\nA-1002,open\n":                                 true,
		"ann,true\nbob,false\n":                                      true,
		"ann,/etc/passwd\nbob,/tmp\n":                                true,
		"ann;12,50\nbob;7,00\n":                                      true,
		"17,ann\n\n18,bob\n":                                         true,
		"17,ann\n":                                                   true,

		"id,user,role\n1,user,admin\n":         false,
		"total,200,404\n12,10,2\n":             false,
		"q1,q2\n5,6\n":                         false,
		"time,user\n2026-01-31 12:00:00,ann\n": false,
		"time,user\n":                          false,
		"a,b\na,b\n1,2\n":                      false,
		"country,2025,2026\nFR,1000,1200\n":    false,
		"country,1/22/26\nFR,1000000\n":        false,
		",0,1\n0,5,6\n":                        false,
		"0,1\n0,6\n":                           false,
	} {
		if doubts(mapping.Spec{}, text) != want || doubts(mapping.Spec{Header: "yes"}, text) || doubts(mapping.Spec{Header: "no"}, text) {
			t.Errorf("%q: want a doubt without settings: %t", text, want)
		}
	}
}

func TestOneRecordOrMany(t *testing.T) {
	for record, want := range map[string]string{
		`{"Records":[{"a":1}]}`: ".Records 1 true",
		`{"@odata.context":"x","value":[{},{}],"@odata.nextLink":"y"}`: ".value 2 true",
		`{"data":{"events":[{},{}]}}`:                                  ".data.events 2 true",
		`{"transfers":[{},{}]}`:                                        ".transfers 2 true",
		`{"order":7,"items":[{},{}]}`:                                  ".items 2 false",
		`{"account":"a","country":"FR","items":[{}]}`:                  ".items 1 false",
		`{"totalCount":1,"has_more":true,"NextToken":"","items":[{}]}`: ".items 1 true",
		`{"user":"ann","tags":["a","b"]}`:                              " 0 false",
	} {
		if path, count, sure := intake.Holds([]byte(record)); fmt.Sprint(path, " ", count, " ", sure) != want {
			t.Errorf("%s: %s %d %t, want %s", record, path, count, sure, want)
		}
	}
}
