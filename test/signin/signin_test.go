// Package signin tests `exonode login` with three node processes and real OpenID providers on loopback. It is a
// module of its own, so that ZITADEL's provider stays out of Exonode's dependencies.
package signin

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

const policy = `environment: staging
protect: [{what: app.deploy, approvals: 2, by: sre}]
teams: {sre: [], dba: [joe]}
approvals: [{gate: governance.amend, roles: [legislator], ttl: 1h}]
sign_in:
  - {issuer: "%[1]s", audience: exonode, domain: example.com, teams: {oncall: sre}}
  - {issuer: "%[1]s", audience: thin, domain: example.com, teams: {oncall: sre}}
  - {issuer: "%[1]s", audience: exonode-ci, match: {sub: brief}, principal: bot, teams: {oncall: sre}, ttl: 2s}
`

const jobItem = `  - {issuer: "%[1]s", audience: exonode-ci, match: {repository: acme/web, ref: refs/heads/main}, principal: ci}
`

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is a cluster and its provider.
type world struct {
	dir, binary string
	lab         *lab.Lab
	addrs       []string
	provider    *provider // nil in tests with Keycloak
	// browse fills in the provider's pages as a user. code is set in the device flow.
	browse func(t *testing.T, user, page, code string)
}

func start(t *testing.T, policy string) *world {
	w := &world{dir: t.TempDir(), binary: processes.Binary(t)}
	l := processes.New(t, lab.Config{Dir: filepath.Join(w.dir, "lab")})
	w.lab = l
	w.addrs = l.Addrs()
	w.write(t, "policy.yaml", policy)
	w.user(t, "founder").ok("init --policy policy.yaml --out cluster.json --principal olga=operator,auditor --principal abel=approver "+
		"--principal lena=legislator --principal luis=legislator --principal jane=judge --principal joel=judge", "")
	check(t, os.Rename(filepath.Join(w.dir, "cluster.json"), l.ClusterFile()))
	check(t, l.StartAll(t.Context()))
	return w
}

func (w *world) write(t *testing.T, name, text string) {
	check(t, os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600))
}

// user runs commands with a home directory of its own.
type user struct {
	*world
	t    *testing.T
	name string
	env  []string
}

func (w *world) user(t *testing.T, name string, env ...string) *user {
	home := filepath.Join(w.dir, "home", name)
	return &user{w, t, name, append([]string{"HOME=" + home, "BROWSER=none", "EXONODE_ADDR=" + strings.Join(w.addrs, ",")}, env...)}
}

// founder returns a user with a token of the cluster file.
func (w *world) founder(t *testing.T, name string) *user {
	return w.user(t, name, "EXONODE_TOKEN_FILE=credentials/"+name+".token")
}

func (u *user) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(u.t.Context(), u.binary, strings.Fields(line)...)
	cmd.Dir, cmd.Env = u.dir, u.env
	return cmd
}

// ok and fails run a command whose output must match a pattern. They return the pattern's last group.
func (u *user) ok(line, pattern string) string {
	u.t.Helper()
	return u.run(u.command(line), true, pattern)
}

func (u *user) fails(line, pattern string) string {
	u.t.Helper()
	return u.run(u.command(line), false, pattern)
}

func (u *user) run(cmd *exec.Cmd, succeeds bool, pattern string) string {
	u.t.Helper()
	out, err := cmd.CombinedOutput()
	found := regexp.MustCompile(pattern).FindStringSubmatch(string(out))
	if (err == nil) != succeeds || found == nil {
		u.t.Fatalf("%s: %v: error %v, want success %t and %q:\n%s", u.name, cmd.Args[1:], err, succeeds, pattern, out)
	}
	return found[len(found)-1]
}

// eventually repeats a command until its output matches a pattern.
func (u *user) eventually(line, pattern string) {
	u.t.Helper()
	for limit, tick := time.After(time.Minute), time.Tick(100*time.Millisecond); ; {
		out, _ := u.command(line).CombinedOutput()
		if regexp.MustCompile(pattern).Match(out) {
			return
		}
		select {
		case <-tick:
		case <-limit:
			u.t.Fatalf("%s: %s: want %q:\n%s", u.name, line, pattern, out)
		}
	}
}

// login runs a login command, and signs in on the page that it prints. The rest of the output must match a pattern.
func (u *user) login(line, pattern string) {
	u.t.Helper()
	cmd := u.command(line)
	pipe, err := cmd.StdoutPipe()
	check(u.t, err)
	cmd.Stderr = cmd.Stdout
	check(u.t, cmd.Start())
	var out string
	prompt := regexp.MustCompile(`^(?:to sign in, open )?(http://\S+)(?: and enter the code (\S+))?$`)
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		out += lines.Text() + "\n"
		if prompt.MatchString(lines.Text()) {
			found := prompt.FindStringSubmatch(lines.Text())
			u.browse(u.t, u.name, found[1], found[2])
		}
	}
	exit := cmd.Wait()
	if !regexp.MustCompile(pattern).MatchString(out) {
		u.t.Fatalf("%s: %s: error %v, want %q:\n%s", u.name, line, exit, pattern, out)
	}
}

// job returns a CI job with an ID token in its environment.
func (w *world) job(t *testing.T, name string, changes map[string]any) *user {
	return w.user(t, name, "CI=true", "EXONODE_ID_TOKEN="+w.provider.jobToken(t, changes))
}

const deploy = "submit --workspace prod --source ci --kind app.deploy --data {} --id "

func TestSignIn(t *testing.T) {
	p := startProvider(t)
	w := start(t, fmt.Sprintf(policy+jobItem, p.url))
	w.provider, w.browse = p, p.browse
	t.Run("people approve a job's deployment", w.approve)
	t.Run("an operator gets no say", w.operator)
	t.Run("a lock-out ends sessions", w.lockOut)
	t.Run("claims only in userinfo", w.userInfo)
	t.Run("jobs", w.jobs)
	t.Run("a service stays signed in", w.service)
	t.Run("refusals", w.refusals)
	t.Run("key rotation", w.rotation)
	t.Run("removing an item", w.removal)
	w.founder(t, "olga").ok("verify", "")
}

func (w *world) approve(t *testing.T) {
	job, ann, bob, joe := w.job(t, "job", nil), w.user(t, "ann"), w.user(t, "bob"), w.user(t, "joe")
	job.ok("login", "signed in as ci until")
	request := job.fails(deploy+"1", `request (\d+)`)

	joe.login("login", "(?s)adds you to no team.*signed in as joe until")
	joe.ok("key new joe.key", "")
	joe.ok("key register joe.key", "") // init lists joe, but leaves the first key to him
	joe.fails("request approve "+request+" --key-file joe.key", "")
	joe.ok("logout", "revoked token")
	w.user(t, "eve").login("login", "no verified e-mail address")
	w.user(t, "ci").login("login", "is reserved")

	w.founder(t, "olga").ok("request list", `by sre \(members must sign in first\)`)
	ann.login("login", `signed in as ann \(team sre\)`)
	w.founder(t, "olga").ok("request show "+request+" -o json", `"signs_in": true`)
	bob.login("login --device", `signed in as bob \(team sre\)`)
	for _, u := range []*user{ann, bob} {
		u.ok("key new "+u.name+".key", "")
		u.ok("key register "+u.name+".key", "")
		u.ok("request approve "+request+" --key-file "+u.name+".key", "")
	}
	w.founder(t, "olga").eventually("list --workspace prod", "app.deploy")

	ann.fails("principal show --addr "+strings.Replace(w.addrs[0], "127.0.0.1", "localhost", 1), "the request has no token")
	ann.ok("logout", "revoked token")
	bob.ok("logout", "revoked token")
	ann.fails("principal show", "the request has no token")
}

func (w *world) operator(t *testing.T) {
	olga, kim := w.founder(t, "olga"), w.user(t, "kim")
	request := w.user(t, "job").fails(deploy+"2", `request (\d+)`)

	// The operator prepares a token and a key in the name of a future member.
	copied := w.user(t, "copy", "EXONODE_TOKEN_FILE=kim.token")
	olga.ok("grant add kim reader", "")
	id := olga.ok("token issue kim --out kim.token", `wrote token (\w+)`)
	copied.ok("key new copy.key", "")
	copied.ok("key register copy.key", "")
	olga.fails("grant add kim team:sre", "requires approval") // although no member is signed in
	kim.login("login", `(?s)exonode token revoke `+id+`.*signed in as kim until`)
	copied.fails("request approve "+request+" --key-file copy.key", "no role that can decide")

	kim.ok("token revoke "+id, "")
	kim.login("login", `signed in as kim \(team sre\)`)
	copied.fails("request approve "+request+" --key-file copy.key", "unknown or revoked")
	olga.ok("token issue kim --out again.token", "wrote token") // which ends the membership
	copied.fails("request approve "+request+" --key-file copy.key --token-file again.token", "no role that can decide")
}

// lockOut ends a person's sessions, and the membership that came with them. A new session gives no rights.
func (w *world) lockOut(t *testing.T) {
	lea := w.user(t, "lea")
	lea.login("login", `signed in as lea \(team sre\)`)
	lea.ok("request list", "")
	w.founder(t, "jane").ok("principal lock-out lea --yes", `(?s)ended +sign-in session.*ended +membership of team sre.*lea is locked out.*sign-in provider`)
	lea.fails("request list", "unknown or revoked")
	lea.login("login", "signed in as lea")
	lea.fails("request list", "suspended")
}

// userInfo uses a client whose ID tokens have neither an address nor groups.
func (w *world) userInfo(t *testing.T) {
	for _, addr := range w.addrs { // two of them forward to the leader
		w.user(t, "tim").login("login --audience thin --addr "+addr, `signed in as tim \(team sre\)`)
	}
	w.user(t, "eve").login("login --audience thin", "no verified e-mail address: its claim email_verified")

	const refused = "an-access-token-of-nobody"
	w.write(t, "access.token", refused+"\n")
	tim := w.job(t, "tim", map[string]any{"aud": "thin", "sub": "tim"})
	tim.fails("login", "its claim email is missing; with the access token")
	tim.fails("login --access-token-file access.token", "refused the access token with status 401")
	if out := tim.fails("login --access-token-file "+refused, "(?s).*no such file.*"); strings.Contains(out, refused) {
		t.Errorf("the error repeats the token: %s", out)
	}
	w.founder(t, "olga").eventually("list --workspace system --kind auth.attempt -o json", "identity_not_accepted")
	if attempts := w.founder(t, "olga").ok("list --workspace system --kind auth.attempt -o json", `(?s).*`); strings.Contains(attempts, "@") {
		t.Errorf("a refused sign-in has recorded an address: %s", attempts)
	}
	w.nowhere(t, append(w.provider.accessTokens(), refused)...)
}

// nowhere checks that no file or log of a node contains one of some secrets.
func (w *world) nowhere(t *testing.T, secrets ...string) {
	var recorded bool
	check(t, filepath.WalkDir(filepath.Join(w.dir, "lab"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil // nodes remove files while they run
		}
		b, _ := os.ReadFile(path)
		recorded = recorded || bytes.Contains(b, []byte(`"token_hash"`))
		for _, secret := range secrets {
			if bytes.Contains(b, []byte(secret)) {
				t.Errorf("%s contains an access token", path)
			}
		}
		return nil
	}))
	if !recorded || len(secrets) < 2 {
		t.Errorf("searched for %d tokens; the files show sign-ins: %t", len(secrets), recorded)
	}
}

func (w *world) jobs(t *testing.T) {
	token := w.provider.jobToken(t, nil)
	w.write(t, "id.token", token+"\n")
	job := w.user(t, "runner", "CI=true")
	job.fails("login", "this CI job has no ID token")
	for i, addr := range w.addrs { // two of them forward to the leader
		job.ok(fmt.Sprintf("login --id-token-file id.token --addr %s --out job%d.token", addr, i), "signed in as ci")
		job.ok(fmt.Sprintf("principal show --addr %s --token-file job%d.token", addr, i), "submitter")
	}
	piped := job.command("login --id-token-file -")
	piped.Stdin = strings.NewReader(token)
	job.run(piped, true, "signed in as ci")
	w.user(t, "actions", w.provider.actions(t)...).ok("login --audience exonode-ci", "signed in as ci")

	res, err := http.Post("http://"+w.addrs[0]+"/exonode.v1.SignInService/SignIn", "application/json", strings.NewReader(`{"id_token":"`+token+`"}`))
	check(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	check(t, err)
	var session struct{ Token string }
	check(t, json.Unmarshal(body, &session))
	w.user(t, "curl", "EXONODE_TOKEN="+session.Token).ok("principal show", "submitter")

	brief := w.job(t, "brief", map[string]any{"sub": "brief", "groups": "oncall"})
	brief.ok("login", `signed in as bot \(team sre\)`)
	brief.ok("login --out brief.token", "signed in as bot")
	brief.eventually("principal show --token-file brief.token", "(?s)the token (has expired|is unknown).*exonode login")
	brief.fails("principal show", "your session has ended")
	w.founder(t, "olga").eventually("list --workspace system --kind governance.grant.expire -o json", `"bot"`)

	entries := w.founder(t, "olga").ok("list --workspace system --limit 1000 -o json", `(?s).*repo:acme/web.*`)
	for _, secret := range []string{token[strings.LastIndex(token, "."):], session.Token} {
		if strings.Contains(entries, secret) {
			t.Error("the chain contains a token")
		}
	}
}

func (w *world) refusals(t *testing.T) {
	other := startProvider(t)
	for reason, token := range map[string]string{
		"its audience is":                     w.provider.jobToken(t, map[string]any{"aud": "other"}),
		"its claim ref is":                    w.provider.jobToken(t, map[string]any{"ref": "refs/heads/fix"}),
		"its claim repository is":             w.provider.jobToken(t, map[string]any{"repository": nil}),
		"the ID token expired at":             w.provider.jobToken(t, map[string]any{"exp": time.Now().Unix() - 60}),
		"not before":                          w.provider.jobToken(t, map[string]any{"nbf": time.Now().Unix() + 3600}),
		"does not accept ID tokens of issuer": other.jobToken(t, nil),
		"failed to verify id token signature": other.jobToken(t, map[string]any{"iss": w.provider.url}),
		"this is not an ID token":             "hello",
	} {
		w.user(t, "stranger", "EXONODE_ID_TOKEN="+token).fails("login", reason)
	}
	for _, reason := range []string{"id_token_invalid", "identity_not_accepted"} {
		w.founder(t, "olga").eventually("list --workspace system --kind auth.attempt -o json", reason)
	}
	if attempts := w.founder(t, "olga").ok("list --workspace system --kind auth.attempt -o json", `(?s).*`); strings.Contains(attempts, "refs/heads/fix") {
		t.Errorf("a refused sign-in has recorded a claim: %s", attempts)
	}
}

func (w *world) rotation(t *testing.T) {
	old := w.job(t, "old", nil)
	old.ok("login", "signed in as ci")
	w.provider.rotate()
	w.job(t, "new", nil).ok("login", "signed in as ci")
	old.eventually("login", "failed to verify id token signature")
	old.ok("principal show", "submitter") // its session continues
}

func (w *world) removal(t *testing.T) {
	job, ann := w.job(t, "last", nil), w.user(t, "ann")
	job.ok("login", "signed in as ci")
	ann.login("login", "signed in as ann")
	w.write(t, "policy.yaml", fmt.Sprintf(policy, w.provider.url))
	request := w.founder(t, "lena").fails("policy amend policy.yaml --reason retired --yes", `requested by entry (\d+)`)
	w.founder(t, "luis").ok("request approve "+request+" --key-file credentials/luis.key", "")
	job.eventually("principal show", "unknown or revoked")
	job.fails("login", "the policy does not accept")
	ann.ok("principal show", "sre")
}
