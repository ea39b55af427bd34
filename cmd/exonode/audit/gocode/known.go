package gocode

import (
	_ "embed"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
)

//go:embed known.yaml
var knownText []byte

// known is the content of known.yaml.
type known struct {
	Changes []map[string]words
	Records, Permits, Surrounds, Logs, Later, Registers,
	Serves, Exits, Reads, WritingOptions, RedisReads, Reflects, Containers, Passes, Results words
}

// words is a text with several names.
type words []string

func (w *words) UnmarshalYAML(n *yaml.Node) error {
	*w = strings.Fields(n.Value)
	return nil
}

var builtin = sync.OnceValue(func() *known {
	k := &known{}
	if err := yaml.Unmarshal(knownText, k); err != nil {
		panic("source: known.yaml: " + err.Error())
	}
	return k
})

// condition returns when a call of a function outside the module is a change; "" means that it changes nothing.
func (k *known) condition(fn *types.Func) condition {
	name := localName(fn)
	return k.find(packageOf(fn), func(pattern string) bool { return matches(pattern, name) })
}

// find returns the condition of a package's first matching pattern, or "".
func (k *known) find(pkg string, match func(pattern string) bool) condition {
	pkg = versions.ReplaceAllString(pkg, "$1$2")
	for _, entry := range k.Changes {
		if !slices.ContainsFunc(entry["packages"], func(p string) bool {
			prefix, below := strings.CutSuffix(p, "...")
			return p == pkg || below && strings.HasPrefix(pkg, prefix)
		}) {
			continue
		}
		for _, cond := range slices.Sorted(maps.Keys(entry)) {
			if cond != "packages" && slices.ContainsFunc(entry[cond], match) {
				return condition(cond)
			}
		}
	}
	return ""
}

// include reports whether patterns such as "log.Logger.Fatal*" include a function, which may be nil.
func (w words) include(fn *types.Func) bool {
	if fn == nil {
		return false
	}
	pkg := packageOf(fn) + "."
	name := localName(fn)
	return slices.ContainsFunc(w, func(pattern string) bool {
		rest, ok := strings.CutPrefix(pattern, pkg)
		return ok && matches(rest, name)
	})
}

// passes reports whether a function's result stands for the statement that it receives.
func (k *known) passes(fn *types.Func) bool {
	return slices.ContainsFunc(k.Passes, func(pattern string) bool { return matches(pattern, fn.Name()) })
}

// matches reports whether a pattern, such as "*.Exec", matches a name, such as "DB.Exec".
func matches(pattern, name string) bool {
	ok, _ := path.Match(pattern, name)
	return ok
}

// versions are the parts of import paths that name a major version.
var versions = regexp.MustCompile(`/v[0-9]+(/|$)|\.v[0-9]+(/|$)`)

// packageOf returns the path of a function's package, without versions. The function may be nil.
func packageOf(fn *types.Func) string {
	if fn == nil || fn.Pkg() == nil {
		return ""
	}
	return versions.ReplaceAllString(fn.Pkg().Path(), "$1$2")
}

// localName returns a function's name within its package, such as "DB.Exec".
func localName(fn *types.Func) string {
	if recv := fn.Signature().Recv(); recv != nil && typeName(recv.Type()) != nil {
		return typeName(recv.Type()).Name() + "." + fn.Name()
	}
	return fn.Name()
}

// typeName returns the declaration of a named type, or of the one that a pointer refers to, or nil.
func typeName(t types.Type) *types.TypeName {
	if ptr, ok := types.Unalias(t).(*types.Pointer); ok {
		t = ptr.Elem()
	}
	if named, ok := types.Unalias(t).(*types.Named); ok {
		return named.Obj()
	}
	return nil
}
