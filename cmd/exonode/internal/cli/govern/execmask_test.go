package govern

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/internal/shell"
)

// The commands in this file are only masked.

var (
	marks = regexp.MustCompile(`«(.*?)»`)
	masks = regexp.MustCompile(`\[masked:[0-9a-f]{16}\]`)
)

// checkMasks checks that exactly the parts in «» are masked.
func checkMasks(t *testing.T, marked ...string) {
	t.Helper()
	var args, hidden []string
	for _, arg := range marked {
		args = append(args, marks.ReplaceAllString(arg, "$1"))
		hidden = append(hidden, marks.ReplaceAllString(arg, "█"))
	}
	unquoted := strings.NewReplacer(`'\''`, "", "'", "").Replace // a mask doesn't change whether its argument is quoted
	got := masks.ReplaceAllString(maskedLine(args), "█")
	if want := commandLine(hidden); unquoted(got) != unquoted(want) {
		t.Errorf("%s\n got %s\nwant %s", commandLine(args), got, want)
	}
}

// TestGuardsCommandsAreMasked gives exec each shell command from the guard's tests: as a script, and as arguments if it
// needs no shell.
func TestGuardsCommandsAreMasked(t *testing.T) {
	file, err := os.ReadFile("../../../../internal/mask/testdata/calls.txt")
	if err != nil {
		t.Fatal(err)
	}
	random := strings.Repeat("aB3dE6gH9", 4)
	expand := strings.NewReplacer("RANDOM", random, "UPPER", strings.ToUpper(random[:16]), "PEM", "RSA PRIVATE"+" KEY-----", "¶", "\n")
	// In these places, exec masks a little more than the guard.
	more := strings.NewReplacer("ApiKey «", "«ApiKey» «", "SSWS «", "«SSWS» «", "PASSWORD=shell", "PASSWORD=«shell»")
	direct := 0
	for line := range strings.Lines(string(file)) {
		script, ok := strings.CutPrefix(expand.Replace(strings.TrimSpace(line)), "$ ")
		if !ok {
			continue
		}
		checkMasks(t, "sh", "-c", more.Replace(script))
		if args := argumentsOf(script); args != nil {
			direct++
			checkMasks(t, args...)
		}
	}
	if direct < 20 {
		t.Errorf("only %d commands need no shell", direct)
	}
}

// argumentsOf returns the words of a script that only starts one program, or nil.
func argumentsOf(script string) []string {
	program, _, _ := strings.Cut(script, " ")
	commands := shell.Read(script, "/").Commands
	if len(commands) != 1 || commands[0].Program != program || strings.ContainsAny(script, "$<>#") {
		return nil
	}
	return slices.Concat([]string{program}, commands[0].Args)
}

func TestArgumentsAreMasked(t *testing.T) {
	for _, args := range [][]string{
		{"env", "PGPASSWORD=«hunter2»", "psql", "-h", "db"},
		{"env", "DB_PASSWORD=«Maple7;stone»", "./migrate"},
		{"./deploy.sh", "--password", "«it's!me2»", "web"},
		{"./deploy.sh", "--password=«it's!me2»", "web"},
		{"./deploy.sh", "--password=«correct horse battery»", "--note=a b"},
		{"env", "A=1", "PGPASSWORD=«correct horse 9»", "psql"},
		{"mysql", "-p«Xk2&9m=Q(z;a7»", "shop"},
		{"psql", "postgres://app:«hunter2»@db/shop", "-c", "select 'a'"},
		{"./remotely", "API_TOKEN=«hunter2» ./deploy live"},
		{"curl", "-d", "password=«hunter2»&amount=9000", "https://example.com"},
		{"mysql", "-p«hunter2»", "-e", "select 'a'"},
		{"curl", "-d", `{"password": "«hunter2»", "name": "O'Brien"}`, "https://example.com"},
		{"ssh", "db", "PGPASSWORD='«correct horse 9»' psql"},
		{"echo", "it's \xff\xfe", "--a=\xff\xfe"},
	} {
		checkMasks(t, args...)
	}
}

// TestRandomPasswordsAreMasked has passwords with punctuation, which the command line must quote.
func TestRandomPasswordsAreMasked(t *testing.T) {
	const keyboard = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ!#$%&()*+,-./:;<=>?@[]^_{|}~"
	const tries, longPiece = 100, 8
	random := rand.New(rand.NewPCG(1, 2))
	for _, place := range []string{
		"env DB_PASSWORD=§ ./migrate", "docker run -e DB_PASSWORD=§ db", "tool --api-key §", "tool --password=§", "tool -password=§",
		"mysql -p§ shop", "sshpass -p § ssh host", "curl -u ann:§ localhost", "psql postgres://app:§@db.example.com:5432/shop",
	} {
		var leaks []string
		for range tries {
			password := make([]byte, 12+random.IntN(13))
			for i := range password {
				password[i] = keyboard[random.IntN(len(keyboard))]
			}
			line := maskedLine(strings.Fields(strings.ReplaceAll(place, "§", string(password))))
			for i := range len(password) - longPiece + 1 {
				if strings.Contains(line, string(password[i:i+longPiece])) {
					leaks = append(leaks, line)
					break
				}
			}
		}
		if len(leaks) > 2 { // by chance, a password can look like a flag, or like two fields
			t.Errorf("of %d passwords, these show a part:\n%s", tries, strings.Join(leaks, "\n"))
		}
	}
}

func TestMaskKeepsTheLinesShape(t *testing.T) {
	args := []string{"psql", "postgres://app:hunter2@db/shop", "--command=select 1"}
	first := maskedLine(args)
	if got, want := masks.ReplaceAllString(first, "█"), "psql postgres://app:█@db/shop '--command=select 1'"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if maskedLine(args) == first {
		t.Error("two runs have the same mask, so it confirms a guess")
	}
}
