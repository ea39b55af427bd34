package shell

import (
	"strings"
	"sync"
)

// usage says how a program or subcommand reads its arguments. Lists are separated by spaces. A program
// without one has only flags without values, and a subcommand without one is like its program.
type usage struct {
	is traits
	// valued lists the flags that take a value, and optional those that take one only in the same argument.
	valued, optional string
	// same lists other spellings of flags, as other=usual. The remaining lists have only the usual ones.
	same string
	// script, dir and output list flags whose value is a script, the working folder, or a file to write.
	script, dir, output string
	// skip counts a wrapper's operands before its command.
	skip int
}

type traits uint

const (
	// plain programs have no subcommands.
	plain traits = 1 << iota
	// longFlags start with one dash, as in find -name.
	longFlags
	abbreviates
	// A wrapper runs its remaining arguments as a command, or as a script if it joins them.
	wrapper
	joins
	// remote wrappers run the command in a container, or on another machine.
	remote
	shell
	interpreter
	database
)

// sameProgram maps programs to one with the same usage.
var sameProgram = map[string]string{
	"podman": "docker", "nerdctl": "docker", "docker-compose": "docker compose", "podman-compose": "docker compose",
	"oc": "kubectl", "tofu": "terraform", "terragrunt": "terraform", "glab": "gh", "doas": "sudo", "pypy": "python", "py": "python",
	"gsed": "sed", "gawk": "awk", "mawk": "awk", "gtimeout": "timeout", "gfind": "find", "fdfind": "fd", "nodejs": "node",
	"bunx": "npx", "pnpx": "npx", "mamba": "conda", "micromamba": "conda", "mariadb": "mysql", "xh": "http", "https": "http",
	"applypatch": "apply_patch", "pwsh": "powershell",
}

const (
	containerFlags = "-e --env --env-file -u --user -w --workdir -v --volume -p --publish --name --network --net --mount " +
		"--platform --entrypoint -l --label -m --memory --cpus --add-host --restart --gpus --cap-add --pull --hostname --index"
	kubeFlags = "-n --namespace --context --kube-context --kubeconfig --cluster --user --as -s --server -f --filename -l --selector -o --output -c --container"
	nodeFlags = "--prefix -w --workspace --filter -F -C --dir --cwd --registry"
	uvFlags   = "--with --python -p --project --directory --extra --group --package --env-file --from"

	exonodeFlags = "--addr --token-file --key-file --tls-ca --client-cert --client-key --proxy --config -o --output --timeout --reason --kind --data"
)

var usages = sync.OnceValue(func() map[string]usage {
	m := map[string]usage{
		// Files
		"rm":       {is: plain | abbreviates, same: "-R=-r --recursive=-r --force=-f --dir=-d"},
		"cp":       {is: plain | abbreviates, valued: "-t -S", same: "-R=-r --recursive=-r --force=-f --target-directory=-t --no-target-directory=-T"},
		"mv":       {is: plain | abbreviates, valued: "-t -S", same: "--force=-f --target-directory=-t --no-target-directory=-T"},
		"ln":       {is: plain | abbreviates, valued: "-t -S", same: "--force=-f --symbolic=-s --target-directory=-t"},
		"install":  {is: plain, valued: "-t -m -o -g", same: "--target-directory=-t --mode=-m"},
		"chmod":    {is: plain | abbreviates, same: "--recursive=-R"},
		"chown":    {is: plain | abbreviates, same: "--recursive=-R"},
		"chgrp":    {is: plain | abbreviates, same: "--recursive=-R"},
		"truncate": {is: plain, valued: "-s -r", same: "--size=-s"},
		"touch":    {is: plain, valued: "-d -r -t"},
		"shred":    {is: plain, valued: "-n -s"},
		"sed":      {is: plain | abbreviates, valued: "-e -f", optional: "-i", same: "--in-place=-i -I=-i --expression=-e --file=-f"},
		"awk":      {is: plain | interpreter, valued: "-F -v -f -i"},
		"yq":       {is: plain, same: "--inplace=-i --in-place=-i"},
		"sort":     {is: plain, valued: "-o -k -t", same: "--output=-o", output: "-o"},
		"tar":      {is: plain, valued: "-f -C", same: "--file=-f --directory=-C --extract=-x --create=-c"},
		"unzip":    {is: plain, valued: "-d", output: "-d"},
		"patch":    {is: plain, valued: "-p -i -o -d", same: "--input=-i --output=-o --directory=-d", dir: "-d", output: "-o"},
		"rsync":    {is: plain, valued: "-e --exclude --include --exclude-from -f", same: "-n=--dry-run --del=--delete"},
		"find":     {is: plain | longFlags, valued: "-name -iname -path -ipath -regex -type -maxdepth -mindepth -printf -fprint -newer -mtime -mmin -size -perm", output: "-fprint"},
		"printf":   {is: plain, valued: "-v"},
		"read":     {is: plain, valued: "-p -d -n -t -u"},
		"mktemp":   {is: plain, valued: "-p"},
		"kill":     {is: plain | longFlags, valued: "-s", same: "-KILL=-9 -SIGKILL=-9"},
		"pkill":    {is: plain | longFlags, same: "-KILL=-9 -SIGKILL=-9"},

		// HTTP
		"curl": {
			is: plain, valued: "-X -d -F -T -H -o -u -A -b -c -e -m -w -x -K -D -E -r --url --connect-timeout --retry --retry-delay --cacert --key --resolve --max-redirs", output: "-o -c -D",
			same: "--request=-X --data=-d --data-raw=-d --data-binary=-d --data-ascii=-d --data-urlencode=-d --json=-d --form=-F --form-string=-F --upload-file=-T " +
				"--header=-H --output=-o --user=-u --user-agent=-A --cookie=-b --cookie-jar=-c --max-time=-m --write-out=-w --get=-G --remote-name=-O --config=-K",
		},
		"wget": {is: plain, valued: "-O -P -T -t -U --header --method --post-data --post-file --body-data --body-file", same: "--output-document=-O --directory-prefix=-P", output: "-O -P"},
		"http": {is: plain, valued: "-a -o -A --auth --timeout"},

		// Subcommands
		"git":            {valued: "-C -c --git-dir --work-tree --namespace --config-env", dir: "-C"},
		"git push":       {is: abbreviates, valued: "-o", same: "--force=-f --force-with-lease=-f --delete=-d -n=--dry-run --push-option=-o"},
		"git commit":     {valued: "-m -F -C -c --author --date", same: "--message=-m --file=-F -n=--no-verify"},
		"git clean":      {valued: "-e", same: "--force=-f -n=--dry-run --exclude=-e"},
		"git reset":      {is: abbreviates, same: "--hard=--hard"},
		"git checkout":   {is: abbreviates, valued: "-b -B", same: "--force=-f"},
		"git switch":     {is: abbreviates, valued: "-c -C", same: "--force=-f --discard-changes=-f"},
		"git restore":    {valued: "-s", same: "-S=--staged -W=--worktree --source=-s"},
		"git branch":     {is: abbreviates, same: "--force=-f --delete=-d"},
		"git tag":        {is: abbreviates, valued: "-m", same: "--force=-f --delete=-d"},
		"git rm":         {same: "--force=-f -n=--dry-run"},
		"git stash":      {valued: "-m"},
		"git worktree":   {valued: "-b", same: "--force=-f"},
		"git rebase":     {valued: "-x", same: "--exec=-x", script: "-x"},
		"git submodule":  {same: "--force=-f"},
		"git bisect":     {},
		"gh":             {valued: "-R --repo --hostname -t --title -b --body --json -q --jq -l --label"},
		"gh api":         {valued: "-X -f -H -q -t --input --hostname", same: "--method=-X -F=-f --field=-f --raw-field=-f --header=-H --jq=-q"},
		"docker":         {valued: "-H --host --context --config --log-level"},
		"docker compose": {valued: "-f --file -p --project-name --profile --env-file --project-directory", same: "--volumes=-v"},
		"kubectl":        {valued: kubeFlags},
		"helm":           {valued: kubeFlags + " --set --values --version"},
		"terraform":      {is: longFlags, valued: "-var -var-file -target -out"},
		"aws":            {valued: "--profile --region --endpoint-url --output --query --name --bucket --key"},
		"gcloud":         {valued: "--project --account --configuration --region --zone --format"},
		"az":             {valued: "-g --resource-group -n --name --subscription -o --output --query"},
		"npm":            {valued: nodeFlags, same: "--global=-g"},
		"pnpm":           {valued: "--filter -F -C --dir --registry", same: "--global=-g"},
		"yarn":           {valued: "--cwd"},
		"bun":            {is: interpreter, valued: "-e --cwd --filter", same: "--eval=-e"},
		"cargo":          {valued: "-p --package --manifest-path --config -Z -C"},
		"go":             {is: longFlags, valued: "-C -o -run -tags -ldflags"},
		"make":           {valued: "-C -f", same: "-n=--dry-run --directory=-C --file=-f"},
		"mvn":            {is: longFlags, valued: "-f -pl -P -s"},
		"systemctl":      {valued: "-H -M -t"},
		"exonode":        {valued: exonodeFlags},
		"exoguard":       {is: longFlags, same: "-undo=--undo -help=--help -h=--help"},
		"uv":             {valued: uvFlags},
		"conda":          {},

		// Wrappers
		"sudo":         {is: wrapper, valued: "-u -g -h -p -C -D -R -T -U -r -t", same: "--user=-u --group=-g --chdir=-D", dir: "-D"},
		"su":           {is: plain, valued: "-c -s -g", same: "--command=-c", script: "-c"},
		"runuser":      {is: wrapper, valued: "-u -g -c", script: "-c"},
		"script":       {is: plain, valued: "-c", same: "--command=-c", script: "-c"},
		"env":          {is: wrapper, valued: "-u -C -S", same: "--unset=-u --chdir=-C --split-string=-S", dir: "-C"},
		"exec":         {is: wrapper, valued: "-a"},
		"time":         {is: wrapper, valued: "-f -o", output: "-o"},
		"timeout":      {is: wrapper, valued: "-s -k", same: "--signal=-s --kill-after=-k", skip: 1},
		"nice":         {is: wrapper, valued: "-n", same: "--adjustment=-n"},
		"ionice":       {is: wrapper, valued: "-c -n"},
		"stdbuf":       {is: wrapper, valued: "-i -o -e"},
		"strace":       {is: wrapper, valued: "-e -o -p -s", output: "-o"},
		"flock":        {is: wrapper, valued: "-w -E -c", same: "--command=-c --timeout=-w", script: "-c", skip: 1},
		"xargs":        {is: wrapper, valued: "-I -J -n -P -L -d -a -s -E", optional: "-i", same: "--max-args=-n --max-procs=-P --delimiter=-d --arg-file=-a --replace=-i"},
		"parallel":     {is: wrapper | joins, valued: "-j -n -N -I -a", same: "--jobs=-j"},
		"watch":        {is: wrapper | joins, valued: "-n", same: "--interval=-n"},
		"npx":          {is: wrapper, valued: "-p -c -w", same: "--package=-p --call=-c", script: "-c"},
		"npm exec":     {is: wrapper, valued: nodeFlags + " --package -c", same: "--call=-c", script: "-c"},
		"dotenv":       {is: wrapper, valued: "-e -f"},
		"nix-shell":    {is: plain, valued: "--run --command", script: "--run --command"},
		"screen":       {is: wrapper, valued: "-S"},
		"exonode exec": {is: wrapper, valued: exonodeFlags + " --gate --workspace --source --subject --effect --ttl"},
		"conda run":    {is: wrapper, valued: "-n -p --name"},
		"ssh":          {is: wrapper | joins | remote, valued: "-i -p -l -o -F -J -L -R -D -b -c -E -S -W", skip: 1},
		"kubectl exec": {is: wrapper | remote, valued: kubeFlags, skip: 1},

		// Interpreters
		"python":     {is: interpreter, valued: "-c -m -W -X"},
		"node":       {is: interpreter, valued: "-e -r", same: "--eval=-e -p=-e --print=-e --require=-r"},
		"ruby":       {is: interpreter, valued: "-e -r -I", optional: "-i"},
		"perl":       {is: interpreter, valued: "-e -I -M", optional: "-i", same: "-E=-e"},
		"php":        {is: interpreter, valued: "-r -d -S"},
		"powershell": {is: plain | longFlags},
	}
	for _, group := range []struct {
		names string
		usage usage
	}{
		{"sh,bash,dash,ash,zsh,ksh,mksh,fish,csh,tcsh", usage{is: shell, valued: "-o -O --rcfile --init-file"}},
		{"command,builtin,nohup,setsid,busybox,toybox,unbuffer,caffeinate,chronic,fakeroot,pkexec,valgrind,xvfb-run,cross-env,shx,noglob," +
			"corepack,wsl,pnpm exec,pnpm dlx,yarn exec,yarn dlx,bun x,bundle exec,poetry run,pipenv run,pdm run,hatch run,pipx run," +
			"pixi run,composer exec,mise exec,git bisect run", usage{is: wrapper}},
		{"chroot,taskset,chrt,direnv exec,aws-vault exec", usage{is: wrapper, skip: 1}},
		{"uv run,uvx", usage{is: wrapper, valued: uvFlags}},
		{"tmux new,tmux new-session,tmux new-window,tmux send-keys", usage{is: wrapper | joins, valued: "-s -n -c -t -x -y"}},
		{"git submodule foreach", usage{is: wrapper | joins}},
		{"docker exec,docker run,docker compose exec,docker compose run", usage{is: wrapper | remote, valued: containerFlags, skip: 1}},
		{"deno,tsx,ts-node,rscript,lua,osascript", usage{is: interpreter, valued: "-e"}},
		{"psql,mysql,sqlite,duckdb,mongo,mongosh,redis-cli,valkey-cli,cqlsh,sqlcmd,sqlplus,clickhouse-client,cockroach,snowsql,bq,influx", usage{is: plain | database}},
		{"[,test,echo,cat,tac,ls,tree,cd,pushd,mkdir,rmdir,unlink,tee,head,tail,less,more,nl,wc,du,stat,file,diff,cmp,cut,tr,uniq,jq,grep,egrep," +
			"fgrep,rg,ag,ack,fd,bat,which,type,man,basename,dirname,realpath,readlink,zip,gzip,pgrep,pytest,jest,vitest,mocha,rspec,phpunit,ruff,eslint,prettier,mypy," +
			"shellcheck,black,gofmt,export,local,unset,eval,trap,alias,source,.,apply_patch", usage{is: plain}},
	} {
		for name := range strings.SplitSeq(group.names, ",") {
			m[name] = group.usage
		}
	}
	// Otherwise, each letter of the password in -pWORD would be a flag.
	m["mysql"] = usage{is: plain | database, optional: "-p"}
	m["mysqldump"] = usage{optional: "-p"}
	m["mysqladmin"] = usage{optional: "-p"}
	m["sshpass"] = usage{optional: "-p"}
	return m
})
