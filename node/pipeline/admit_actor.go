package pipeline

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// actorNames are the names that people give an event's actor, in lower case and without separators.
var actorNames = []string{"actor", "actorid", "actoremail", "actorname", chain.ActorExtension}

var separators = strings.NewReplacer("_", "", "-", "", ".", "")

// checkActor refuses an event whose actor is under another name than the one that an erasure removes.
func checkActor(state gates.State, e *chain.Event) *api.Error {
	if len(e.Extensions) == 0 || !state.ErasesNames(e.Workspace, e.Kind) {
		return nil
	}
	for i := range e.Extensions {
		name := misplacedActor(&e.Extensions[i])
		if name == "" {
			continue
		}
		return &api.Error{
			Code: api.BadField, Field: "extensions." + name,
			Message: fmt.Sprintf("the attribute %q looks like the event's actor, but the chain would keep it for ever", name),
			Hint:    "name it " + chain.ActorExtension + ", or use your client's option for the actor, so that it can be erased",
		}
	}
	return nil
}

// misplacedActor returns the name of an attribute that is plainly meant as the actor, or "".
func misplacedActor(x *chain.Extension) string {
	if x.Name != chain.OtherAttributes {
		if x.Name != chain.ActorExtension && slices.Contains(actorNames, x.Name) {
			return x.Name
		}
		return ""
	}
	text, _ := x.Value.(string)
	var others map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &others) != nil {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if slices.Contains(actorNames, separators.Replace(strings.ToLower(name))) {
			return name
		}
	}
	return ""
}
