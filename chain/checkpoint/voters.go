package checkpoint

import (
	"fmt"
	"slices"
	"strings"
)

// VotersGroup is the name of the group of a cluster's voters in its trust file.
const VotersGroup = "cluster"

// WithVoters returns a copy of p whose VotersGroup has these voters, and requires threshold of them. Each voter is a group,
// so that its two keys count once. The other witnesses and groups stay. The result may be invalid, for example if one of
// them has a voter's name.
func (p *Policy) WithVoters(voters [][]Key, threshold int) *Policy {
	out := *p
	out.Witnesses = nil
	out.Groups = nil
	all := PolicyGroup{Name: VotersGroup, Threshold: threshold}
	for _, keys := range voters {
		node := PolicyGroup{Name: strings.TrimPrefix(keys[0].Name, voterPrefix), Threshold: 1}
		for _, k := range keys {
			name := node.Name + "/ed25519"
			if k.Type == MLDSACosigner {
				name = node.Name + "/ml-dsa-44"
			}
			out.Witnesses = append(out.Witnesses, PolicyWitness{Name: name, Key: k})
			node.Members = append(node.Members, name)
		}
		out.Groups = append(out.Groups, node)
		all.Members = append(all.Members, node.Name)
	}
	out.Groups = append(out.Groups, all)

	replaced := p.ofVoters()
	for _, w := range p.Witnesses {
		if !replaced[w.Name] {
			out.Witnesses = append(out.Witnesses, w)
		}
	}
	for _, g := range p.Groups {
		if !replaced[g.Name] {
			out.Groups = append(out.Groups, g)
		}
	}
	return &out
}

// ofVoters returns the names of VotersGroup, and of all that it contains.
func (p *Policy) ofVoters() map[string]bool {
	in := map[string]bool{VotersGroup: true}
	for _, g := range slices.Backward(p.Groups) { // members are listed before their group
		for _, m := range g.Members {
			in[m] = in[m] || in[g.Name]
		}
	}
	return in
}

// VoterKeys returns the keys of all witnesses in VotersGroup.
func (p *Policy) VoterKeys() (keys []Key) {
	in := p.ofVoters()
	for _, w := range p.Witnesses {
		if in[w.Name] {
			keys = append(keys, w.Key)
		}
	}
	return keys
}

// FollowsSteps reports whether p has what an exported trust file has: a size, and VotersGroup.
func (p *Policy) FollowsSteps() bool { return p.Size > 0 && p.group(VotersGroup) != nil }

func (p *Policy) group(name string) *PolicyGroup {
	if i := slices.IndexFunc(p.Groups, func(g PolicyGroup) bool { return g.Name == name }); i >= 0 {
		return &p.Groups[i]
	}
	return nil
}

// voters returns each voter's Ed25519 key, and how many voters must sign. It fails if the reader has made VotersGroup require
// anything else, since other voters would lose that requirement.
func (p *Policy) voters() (keys []Key, threshold int, err error) {
	all := p.group(VotersGroup)
	if all == nil {
		return nil, 0, fmt.Errorf("checkpoint: %w: the trust file has no group %q", ErrStep, VotersGroup)
	}
	for _, member := range all.Members {
		key, ok := p.voter(member)
		if !ok || slices.ContainsFunc(keys, func(k Key) bool { return k.Name == key.Name }) {
			return nil, 0, fmt.Errorf("checkpoint: %w: in the trust file's group %q, the member %q is not one voter as it was exported; "+
				"change only that group's threshold, and put your other requirements beside it", ErrStep, VotersGroup, member)
		}
		keys = append(keys, key)
	}
	return keys, all.Threshold, nil
}

// voter returns the Ed25519 key of a witness or a group, if that key is enough for it, and it has only the keys of one node.
func (p *Policy) voter(name string) (Key, bool) {
	members := []string{name}
	if g := p.group(name); g != nil && g.Threshold == 1 {
		members = g.Members
	}
	var keys []Key
	for _, w := range p.Witnesses {
		if slices.Contains(members, w.Name) {
			keys = append(keys, w.Key)
		}
	}
	ed25519 := slices.DeleteFunc(slices.Clone(keys), func(k Key) bool { return k.Type != Cosigner })
	if len(keys) != len(members) || len(ed25519) != 1 {
		return Key{}, false
	}
	key := ed25519[0]
	oneNode := !slices.ContainsFunc(keys, func(k Key) bool { return k.Name != key.Name })
	return key, oneNode && strings.HasPrefix(key.Name, voterPrefix)
}

// logKeys returns the keys that may sign as the log with an origin.
func (p *Policy) logKeys(origin string) (keys []Key) {
	for _, l := range p.Logs {
		if l.Key.Name == origin {
			keys = append(keys, l.Key)
		}
	}
	return keys
}
