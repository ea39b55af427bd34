package runout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Authority is the cluster's own certificate authority, from which a node issues its certificate.
type Authority struct {
	// Name differs for each authority.
	Name string
	Period
	// Earlier has the replaced authorities that clients can still use, beginning with the oldest.
	Earlier []Period `json:",omitempty"`
}

// authorityItems reports the end of the cluster's authority, and the members that haven't got its replacement.
func authorityItems(in *Input) (items []Item) {
	issuers := slices.DeleteFunc(slices.Clone(in.Nodes), func(n Node) bool { return n.Authority == nil })
	if len(issuers) == 0 {
		return nil
	}
	newest := slices.MaxFunc(issuers, func(a, b Node) int {
		return cmp.Or(a.Authority.From.Compare(b.Authority.From), cmp.Compare(len(a.Authority.Earlier), len(b.Authority.Earlier)))
	})
	current := newest.Authority
	if current.due(in.Now) {
		items = append(items, Item{
			What: NodeCertificate, Subject: "the cluster's authority", Expires: current.Until, Warning: current.pressing(in.Now),
			Problem: fmt.Sprintf("the cluster's certificate authority %s, and clients can then reach no node that uses it", current.expiry(in.Now)),
			Remedy:  "Replace it with `exonode cluster rotate-authority`, and follow the steps that the command prints.",
		})
	}
	behind := slices.DeleteFunc(slices.Clone(issuers), func(n Node) bool { return n.Authority.Name == current.Name })
	for _, earlier := range current.Earlier {
		if earlier.due(in.Now) && !earlier.over(in.Now) && len(behind) == 0 { // the hosts come before the clients
			items = append(items, Item{
				What: NodeCertificate, Subject: "a replaced authority", Expires: earlier.Until,
				Problem: fmt.Sprintf("a replaced certificate authority %s, and clients that still have its ca.crt can then reach no node", earlier.expiry(in.Now)),
				Remedy:  "Make sure that every client has the ca.crt that `exonode cluster authority` prints.",
			})
		}
	}
	if len(behind) == 0 {
		return items
	}
	var names []string
	for _, n := range behind {
		names = append(names, n.Name)
	}
	hosts := strings.Join(names, ", ")
	return append(items, Item{
		What: NodeCertificate, Subject: "an outdated cluster file", Expires: behind[0].Authority.Until,
		Problem: fmt.Sprintf("clients with the newest ca.crt can't reach %s, whose cluster file has an older certificate authority than that of %s", hosts, newest.Name),
		Remedy:  fmt.Sprintf("Copy the cluster file of %s to %s. Nodes need no restart.", newest.Name, hosts),
	})
}
