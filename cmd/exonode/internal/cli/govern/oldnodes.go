package govern

import "strings"

// oldWhy returns client.Description.Why for nodes up to release a88cfd9c, which send only Held.
func oldWhy(held string) string {
	if effect, ok := strings.CutPrefix(held, "the policy has a special rule, an override, for this kind"); ok && !strings.HasPrefix(effect, ";") {
		return "the policy requires approval of this kind" + effect
	}
	return held
}
