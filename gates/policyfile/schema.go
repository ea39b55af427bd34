package policyfile

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/celexpr"
)

// object is a JSON object.
type object = map[string]any

// Schema returns the JSON Schema of documents, for editors. Every document that Parse accepts
// is valid. Parse may still reject a valid one: a schema can't express duplicate items,
// conditions that don't compile, or approvals that nobody can give.
func Schema() ([]byte, error) {
	// Don't use multipleOf for the four decimals: editors compute it in floating point.
	number := func(most uint16) object {
		return object{"type": "number", "minimum": 0, "maximum": json.Number(gates.FormatDecimal(most))}
	}
	dimensions := gates.Dimensions()
	each := object{}
	for _, name := range dimensions {
		each[name] = number(gates.Scale)
	}
	effect := func(text string) object {
		return object{"description": text, "oneOf": []object{
			number(gates.Scale),
			{"type": "object", "properties": each, "required": dimensions, "additionalProperties": false},
		}}
	}
	norm := number(gates.MaxNorm)
	norm["description"] = "An operation needs approval if the Euclidean norm of its effect is higher."
	thresholds := object{
		"elevate": effect("An operation needs approval if its effect is higher: one number for all dimensions, or all five."),
		"norm":    norm,
		"reject":  effect("An operation is denied if its effect is higher: one number for all dimensions, or all five."),
	}
	schema := described("An Exonode policy: what gates permit, and who approves the rest.", policyFields, thresholds, protectionSchemas(), object{
		"version":        object{"const": gates.PolicyVersion},
		"environment":    enum("The environment whose built-in values the document changes.", environments()),
		"unknown_kinds":  enum("Whether to accept events of kinds that aren't in the catalog.", []gates.UnknownKinds{gates.AcceptUnknown, gates.RefuseUnknown}),
		"separation":     nullable(enum("How strictly one principal is kept from having roles of several branches.", separations)),
		"overrides":      list("Thresholds for a gate or a kind of event.", gates.MaxOverrides, overrideSchema(thresholds)),
		"rules":          list("Conditions on events that pass a gate.", gates.MaxRules, ruleSchema()),
		"approvals":      list("What requests need: those of a gate, of a kind, or all others. Events of the kinds named here always wait for approval.", gates.MaxOverrides, approvalSchema()),
		"kinds_wait":     object{"description": "Events of the kinds named in approvals always wait. The canonical form of a policy has this field; a document doesn't need it.", "const": true},
		"sign_in":        signInSchema(),
		"retain":         retainSchema(),
		"erasable_names": object{"description": "The actor and the subject of each new event are erased with its payload.", "type": "boolean"},
		"read_logging":   list("Workspaces for which the chain records who reads entries.", gates.MaxReadLogging, workspace("A workspace.")),
	})
	schema["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	schema["title"] = "Exonode policy"
	schema["anyOf"] = []object{{"required": []string{"environment"}}, {"required": []string{"protect"}}}
	b, err := json.MarshalIndent(schema, "", "  ")
	return append(b, '\n'), err
}

func environments() []gates.Environment {
	return []gates.Environment{gates.Development, gates.Staging, gates.Production}
}

// described returns the schema of a mapping with the given fields. Their schemas come from the
// first map that has them.
func described(text string, fields []string, from ...object) object {
	properties := object{}
	for _, name := range fields {
		for _, schemas := range from {
			if s, ok := schemas[name]; ok {
				properties[name] = s
			}
		}
	}
	return object{"description": text, "type": "object", "properties": properties, "additionalProperties": false}
}

func enum[T ~string](text string, names []T) object {
	return object{"description": text, "type": "string", "enum": names}
}

// nullable also allows a field without a value.
func nullable(o object) object {
	return object{"oneOf": []object{o, {"type": "null"}}}
}

func list(text string, most int, item object) object {
	return object{"description": text, "type": []string{"array", "null"}, "maxItems": most, "items": item}
}

// name is the schema of a dotted name, such as a kind's. Editors complete the known ones.
func name(text string, known []string) object {
	o := object{"description": text, "type": "string", "maxLength": catalog.MaxKindName, "pattern": `^[a-z0-9][a-z0-9_-]*(\.[a-z0-9][a-z0-9_-]*)+$`}
	if len(known) > 0 {
		o["anyOf"] = []object{{"enum": known}, {}}
	}
	return o
}

func workspace(text string) object {
	return object{"description": text, "type": "string", "pattern": "^[a-z0-9][a-z0-9._-]{0,63}$"}
}

func selectors() object {
	var gateNames, kinds []string
	for _, g := range catalog.Gates() {
		gateNames = append(gateNames, g.Name)
	}
	for _, k := range catalog.Kinds() {
		if k.Gate != "" && gates.ActOf(catalog.SystemWorkspace, k.Name).JudgedAs == "" {
			kinds = append(kinds, k.Name)
		}
	}
	gateNames = append(gateNames, gates.GateEventSubmit)
	slices.Sort(gateNames)
	return object{
		"gate":      object{"description": "Selects all events that pass a gate.", "enum": gateNames},
		"kind":      name("Selects events by their kind.", kinds),
		"workspace": workspace("Limits the kind's events to one workspace."),
		"remove":    object{"description": "Removes the built-in item with the same selector.", "type": "boolean"},
	}
}

func overrideSchema(thresholds object) object {
	own := object{
		"at_least": enum("The mildest verdict that is possible.", []string{chain.Warn.String(), chain.Escalate.String(), chain.Deny.String()}),
	}
	maps.Copy(own, thresholds)
	for name, schema := range own { // null removes the value of the built-in override
		own[name] = nullable(schema.(object))
	}
	return described("Changes the thresholds for the selected events.", overrideFields, selectors(), own, object{
		"signed": object{"description": "Events of the kind must be signed with a registered key of their submitter. A cluster without principals refuses this setting.", "type": "boolean"},
	})
}

func ruleSchema() object {
	s := described("A condition on events that pass a gate.", ruleFields, object{
		"id":       name("The rule's name: two or more words joined by dots.", nil),
		"branch":   enum("The branch that owns the rule.", gates.Branches()),
		"severity": enum("What happens if the rule matches: a note, a warning, a denial, or a denial and a suspension.", gates.Severities()),
		"when":     object{"description": conditionText(), "type": "string", "minLength": 1},
		"shadow":   object{"description": "Record the result of the rule, but decide nothing.", "type": "boolean"},
		"remove":   selectors()["remove"],
	})
	return complete(s, "id", "branch", "severity", "when")
}

// conditionText describes a rule's condition, with all that it can read.
func conditionText() string {
	text := "A condition in CEL. It can use:"
	for _, n := range append(celexpr.Variables(), celexpr.Functions()...) {
		text += fmt.Sprintf("\n%s (%s): %s", n.Name, n.Type, n.Says)
	}
	return text
}

// complete requires the given fields, unless the item removes a built-in one.
func complete(item object, required ...string) object {
	item["anyOf"] = []object{{"required": []string{"remove"}}, {"required": required}}
	return item
}

func durationSchema(text string) object {
	return object{"description": text + " Such as 24h, 7d or 1h30m.", "oneOf": []object{
		{"type": "string", "minLength": 2, "pattern": `^(\d+y)?(\d+mo)?(\d+w)?(\d+d)?(\d+h)?(\d+m)?(\d+s)?$|^\d+ (month|week|day|hour|minute|second)s?$`}, {"type": "integer", "minimum": 0},
	}}
}

func approvalSchema() object {
	names := func(text string, least int, of object) object {
		return object{"description": text, "type": "array", "items": of, "uniqueItems": true, "minItems": least}
	}
	s := described("What a request needs to be granted.", approvalFields, selectors(), object{
		"count":    object{"description": fmt.Sprintf("The number of approvals: 1 to %d.", gates.MaxApprovals), "type": "integer", "minimum": 1, "maximum": gates.MaxApprovals, "default": 1},
		"roles":    names("An approver needs one of these roles.", 1, object{"enum": gates.Roles()}),
		"branches": names("Each of these branches must approve.", 0, object{"enum": gates.Branches()}),
		"ttl":      durationSchema("How long a request waits for its approvals."),
		"wait":     durationSchema("How long it waits after the last approval."),
	})
	return complete(s, "roles", "ttl")
}
