package guard_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/internal/mask"
)

var (
	seed   = flag.Uint64("seed", 1, "the seed for generated secrets")
	rounds = flag.Int("rounds", 4, "how many secrets of each shape go in each place")
)

const (
	hex       = "0123456789abcdef"
	base62    = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	base64    = base62 + "+///" // double slashes are frequent
	base64URL = base62 + "-_"
	keyboard  = base62 + "!#$%&()*+,-./:;<=>?@[]^_{|}~"

	// longPiece is the length of a secret's part that must not be recorded.
	longPiece = 8
)

// In places, § stands for the secret. They have the form of TestCalls's file.
var (
	anywhere = []string{
		"$ ./login §", "$ ./login -- §", "$ echo '§' >> notes", "$ X=§; tool --with=$X", "$ op run -- tool §", "$ sed -i 's|OLD|§|' a",
		"$ python3 -c 'f(\"§\")'", "Use §.", `{"text": "§"}`,
	}
	unquoted = []string{
		"$ export AWS_SECRET_ACCESS_KEY=§", "$ API_TOKEN=§ make", "$ tool --api-key §", "$ tool --password=§ run", "$ rtk mysql -p§ shop",
		`$ echo "SESSION_SECRET=§" >> notes`, `$ curl -H "Authorization: Bearer §" localhost`, "$ curl 'https://example.com/?api_key=§&a=1'",
		"$ cat > a <<EOF¶DEPLOY_KEY=§¶EOF", "<password>§</password>",
	}
	quoted = []string{
		"$ export DB_PASSWORD='§'", "$ export DEPLOY_KEY='§'", `$ PASSWORD='§'; tool "$PASSWORD"`, "$ docker run -e 'DB_PASSWORD=§' db",
		"$ tool --api-key '§'", "$ tool --password='§'", "$ mysql -p'§' shop", "$ sshpass -p '§' ssh host", "$ doppler run -- mysql -p'§'",
		"$ curl -u 'ann:§' localhost", "$ curl -u ann:'§' localhost", "$ curl -H 'Authorization: Bearer §' localhost", "$ curl -H 'X-Api-Key: §' localhost",
		`$ curl -d '{"client_secret": "§"}' localhost`, "$ psql 'postgres://app:§@db.example.com:5432/shop'", "$ curl -d a 'https://ann:§@example.com/'",
		"$ echo 'DB_PASSWORD=§' >> a", `% DATABASE_URL="mysql://app:§@db/shop"`, `% DB_PASSWORD="§"`, "% DB_PASSWORD=§", "db:¶  password: §¶  port: 1",
		"define( 'DB_PASSWORD', '§' );", `const apiKey = "§";`, `{"client_secret": "§"}`, `{"headers": {"Authorization": "Bearer §"}}`,
		`{"element": "Password field", "ref": "e1", "text": "§"}`, `{"fields": [{"name": "Password", "type": "textbox", "ref": "e1", "value": "§"}]}`,
		`{"args": ["--api-key", "§"]}`, "$ curl --data-urlencode 'password=§' localhost",
	}
)

type generator struct{ *rand.Rand }

func (g generator) text(alphabet string, n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = alphabet[g.IntN(len(alphabet))]
	}
	return string(b)
}

// mustStay finds what GUARD.md says is never masked: a command, a variable, a path, a URL, or another field.
var mustStay = regexp.MustCompile(`[$<>]\([a-z./~_-]{2}|\$\([\w./~$-]+(\)|$)|\$\{\w|^\$\w{4}|^[.~]+/|://|[;|&,<>]([a-z./~_-]{4}|[a-zA-Z./~_-]{3,}[=:])`)

// password returns a text with any punctuation but quotes and backslashes.
func (g generator) password() string {
	for {
		if s := g.text(keyboard, 16+g.IntN(32)); !mustStay.MatchString(s) {
			return s
		}
	}
}

// body returns what follows a prefix.
func (g generator) body(prefix string) string {
	switch prefix {
	case "whsec_", "sntrys_":
		return g.text(base64, 43) + "="
	case "eyJ", "SG.", "glpat-", "ya29.":
		return g.text(base64URL, 22) + "." + g.text(base64URL, 43)
	case "ATATT":
		return g.text(base64URL, 60) + "=" + g.text(hex, 8)
	case "AKIA", "ASIA":
		return strings.ToUpper(g.text(base62, 16))
	case "sk-ant-", "AIza": // they needn't look random
		return g.text("abcdef-_", 35)
	}
	return g.text(base64URL, 36)
}

// recorded returns the call's values in lower case, without JSON's escapes and the masks.
func recorded(t *testing.T, m *mask.Masker, input string) string {
	var arguments any
	if err := json.Unmarshal(call(t, m, tool(input)).Arguments, &arguments); err != nil {
		t.Fatal(err)
	}
	return strings.ToLower(masks.ReplaceAllString(fmt.Sprint(arguments), "█"))
}

func TestNoPieceSurvives(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(*seed, 0))}
	m := mask.New(t.TempDir())
	tried := 0
	check := func(place, prefix, secret string) {
		tried++
		input := strings.ReplaceAll(expand(place), "§", prefix+secret)
		if json.Valid([]byte(input)) && m.Hash("abc", []byte(input)) == "abc" {
			t.Errorf("%s: the outcome's hash isn't masked", input)
		}
		got := recorded(t, m, input)
		got += strings.ReplaceAll(got, " -", "") // flags could spell it
		for i := 0; i+longPiece <= len(secret); i++ {
			if piece := strings.ToLower(secret[i : i+longPiece]); strings.Contains(got, piece) {
				t.Errorf("%q keeps %s:\n%s", input, piece, recorded(t, m, input))
				return
			}
		}
	}
	for range *rounds {
		for _, prefix := range mask.Prefixes() {
			for _, place := range anywhere {
				check(place, prefix, g.body(prefix))
			}
		}
		for _, place := range append(unquoted, quoted...) {
			prefix := mask.Prefixes()[g.IntN(len(mask.Prefixes()))]
			check(place, prefix, g.body(prefix))
			for _, alphabet := range []string{hex, base62, base64, base64URL} {
				check(place, "", g.text(alphabet, 32+g.IntN(32)))
			}
		}
		for _, place := range quoted {
			check(place, "12|", g.text(base62, 40))
			check(place, "", g.password())
			for _, sign := range "|(+&;#@!" { // with a slash, it could be a path
				check(place, "", fmt.Sprintf("Harbour%cviolet2031", sign))
			}
		}
		for _, place := range []string{"%s", "$ echo '%s' > id", "$ cat > id <<EOF¶%s¶EOF"} {
			check(fmt.Sprintf(place, "-----BEGIN PEM¶§¶-----END PEM"), "", g.text(base64, 64)+"\n"+g.text(base64, 4+g.IntN(60)))
		}
	}
	t.Logf("%d secrets", tried)
}

// TestUnfilteredPasswords includes the passwords that mustStay finds, and shorter ones.
func TestUnfilteredPasswords(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(*seed, 0))}
	m := mask.New(t.TempDir())
	tried := 10 * *rounds * len(quoted)
	leaked := 0
	for n := range tried {
		secret := g.text(keyboard, 12+g.IntN(13))
		got := recorded(t, m, strings.ReplaceAll(expand(quoted[n%len(quoted)]), "§", secret))
		for i := 0; i+longPiece <= len(secret); i++ {
			if strings.Contains(got, strings.ToLower(secret[i:i+longPiece])) {
				t.Logf("%s in %s", secret, quoted[n%len(quoted)])
				leaked++
				break
			}
		}
	}
	t.Logf("%d of %d passwords left a piece", leaked, tried)
	if 100*leaked > tried {
		t.Error("that is more than 1%")
	}
}

func TestEscapedSecrets(t *testing.T) {
	m := mask.New(t.TempDir())
	for _, input := range []string{
		`$ export PASSWORD="Qv7mT2xL\$p9RkW4nZ"`, `$ tool --password 'Qv7mT2xL'\''p9RkW4nZ'`, `password = "Qv7mT2xL\"p9RkW4nZ"`,
		`password: 'Qv7mT2xL''p9RkW4nZ'`, `$ sed -i 's/OLD/whsec_Qv7mT2xL\/p9RkW4nZ/' a`, `$ export PASSWORD="Qv7mT2xL, p9RkW4nZ!"`,
	} {
		if got := recorded(t, m, input); strings.Contains(got, "qv7m") || strings.Contains(got, "w4nz") {
			t.Errorf("%s: %s", input, got)
		}
	}
}

func TestProgramsStayVisible(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(*seed, 0))}
	m := mask.New(t.TempDir())
	places := []string{
		"$ TOKEN=§", "$ sh -c 'TOKEN=§'", "$ ssh host 'tool --password §'", "$ unknown 'TOKEN=§'", "$ TOKEN='§'; eval x=$TOKEN",
		"$ curl http://a:§;x@example.com", "$ op run -- sh -c 'echo Authorization: Bearer §'", `{"command": "TOKEN=§"}`, "TOKEN=§",
	}
	for range *rounds {
		for _, place := range places {
			for _, runs := range []string{";reboot", "|reboot", "&&reboot", "$(reboot)", "`reboot`", ";/sbin/reboot now"} {
				input := strings.ReplaceAll(place, "§", g.text(base62, 24)+runs)
				if got := recorded(t, m, input); strings.Count(got, "reboot") != strings.Count(recorded(t, nil, input), "reboot") {
					t.Errorf("%s: %s", input, got)
				}
			}
		}
	}
}
