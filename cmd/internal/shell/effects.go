package shell

import (
	"cmp"
	"net/netip"
	"path"
	"slices"
	"strings"
)

// downloaded stands for the output of an HTTP client.
const downloaded = "$(" + ellipsis + ")$(" + ellipsis + ")"

// setUps print only settings for the shell, as in eval "$(pyenv init -)". Their output reads as a command that does nothing.
var setUps = []string{"pyenv init", "rbenv init", "nodenv init", "fnm env", "mise activate", "brew shellenv", "opam env", "conda shell.bash", "ssh-agent"}

// output returns what a command prints, or "" if that isn't known.
func (r *reader) output(c *call) string {
	if slices.Contains(setUps, strings.TrimSpace(c.program+" "+c.operand(0))) {
		return ":"
	}
	switch c.name {
	case "echo":
		args := c.args
		escapes := false
		for len(args) > 0 && listed("-n -e -E -ne -en", args[0]) {
			escapes = escapes || strings.Contains(args[0], "e")
			args = args[1:]
		}
		if escapes {
			return unescapeC(strings.Join(args, " ")) + "\n"
		}
		return strings.Join(args, " ") + "\n"
	case "printf":
		switch format := unescapeC(c.operand(0)); {
		case !strings.Contains(format, "%"):
			return format
		case format == "%s" || format == "%s\n":
			return strings.Join(c.from(1), format[2:]) + format[2:]
		}
	case "cat":
		if len(c.operands) == 1 {
			return r.open(c.operands[0]).text
		}
		if len(c.args) == 0 {
			return c.in.text
		}
	case "tee":
		for _, name := range c.operands {
			r.store(r.resolve(name), c.in.text)
		}
		return c.in.text
	case "pwd":
		return r.dir
	case "which":
		return c.operand(0)
	case "mktemp":
		return "/tmp/tmp.XXXXXXXXXX"
	case "curl", "wget":
		for _, name := range c.downloads() {
			r.store(r.resolve(name), downloaded)
		}
		if !c.has("-w") {
			return downloaded
		}
	}
	return ""
}

// downloads returns the files to which curl or wget saves.
func (c *call) downloads() []string {
	if c.name == "wget" && c.has("-O") {
		return c.values["-O"]
	}
	names := c.all("-o")
	if c.name == "wget" && !c.has("--spider") || c.has("-O") {
		for _, url := range c.operands {
			url, _, _ = strings.Cut(url, "?")
			names = append(names, path.Join(c.last("-P"), path.Base(url)))
		}
	}
	return names
}

// changes notes the files that a well-known program writes, moves or removes.
func (r *reader) changes(c *call) {
	r.change(c.all(c.usage.output)...)
	switch c.name {
	case "rm", "unlink", "rimraf", "trash":
		r.remove(c.operands)
	case "rmdir", "shred", "truncate", "touch", "tee", "sponge", "chattr", "ed", "ex", "vi", "vim", "nvim", "nano":
		r.change(c.operands...)
	case "chmod", "chown", "chgrp":
		if len(c.operands) == 1 { // chmod -x FILE
			r.change(c.operands...)
		}
		r.change(c.from(1)...)
	case "mv":
		sources := r.copy(c, c.operands)
		r.noteMoves(sources)
		r.change(sources...)
		if slices.Contains(c.operands, "/dev/null") {
			r.changed = append(r.changed, "/dev/null")
		}
	case "cp", "ln", "install":
		r.copy(c, c.operands)
	case "rsync", "scp":
		if n := len(c.operands); n > 1 && (!strings.Contains(c.operands[n-1], ":") || hasDrive(c.operands[n-1])) && !c.dryRun() {
			r.copy(c, c.operands)
		}
	case "sed", "perl", "ruby", "yq", "awk":
		if !c.has("-i") {
			break
		}
		files := slices.DeleteFunc(slices.Clone(c.operands), func(operand string) bool { return operand == "" }) // sed -i '' on macOS
		if !c.has("-e -f") && len(files) > 0 {
			files = files[1:]
		}
		r.change(files...)
	case "gzip", "bzip2", "xz", "gunzip":
		if !c.has("-c -k -l -t") {
			r.change(c.operands...)
		}
	case "dd":
		for _, operand := range c.operands {
			if name, ok := strings.CutPrefix(operand, "of="); ok {
				r.change(name)
			}
		}
	case "tar":
		if c.has("-x") || !c.has("-c -t") && strings.HasPrefix(c.operand(0), "x") {
			r.change(c.values["-C"]...)
		} else if c.has("-c") {
			r.change(c.values["-f"]...)
		}
	case "curl", "wget":
		r.change(c.downloads()...)
	case "git rm", "git restore", "git checkout", "git clean":
		if !c.has("--cached --staged --dry-run") && (c.name != "git checkout" || c.has("--") || len(c.operands) > 2 || looksLikeFile(c.operand(1))) {
			r.change(c.from(1)...)
		}
	case "git":
		switch c.operand(0) {
		case "mv":
			r.change(r.copy(c, c.from(1))...)
		case "apply", "am":
			r.patch(c, c.from(1))
		}
	case "patch":
		r.change(c.operand(0))
		r.patch(c, c.all("-i"))
	case "apply_patch":
		r.patched(c.in.text + "\n" + c.operand(0))
	}
}

// move has the absolute paths of a file or folder before and after mv.
type move struct{ from, to string }

// noteMoves notes that the sources may now be at any of the paths in r.changed.
func (r *reader) noteMoves(sources []string) {
	for _, to := range r.changed {
		if !absolute(to) {
			to = path.Join(r.start, to)
		}
		for _, from := range sources {
			if !r.spend(len(to)) {
				return
			}
			r.moves = append(r.moves, move{r.resolve(from), to})
		}
	}
}

// remove notes that the script removes files, and with them whatever it has moved there.
func (r *reader) remove(names []string) {
	r.change(names...)
	if len(names) == 0 || len(r.moves) == 0 {
		return
	}
	var gone []string
	for _, name := range names {
		gone = append(gone, r.resolve(name))
	}
	for _, m := range slices.Backward(r.moves) {
		for _, p := range gone {
			if !r.spend(len(p) + len(m.from) + len(m.to)) {
				return
			}
			if rest, ok := overlap(p, m.to); ok {
				old := path.Join(m.from, rest)
				gone = append(gone, old)
				r.change(old)
			}
		}
	}
}

// overlap reports whether a path is, contains or lies within something that a pattern matches. rest is the part of
// the pattern below the path.
func overlap(pattern, name string) (rest string, ok bool) {
	patterns := strings.Split(pattern, "/")
	names := strings.Split(name, "/")
	i := 0
	for ; i < min(len(patterns), len(names)) && patterns[i] != "**"; i++ {
		if matches, _ := path.Match(patterns[i], names[i]); !matches && patterns[i] != names[i] {
			return "", false
		}
	}
	return path.Join(patterns[i:]...), true
}

// looksLikeFile tells names such as . and app.py from branches such as main and v1.2.
func looksLikeFile(name string) bool {
	ext := path.Ext(name)
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "/") || len(ext) > 2 && ext[1] >= 'a'
}

// copy notes the files that cp or its like creates, and returns the sources. It can't know whether the last
// operand is a folder, and notes both possibilities.
func (r *reader) copy(c *call, operands []string) (sources []string) {
	target := c.last("-t")
	isFolder := true
	sources = operands
	if target == "" {
		if len(operands) < 2 {
			return nil
		}
		sources = operands[:len(operands)-1]
		target = operands[len(operands)-1]
		isFolder = !c.has("-T") && (len(sources) > 1 || strings.HasSuffix(target, "/") || listed(". ..", path.Base(target)))
	}
	if !isFolder {
		r.change(target)
		r.store(r.resolve(target), r.open(sources[0]).text)
	}
	for _, source := range sources {
		switch {
		case !r.spend(len(target)):
		case c.name == "rsync" && strings.HasSuffix(source, "/"):
			r.change(target)
		case isFolder || path.Ext(strings.TrimLeft(path.Base(target), ".")) == "" && !isStream(target):
			r.change(path.Join(target, path.Base(source)))
		}
	}
	return sources
}

func (r *reader) patch(c *call, files []string) {
	r.patched(c.in.text)
	for _, name := range files {
		r.patched(r.open(name).text)
	}
}

// patched notes the files that a unified diff or the input of apply_patch names.
func (r *reader) patched(patch string) {
	if !r.spend(len(patch)) {
		return
	}
	previous := ""
	for line := range strings.Lines(patch) {
		line = strings.TrimSpace(line)
		for _, prefix := range []string{"*** Add File: ", "*** Update File: ", "*** Delete File: ", "*** Move to: ", "rename from ", "rename to "} {
			if name, ok := strings.CutPrefix(line, prefix); ok {
				r.change(strings.TrimSpace(name))
			}
		}
		if strings.HasPrefix(previous, "--- ") && strings.HasPrefix(line, "+++ ") {
			before, _, _ := strings.Cut(previous[4:], "\t")
			after, _, _ := strings.Cut(line[4:], "\t")
			r.change(strings.TrimPrefix(before, "a/"), strings.TrimPrefix(after, "b/"))
		}
		previous = line
	}
}

// sendsTo returns the other machines to which an HTTP client sends data, or a request that may change something.
func sendsTo(c *call) []string {
	urls := c.operands
	method := ""
	body := false
	switch c.name {
	case "curl":
		urls = slices.Concat(urls, c.values["--url"])
		method = c.last("-X")
		body = c.has("-F -T") || c.has("-d") && !c.has("-G")
	case "wget":
		method = c.last("--method")
		body = c.has("--post-data --post-file --body-data --body-file")
	case "http":
		if listed("GET HEAD OPTIONS POST PUT PATCH DELETE", strings.ToUpper(c.operand(0))) {
			method = urls[0]
			urls = urls[1:]
		}
		body = c.in != stream{} || len(urls) > 1 && slices.ContainsFunc(urls[1:], func(item string) bool {
			return strings.ContainsAny(item, "=@") && !strings.Contains(item, "==")
		})
		urls = urls[:min(1, len(urls))]
	case "gh api":
		query := c.operand(1) == "graphql" && !slices.ContainsFunc(c.values["-f"], func(field string) bool {
			return strings.Contains(field, "mutation") || strings.Contains(field, "=@")
		})
		urls = []string{cmp.Or(c.last("--hostname"), "api.github.com")}
		method = c.last("-X")
		body = c.has("--input") || c.has("-f") && method == "" && !query
	}
	hosts := []string{}
	if !body && (method == "" || listed("GET HEAD OPTIONS", strings.ToUpper(method))) {
		return hosts
	}
	for _, url := range urls {
		if host := hostOf(url); !local(host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// hostOf returns the host of a URL, which may lack its scheme or have unknown parts.
func hostOf(url string) string {
	if scheme, rest, ok := strings.Cut(url, "://"); ok && !strings.ContainsAny(scheme, "/?#") {
		url = rest
	}
	if i := strings.IndexAny(url, "/?#"); i >= 0 {
		url = url[:i]
	}
	url = url[strings.LastIndexByte(url, '@')+1:]
	if address, ok := strings.CutPrefix(url, "["); ok {
		url, _, _ = strings.Cut(address, "]")
	} else {
		url, _, _ = strings.Cut(url, ":")
	}
	return strings.ToLower(url)
}

func local(host string) bool {
	address, err := netip.ParseAddr(host)
	return host == "" || host == "localhost" || strings.HasSuffix(host, ".localhost") || err == nil && (address.IsLoopback() || address.IsUnspecified())
}
