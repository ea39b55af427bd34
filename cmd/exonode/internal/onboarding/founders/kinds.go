package founders

import (
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// ReadKinds reads a list of an application's kinds, such as "order.*, invoice.sent", and sorts it. The list may be "none".
func ReadKinds(list string) ([]string, error) {
	if strings.EqualFold(strings.TrimSpace(list), "none") {
		return nil, nil
	}
	var kinds []string
	for _, word := range Words(list) {
		kind := strings.Trim(word, `"'`)
		if err := checkKind(kind); err != nil {
			return nil, err
		}
		kinds = append(kinds, kind)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds), nil
}

// checkKind returns an error unless a policy can make a kind or a family the application's own.
func checkKind(kind string) error {
	if !catalog.ValidName(kind) && !catalog.ValidPattern(kind) {
		return fmt.Errorf("%.140q is not a kind: want words in lower case, joined by dots (order.placed), or a family (order.*)", kind)
	}
	if err := (&gates.DeclaredKind{Name: kind}).Check(); err != nil {
		return fmt.Errorf("%s: %w", kind, err)
	}
	takeOver := fmt.Sprintf("leave it out, and run `exonode catalog register '%s'` once the cluster runs", kind)
	if _, builtIn := catalog.Lookup(kind); builtIn {
		return fmt.Errorf("%s is built in, with fields of its own; to replace it, %s", kind, takeOver)
	}
	if !catalog.ValidPattern(kind) {
		return nil
	}
	if builtIn := catalog.BuiltInUnder(kind); builtIn != "" {
		return fmt.Errorf("%s includes built-in kinds, such as %s: list your kinds by name, or %s", kind, builtIn, takeOver)
	}
	return nil
}
