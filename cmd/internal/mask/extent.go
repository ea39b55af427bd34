package mask

import "strings"

// This file finds where a secret with punctuation ends.

// reach limits how far the functions here look around, since what isn't a secret is read again.
const reach = 512

// closingQuote returns the end of the text whose quotation mark is at open. escaped says that a backslash precedes that mark.
func closingQuote(s string, open int, escaped bool) int {
	mark := s[open]
	next := func(from int) int { return skip(s, from, func(c byte) bool { return c != mark && c != '\n' }) }
	end := next(open + 1)
	for !escaped && end+1 < min(len(s), open+reach) && s[end] == mark && end > open+1 {
		backslashes := end - len(strings.TrimRight(s[:end], `\`))
		var after int
		switch {
		case strings.HasPrefix(s[end:], `'\''`): // shell
			after = next(end + 4)
		case backslashes%2 == 1:
			after = next(end + 1)
		case s[end+1] == mark: // SQL and YAML
			after = next(end + 2)
		default:
			return end
		}
		if after == len(s) || s[after] != mark || strings.Contains(s[end:after], " ") {
			break
		}
		end = after
	}
	return end
}

// enclosingQuote returns the quotation mark that opens the text around i, or 0.
func enclosingQuote(s string, i int) byte {
	from := max(0, i-reach/4)
	n := strings.LastIndexAny(s[from:i], "\"'\n")
	if n < 0 || s[from+n] == '\n' {
		return 0
	}
	if at := from + n; at == 0 || among(s[at-1], " \t\n=(,:[{\\"+valueQuote) {
		return s[at]
	}
	return 0
}

// wordEnd returns the end of the word at start, with all its punctuation. quote is the result of enclosingQuote.
func wordEnd(s string, start int, quote byte) int {
	end := start
	for end < min(len(s), start+reach) && s[end] > ' ' {
		closes := s[end] == quote || quote == 0 && among(s[end], `"'`)
		escape := s[end] == '\\' && (end+1 == len(s) || among(s[end+1], "nr\n\"'"))
		if closes || escape {
			break
		}
		end++
	}
	return end
}

// withoutSyntax returns a word up to what may be another command, a redirection or another field, as in
// x;reboot, x>>.env and x&page=2.
func withoutSyntax(word string) string {
	const separators = ";|&,<>"
	for i := range len(word) {
		if !among(word[i], separators) {
			continue
		}
		rest := strings.TrimLeft(word[i:], separators)
		name := rest[:skip(rest, 0, func(c byte) bool { return inWord[c] || among(c, "./~") })]
		after := rest[len(name):]
		oneCase := len(name) > 2 && (name[1:] == strings.ToLower(name[1:]) || name == strings.ToUpper(name))
		isField := oneCase && !strings.ContainsAny(name, digits) && (after == "" || among(after[0], "=:"))
		noisy := strings.ContainsAny(after, "!#^?@*~") || scrambled(after) && strings.ContainsAny(after, "<>|{}[]()")
		mayRun := among(word[i], ";|&") && len(name) > 3
		isCommand := beginsCommand(rest) && (mayRun || len(after) < 4 || len(name) > 3 && !noisy)
		if rest == "" || isField && !noisy || isCommand && !wordAndNumber(rest) {
			return word[:i]
		}
	}
	return word
}

// wordAndNumber reports whether a text is like the end of a person's password, such as river2031, and unlike python3.
func wordAndNumber(s string) bool {
	number := s[skip(s, 0, lower):]
	return len(number) >= 2 && strings.Trim(number, digits) == "" && number != "32" && number != "64"
}

// onlyData reports whether the name at i begins a quoted argument that holds one value and never runs, as in curl -H 'A: x'.
func onlyData(s string, i int) bool {
	if i == 0 || !among(s[i-1], `"'`) {
		return false
	}
	after := func(flag string) bool { return strings.HasSuffix(s[:i-1], " "+flag+" ") }
	if after("-e") || after("--env") {
		return follows(s, i, []string{"docker ", "podman "})
	}
	return (after("-H") || after("--header") || after("--data-urlencode")) && follows(s, i, []string{"curl "})
}

// wholeValue returns the secret of an assignment whose value goes on after its first punctuation, as in
// "Authorization: Bearer 12|abc". at is the value up to there, and the name begins at i.
func (a *assignment) wholeValue(s string, i int, at span) span {
	if a.inQuotes || a.bare && a.lowerName != "bearer" {
		return span{}
	}
	quote := enclosingQuote(s, at.start)
	end := wordEnd(s, at.start, quote)
	word, _, _ := strings.Cut(s[at.start:end], string(delimiter(s, i)))
	if i > 0 && among(s[i-1], "?&") { // a URL's query
		word, _, _ = strings.Cut(word, "&")
	}
	if isPlaceholder(word) {
		return span{}
	}
	closed := end == len(s) || s[end] == quote
	data := closed && (a.schemeInQuotes || onlyData(s, i))
	if !data {
		word = withoutSyntax(word)
	}
	if len(word) <= at.end-at.start || !mayBeGenerated(word) || i > 0 && s[i-1] == '{' {
		return span{}
	}
	more := word[at.end-at.start:]
	if strings.Trim(more, ")]}`.,;") == "" { // it closes something around the assignment
		return span{}
	}
	setting := a.quoted || a.flag || a.variable && a.tight || a.lowerName == "bearer" || strings.Contains(a.name, "-")
	beforeText := end < len(s) && among(s[end], `"'`) && s[end] != quote // as in getenv("A")
	likeCode := beforeText || among(word[len(word)-1], "()[]{}") && onlyCode(word)
	endsLine := at.start+len(word) == end && (closed || among(s[end], "\r\n"))
	switch {
	case data && a.sure:
	case a.password && a.sure && endsLine && likePassword(word) && strings.ContainsAny(word, digits) && !among(word[len(word)-1], "()[]{}>"):
	case setting && a.sure && likePassword(word) && !isPlaceholder(word) && !(likeCode && quote == 0):
	case scrambled(word) && (setting || !likeCode):
	case setting && opaque(more):
	default:
		return span{}
	}
	at.end = at.start + len(word)
	if end == at.start+reach && at.end == end {
		at.end = skip(s, end, func(c byte) bool { return inWord[c] || among(c, "+/=.") })
	}
	return at
}

// isPlaceholder reports whether a value is written like <YOUR_KEY>, {apiKey} or %KEY%.
func isPlaceholder(s string) bool {
	if len(s) < 3 || !among(s[0], "<{[%") || !among(s[len(s)-1], ">}]%") {
		return false
	}
	return onlyCode(s[1:len(s)-1]) || !scrambled(s)
}

// onlyCode reports whether a text has only the characters of names, calls and indexes.
func onlyCode(s string) bool {
	return skip(s, 0, func(c byte) bool { return inWord[c] || among(c, ".,=()[]{}") }) == len(s)
}

// rawPassword returns the password of a URL whose authority begins at i, even if it has characters that should have
// been escaped.
func rawPassword(s string, i int) span {
	colon := skip(s, i, func(c byte) bool { return inWord[c] || among(c, ".%@+${}") })
	if colon == len(s) || s[colon] != ':' {
		return span{}
	}
	rest, _, _ := strings.Cut(s[colon+1:wordEnd(s, colon+1, enclosingQuote(s, i))], "://")
	password := rest[:hostSign(rest)]
	if len(password) < 4 || expands(password) || isPlaceholder(password) || password == "x-oauth-basic" || strings.Trim(password, "*") == "" {
		return span{}
	}
	if kept := withoutSyntax(password + "@"); len(password)-len(kept) > 6 && !scrambled(password) {
		return span{}
	}
	// In example.com:80/a@b, the text after the colon is a port and a path.
	if n := strings.IndexAny(password, "/?#"); n >= 0 && strings.Trim(password[:n], digits) == "" {
		web := strings.Contains(s[max(0, i-8):i], "http")
		likeHost := web && (n > 1 || strings.Contains(s[i:colon], "."))
		if likeHost || n > 1 && !scrambled(password[n:]) {
			return span{}
		}
	}
	return span{start: colon + 1, end: colon + 1 + len(password)}
}

// hostSign returns the index of the @ that precedes a URL's host, or 0. Both a password and a path may have others.
func hostSign(s string) (index int) {
	for i := range len(s) {
		if s[i] != '@' {
			continue
		}
		index = i
		end := skip(s, i+1, func(c byte) bool { return lower(c) || digit(c) || among(c, ".-:_") })
		qualified := strings.Contains(s[i:end], ".") || strings.HasPrefix(s[end:], "/")
		if end-i > 6 && qualified && (end == len(s) || among(s[end], "/?,;")) {
			break
		}
	}
	return index
}
