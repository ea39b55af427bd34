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
		{"mysql", "--password", "«Xk9&mQ2vL»"},
		{"psql", "-c", "ALTER USER a PASSWORD '«S3cret»'"},
		{"psql", "-c", "ALTER USER a PASSWORD '«$3 it''s»' VALID UNTIL 'infinity'"},
		{"mysql", "-e", "CREATE USER 'a'@'%' IDENTIFIED BY '«x»'; DROP TABLE b"},
		{"curl", "-d", "user=ann&password=«S3 cret»&amount=9000", "https://example.com"},
		{"curl", "-d", `{"password": "«$3 c\"ret»", "amount": "9000"}`, "https://example.com"},
		{"sqlcmd", "Server=x;Password=«S3 cret»;Database=d"},
		{"env", "STRIPE_KEY=«aB3dE6gH9(x y»", "./pay"},
		{"env", "PASSWORD=«Sup3rS3cret»", "./login", "«Sup3rS3cret»"},
		{"env", "PGPASSWORD=«psql»", "psql"},
		{"ssh", "-t", "db", "TOKEN=«hunter2» deploy live"},
		{"sudo", "./remotely", "TOKEN=«hunter2» deploy live"},
		{"sh", "-c", "TOKEN=«hunter2»;reboot"},
		{"node", "-e", `password="«hunter2»";run()`},
		{"echo", "it's \xff\xfe", "--a=\xff\xfe"},
	} {
		checkMasks(t, args...)
	}
}

// TestWholeValuesAreMasked puts awkward and random passwords in each place. Spaces separate arguments, and · is a space in one.
func TestWholeValuesAreMasked(t *testing.T) {
	const keyboard = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ!#$%&()*+,-./:;<=>?@[]^_{|}~ '\"`\\é"
	passwords := []string{"x", "123456789", "secret", "S3 cret", "$3cretX9", "$S3cret", "Xk9&mQ2vL", "a;reboot", "$(id)", "/S3cret", "-S3cret", "a\nb"}
	random := rand.New(rand.NewPCG(1, 2))
	keys := []rune(keyboard)
	for range 100 {
		password := make([]rune, 6+random.IntN(19))
		for i := range password {
			password[i] = keys[random.IntN(len(keys))]
		}
		passwords = append(passwords, string(password))
	}
	for _, place := range []string{
		"env DB_PASSWORD=§ ./migrate", "env -i PGPASSWORD=§ psql", "/usr/bin/env -u HOME A=1 PGPASSWORD=§ psql", "sudo -u ann PGPASSWORD=§ psql",
		"docker run -e DB_PASSWORD=§ db", "docker run --env=DB_PASSWORD=§ db", "docker login -u ann -p § example.com", "make deploy API_TOKEN=§",
		"tool --api-key §", "tool --token §", "tool --password=§", "tool -password=§", "java -Ddb.password=§ -jar a.jar", "terraform apply -var db_password=§",
		"mysql -p§ shop", "sudo -E mysql -u root -p§", "mysql --password=§", "sshpass -p § ssh -p 22 host", "redis-cli -a § ping",
		"curl -d a&b -u ann:§ localhost", "curl -H Authorization:·Bearer·§ localhost", "kubectl create secret generic db --from-literal=password=§",
		"psql postgres://app:§@db.example.com:5432/shop",
	} {
		for _, password := range passwords {
			args := strings.Fields(place)
			var hidden []string
			for i, arg := range args {
				arg = strings.ReplaceAll(arg, "·", " ")
				args[i] = strings.ReplaceAll(arg, "§", password)
				hidden = append(hidden, strings.ReplaceAll(arg, "§", "HIDDEN"))
			}
			if got := masks.ReplaceAllString(maskedLine(args), "HIDDEN"); got != commandLine(hidden) {
				t.Errorf("%s\n got %s", commandLine(args), got)
			}
		}
	}
}

func TestOrdinaryCommandsStay(t *testing.T) {
	for _, line := range []string{
		"docker run --name mongo -p 27017:27017 -e ALLOW_EMPTY_PASSWORD=yes -e DB_PASSWORD mongo", "docker exec mongo mkdir -p a",
		"sshpass -f file ssh -p 22 host", "mysql -u root -p shop", "psql --password shop", "psql --password host=db·dbname=shop",
		"tool --reset-password --verbose", "tool --max-token 100 --auth none --sort-key name", "tool --private-key certs/a.pem",
		"env DB_PASSWORD=/run/secrets/db GIT_ASKPASS=ask git push", "git commit -m token=·is·parsed", "grep -r password=.* src",
		"curl http://localhost:3000/a?mail=ann@example.com", "sudo --password reboot", "env PASSWORD=reboot sh -c $PASSWORD",
	} {
		args := strings.Fields(line)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "·", " ")
		}
		if got := maskedLine(args); got != commandLine(args) {
			t.Errorf("%s\n got %s", commandLine(args), got)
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
