package gocode

import (
	"encoding/json"
	"io"
	"net/url"
	"path"
	"slices"
)

// ruleTexts describe the rules in SARIF.
var ruleTexts = map[Rule]string{
	Unrecorded:  "A state change can succeed without a record",
	Unchecked:   "A state change can succeed although its record failed",
	Unpermitted: "A state change doesn't ask for permission first",
	Unexplained: "An exemption has no reason",
	Unanalysed:  "A state change wasn't analysed, so no record is known",
	NoEntry:     "A state change was recorded, but left no entry",
	Unstopped:   "A state change happened although the ledger refused its record",
}

type sarif = map[string]any

// WriteSARIF writes findings in SARIF 2.1.0, as code scanning services read it. Dir is the module's
// directory in the repository, with slashes; "" is its root.
func WriteSARIF(w io.Writer, dir, version string, findings []Finding) error {
	var used []Rule
	results := []sarif{}
	rules := []sarif{}
	for _, f := range findings {
		if !slices.Contains(used, f.Rule) {
			used = append(used, f.Rule)
			rules = append(rules, sarif{
				"id": f.Rule, "shortDescription": message(ruleTexts[f.Rule]), "help": message(ruleTexts[f.Rule] + ". See `exonode audit code --help`."),
				"defaultConfiguration": sarif{"level": "warning"},
				"properties":           sarif{"tags": []string{"security", "audit"}, "precision": "high", "problem.severity": "warning"},
			})
		}
		r := sarif{
			"ruleId": f.Rule, "ruleIndex": slices.Index(used, f.Rule), "level": "warning", "message": message(f.What + ": " + f.Why + " " + f.Remedy),
			"locations": []sarif{locate(dir, f.Position)},
			// Services recognise a finding by this value, so that it survives moved lines.
			"partialFingerprints": sarif{"primaryLocationLineHash": f.ID + ":1"},
		}
		var steps []sarif
		for _, s := range f.Path {
			at := locate(dir, s.Position)
			at["message"] = message(s.Function + " calls " + s.Call)
			steps = append(steps, sarif{"location": at})
		}
		if len(steps) > 0 {
			r["codeFlows"] = []sarif{{"threadFlows": []sarif{{"locations": steps}}}}
		}
		results = append(results, r)
	}
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(sarif{
		"$schema": "https://json.schemastore.org/sarif-2.1.0.json", "version": "2.1.0",
		"runs": []sarif{{
			"tool": sarif{"driver": sarif{
				"name": "exonode audit", "version": version, "rules": rules,
			}},
			"results": results,
		}},
	})
}

func message(s string) sarif { return sarif{"text": s} }

func locate(dir string, p Position) sarif {
	region := sarif{"startLine": max(p.Line, 1)}
	for name, n := range map[string]int{"startColumn": p.Column, "endLine": p.EndLine, "endColumn": p.EndColumn} {
		if n > 0 {
			region[name] = n
		}
	}
	return sarif{"physicalLocation": sarif{
		"artifactLocation": sarif{"uri": (&url.URL{Path: path.Join(dir, p.File)}).EscapedPath(), "uriBaseId": "%SRCROOT%"},
		"region":           region,
	}}
}
