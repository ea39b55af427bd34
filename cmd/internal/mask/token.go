package mask

import (
	"slices"
	"strings"
)

// prefixes begin well-known tokens. Each comes before those with which it begins.
var prefixes = strings.Fields(`exo_ ghp_ gho_ ghu_ ghs_ ghr_ github_pat_ glpat- glrt- gldt- glptt- sk_live_ sk_test_ rk_live_ rk_test_ whsec_
	sk-ant- sk-proj- sk-or- sk-svcacct- sk-admin- sk- sk_ gsk_ xai- pplx- hf_ r8_ AKIA ASIA AIza GOCSPX- ya29. xoxb- xoxp- xoxa- xoxr- xoxs- xapp- npm_ pypi-
	rubygems_ dckr_pat_ dop_v1_ shpat_ shpss_ sq0atp- sq0csp- sbp_ sb_secret_ lin_api_ ntn_ glsa_ sntrys_ nfp_ tskey- hvs. dp.pt. dp.st.
	SG. ATATT PMAK- AGE-SECRET-KEY-1 eyJ hooks.slack.com/services/ discord.com/api/webhooks/ 1//0`)

// ambiguous has the prefixes that also begin ordinary names, such as npm_package_version. The rest must look random.
var ambiguous = strings.Fields("exo_ sk- sk_ xai- hf_ r8_ ASIA npm_ pypi- rubygems_ SG.")

// alphabet returns what an issuer uses after a prefix, besides letters, digits, "_" and "-".
func alphabet(prefix string) string {
	switch prefix {
	case "whsec_", "sntrys_", "ATATT", "sq0atp-", "sq0csp-":
		return "+/="
	case "eyJ":
		return ".="
	case "glpat-", "glrt-", "gldt-", "glptt-", "ghs_", "ya29.", "hvs.", "dp.pt.", "dp.st.", "SG.":
		return "."
	case "hooks.slack.com/services/", "discord.com/api/webhooks/":
		return "/"
	}
	return ""
}

func prefixOf(s string) string {
	for _, prefix := range prefixes {
		if len(s) >= len(prefix)+16 && s[0] == prefix[0] && strings.HasPrefix(s, prefix) {
			return prefix
		}
	}
	return ""
}

// token returns the end of the word at i if it has a well-known prefix, and whether it is a token.
func token(s string, i int) (end int, ok bool) {
	prefix := prefixOf(s[i:])
	if prefix == "" {
		return i, false
	}
	extra := alphabet(prefix)
	slashes := strings.Contains(extra, "/")
	if slashes && delimiter(s, i) == '/' {
		extra = strings.ReplaceAll(extra, "/", "")
	}
	inToken := func(c byte) bool { return inWord[c] || among(c, extra) }
	start := i + len(prefix)
	end = skip(s, start, inToken)
	for slashes && strings.HasPrefix(s[end:], `\/`) { // as sed and some JSON encoders write it
		end = skip(s, end+2, inToken)
	}
	body := strings.TrimRight(s[start:end], ".")
	end = start + len(body)
	switch {
	case len(body) < 16:
		return end, false
	case prefix == "eyJ": // a JWT has several parts
		return end, strings.Contains(body, ".")
	case slices.Contains(ambiguous, prefix):
		mixed := len(body) >= 28 && body != strings.ToLower(body) && body != strings.ToUpper(body)
		return end, mixed || opaque(body) || skip(body, 0, alnum) >= 16
	}
	return end, true
}
