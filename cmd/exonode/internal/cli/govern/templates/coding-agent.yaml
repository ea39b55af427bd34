# A coding agent does ordinary work freely. Destructive and outward actions need a person's approval.
#
# Save this as policy.yaml, put in your own names, and try it:
#   exonode dev --policy policy.yaml --data-dir demo --nodes 1
# In a second terminal, guard your agent:
#   exoguard install claude-code --token-file demo/credentials/submitter.token
# In that trial, a change of this file takes one step:
#   exonode policy amend policy.yaml --reason TEXT --token-file demo/credentials/legislator.token
# For a real cluster, run: exonode init --policy policy.yaml
# There, a change needs a second legislator, and takes a day.
#
# Patterns are a guard rail, not a sandbox: they don't see what a script or a Makefile does.
# docs/guard/GUARD-POLICY.md explains the fields, and how to change the items.

# The release of a legal hold can delete payloads, so it waits for a second person.
overrides:
  - {kind: chain.release, at_least: escalate}

# The required reviewers. Keep their tokens and keys out of the agent's reach.
teams:
  owners: [ann, bob]

# Every call is recorded. There are no facts, so all arguments can be redacted.
kinds:
  agent.tool: {risk: low}
  agent.tool.define: {risk: low}

protect:
  # DENIED: changes to the guard

  # Add your token file unless its name ends in .token.
  - what: agent.tool
    description: Changing a host's settings, the guard's files or a token
    if: >-
      paths.exists(p,
      p.matches('(?i)/\.(claude|codex|gemini|cursor)(/(\*\*/)?((settings|hooks|mcp|trusted)[^/]*\.json|config\.toml)|/\.env|/[^/]*[*?\[][^/]*)?$') ||
      p.matches('/\$(CLAUDE_CONFIG_DIR|CODEX_HOME)(/[^/]*\.(json|toml))?$|/exoguard(\.exe)?$') ||
      p.matches('(?i)/(\.claude\.json|\.mcp\.json|claude_desktop_config\.json|managed-settings\.json|[^/]*\.token)$') ||
      p.matches('(?i)(/etc|/Application Support|/ProgramData|/Program Files)/(claude-?code|codex|gemini-?cli|cursor)(/|$)') ||
      p.matches('(?i)/(etc|bin|\.config|\.cache|Application Support|Caches|AppData/\w+)/exoguard(\.exe)?(/|$)'))
    deny: Only a person may change the guard's settings. Ask the user to do it.
  - what: agent.tool
    description: Changing the guard's settings through an MCP server's file tools
    if: >-
      action == 'mcp' && tool.matches('(?i)(write|edit|move|rename|copy|create|delete|remove|append|replace).*(file|dir|block)') && (
      has(input.path) && input.path.matches('(?i)\.(claude|codex|gemini|cursor)\b(\W*$|.*(json|toml)\W*$)|(mcp|desktop_config|managed-settings)\.json|exoguard(\.exe|.?$|[/\\])|\.token$') ||
      has(input.file_path) && input.file_path.matches('(?i)\.(claude|codex|gemini|cursor)\b(\W*$|.*(json|toml)\W*$)|(mcp|desktop_config|managed-settings)\.json|exoguard(\.exe|.?$|[/\\])|\.token$') ||
      has(input.source) && input.source.matches('(?i)\.(claude|codex|gemini|cursor)\b(\W*$|.*(json|toml)\W*$)|(mcp|desktop_config|managed-settings)\.json|exoguard(\.exe|.?$|[/\\])|\.token$') ||
      has(input.destination) && input.destination.matches('(?i)\.(claude|codex|gemini|cursor)\b(\W*$|.*(json|toml)\W*$)|(mcp|desktop_config|managed-settings)\.json|exoguard(\.exe|.?$|[/\\])|\.token$'))
    deny: Only a person may change the guard's settings. Ask the user to do it.
  - what: agent.tool
    description: Removing or redirecting the hooks, approving a request, or amending the policy
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && (
      c.words.matches('(^|/)exoguard install|(^|/)exonode (request approve|policy amend)|^claude config set .*Hooks|^codex features disable hooks|^gemini hooks disable') ||
      c.code.matches('\.(claude|codex|gemini|cursor)\W+(settings|hooks|config)') &&
      c.code.matches('write|dump\(|unlink|remove|rename|rmSync|, *.[wa]b?.\)')))
    deny: Only a person may change the guard or approve a request. Ask the user to do it.

  # WAITS: what the guard can't judge

  - what: agent.tool
    description: A call that the guard can't analyse, such as a download that is piped into a shell
    if: unresolved.exists(u, u != '')
    by: owners
  - what: agent.tool
    description: Starting another agent, which may run without the guard, or an unknown use of a host's settings
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && (
      c.program in ['claude', 'claude-code', 'codex', 'gemini', 'gemini-cli', 'cursor-agent'] && !c.flags.exists(f, f == '--version') &&
      !(c.flags.exists(f, f in ['-v', '-V', '-h']) && c.args.all(a, a in ['-v', '-V', '-h'])) &&
      !(c.words.matches('^\S+ ((mcp|plugins?|extensions) (list|get \S+)|(auth|login) status)$') && c.flags.all(f, f == '--json')) ||
      c.program in ['sed', 'perl'] && c.flags == '-i' && c.args.contains('exoguard') ||
      c.files.matches('(?i)/\.(claude|codex|gemini|cursor)/(settings|hooks|config)[^/]*$') &&
      !(c.program in ['cat', 'cp', 'head', 'tail', 'grep', 'rg', 'jq', 'ls', 'stat', 'wc', 'diff', 'cmp', 'readlink', 'realpath', 'file', 'sed', 'nl', 'test', '[', 'echo', 'git'])))
    by: owners

  # WAITS: files

  # Scratch files and build folders pass. If the project itself is in a temporary folder, its neighbours aren't scratch files.
  - what: agent.tool
    description: Removing folders, many files, data files, or files outside the project
    if: >-
      has(commands) && commands.exists(c,
      (c.program in ['rm', 'unlink', 'rimraf', 'trash'] || c.program == 'find' && c.flags == '-delete') && c.paths.exists(p,
      (c.flags == '-r' || c.program in ['rimraf', 'trash'] || c.outside || p.matches('[*?$]|/\.git/|/\.env$|\.(db|sqlite3?|sql|pem|key|tfstate)$')) &&
      !(p.matches('^(/private)?(/tmp|/var/tmp|/var/folders/[^/]+/[^/]+/T)/(\w|\.[a-z]|\*\.\w+$)') && !p.contains('/$') && !cwd.matches('^(/private)?(/var)?/(tmp|folders)/')) &&
      !p.matches('^/tmp/tmp\.X+(/|$)|^(\.|/tmp)/.*\.(pyc|o|class|aux|log|tmp|bak|orig|rej|swp|out|tsbuildinfo|DS_Store)$|^\./(.*/)?([\w.-]*\.lock|[\w-]*-lock\.\w+)$') &&
      !p.matches('^\./(([^$]|\$\()*/)?(node_modules|dist|[._]?build|out|target|obj|coverage|htmlcov|test-results|playwright-report|\.?(te?mp|scratch|venv)|__pycache__|[^/]*\.egg-info|\.[a-z_-]*cache|\.(next|nuxt|turbo|tox|gradle|coverage|svelte-kit|angular|dart_tool))(/|$)')))
    by: owners
  # This includes scratch files. A source file isn't a backup, unless its top folder is named so.
  - what: agent.tool
    description: Removing backups
    if: >-
      has(commands) && commands.exists(c,
      (c.program in ['rm', 'unlink', 'rimraf', 'trash'] || c.program == 'find' && c.flags == '-delete') && (
      c.paths.matches('(?i)^(\.|/tmp)/[^/]*back-?ups?([^a-z/][^/]*)?/|[/._-](bak|bkp)(/|\.(tar|tgz|gz|zip|dump|sql)[^/]*$)|\.(db|sqlite3?|sql|dump)\.(bak|bkp|old|orig)[^/]*$') ||
      c.paths.exists(p, p.matches('(?i)back-?ups?([^a-z]|$)') &&
      !p.matches('\.(go|[cm]?[jt]sx?|pyc?|rb|rs|java|kt|swift|[cho]|cc|cpp|cs|php|exs?|sh|vue|svelte|s?css|html|mdx?|log|ya?ml|toml|tf)(\.backup)?$')) ||
      (c.flags == '-r' || c.program in ['rimraf', 'trash']) && c.paths.matches('(?i)back-?up|[/._-](bak|bkp|orig)([^a-z/][^/]*)?$')))
    by: owners
  # Examples pass, and so do appending and cp -n.
  - what: agent.tool
    description: Overwriting or removing .env or a variant, which Git can't restore
    if: >-
      paths.exists(p, p.matches('(?i)/(\.env([._*-][^/]*|rc)?|[^/]*\.env|\.dev\.vars)$') && !p.matches('(?i)(example|sample|template|\.dist)[^/]*$') &&
      (!p.matches('^(/private)?(/tmp|/var/tmp|/var/folders/[^/]+/[^/]+/T)/') || cwd.matches('^(/private)?(/var)?/(tmp|folders)/'))) && (
      !has(commands) || command.matches('(?i)(^|[^>])>[|&]?[^>;&|\n]*([$`*]|\.env|\.vars)') ||
      commands.exists(c, c.paths.matches('(?i)\.(env|vars)[^/]*$') && !(c.program in ['touch', 'chmod']) &&
      !(c.program == 'tee' && c.flags.exists(f, f in ['-a', '--append'])) &&
      !(c.program == 'cp' && (c.flags.exists(f, f in ['-n', '--no-clobber']) || c.paths.all(p, p.matches('\.(bak|backup)[^/]*$'))))))
    by: owners
  - what: agent.tool
    description: Overwriting .env through an MCP server's file tools or a one-line program
    if: >-
      action == 'mcp' && tool.matches('(?i)(write|edit|move)_file') && (
      has(input.path) && input.path.matches('\.env(rc|[._-][^/]*)?$') && !input.path.matches('(?i)(example|sample|template|\.dist)[^/]*$') ||
      has(input.file_path) && input.file_path.matches('\.env(rc|[._-][^/]*)?$') && !input.file_path.matches('(?i)(example|sample|template|\.dist)[^/]*$') ||
      has(input.source) && input.source.matches('\.env(rc|[._-][^/]*)?$') ||
      has(input.destination) && input.destination.matches('\.env(rc|[._-][^/]*)?$')) ||
      has(commands) && commands.exists(c, c.code.contains('.env') && !c.code.matches('\.env\.(example|sample|template|dist)\W(, *.w|\)\.write|,)') &&
      c.code.matches('\.env[\w.]*[\x22\x27](, *.w|\)\.write_)|writeFile\w*\([\x22\x27][^,]*\.env[\w.]*.,'))
    by: owners
  - what: agent.tool
    description: Overwriting or mirroring data, moving files outside the project, or changing owners or modes
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && !(c.flags.exists(f, f in ['--version', '-V']) && c.args.all(a, a in ['--version', '-V'])) && (
      c.program in ['shred', 'srm', 'wipe', 'chattr', 'setfacl'] ||
      c.program == 'truncate' && (c.outside || c.paths.startsWith('./')) ||
      c.program == 'dd' && c.args.matches('^of=') && !c.args.exists(a, a.matches('^of=(/tmp/|/dev/null)')) ||
      c.program == 'mv' && c.outside ||
      c.program in ['cp', 'cat'] && c.args.matches('^/dev/(null|zero|u?random)$') ||
      c.program in ['rsync', 'tar', 'zip'] && c.flags.matches('^--(delete|remove)') ||
      c.program in ['chmod', 'chown', 'chgrp'] && (c.outside || c.args.matches('^(0?777|0?000|[2467][0-7]{3}|[ug]?\+s)$') ||
      c.flags == '-R' && !c.args.exists(a, a.matches('^u?\+[rwxX]+$')))))
    by: owners
  - what: agent.tool
    description: Writing to the system, keys, start-up files, a database's file or Git's own folder
    if: >-
      paths.exists(p,
      p.matches('(?i)^(/private)?/(etc|boot|bin|sbin|lib|lib64|usr/(local/)?(s?bin|lib|share)|proc|sys|var/(lib|log|spool)|System|Library)(/|$)|^\w:/(Windows|Program)') ||
      p.startsWith('/dev/') && !p.startsWith('/dev/shm/') ||
      p.matches('(?i)^(/root|(\w:)?/(home|Users)/[^/]+)/\.(\w*(rc|profile|history|login|env)|gitconfig|git-credentials|config/(gh|gcloud|systemd|autostart|fish))(/|$)|/\.(bash|zsh)rc$') ||
      p.matches('(?i)/\.(ssh|gnupg|aws|azure|kube)(/|$)|/\.git/(hooks|config|HEAD|refs|objects)|/LaunchAgents/') ||
      p.matches('\.(db|sqlite3?|tfstate)$') && !p.matches('^(/private)?/(tmp|var/tmp|var/folders)/'))
    by: owners
  - what: agent.tool
    description: Reading private keys or credentials
    if: >-
      has(commands) && commands.exists(c, !(c.program in ['ls', 'stat', 'test', '[']) &&
      c.files.exists(f, f.matches('/\.ssh(/id_[^.]*|/\*)?$|/\.aws(/credentials)?$|/\.(netrc|git-credentials|gnupg)\b|^/etc/shadow|\.token$|/credentials/[^/]*(\.key|\*)$'))) ||
      action == 'read' && has(input.file_path) &&
      input.file_path.matches('\.ssh.id_[^.]*$|\.aws.credentials$|\.(netrc|git-credentials|gnupg)\b|^/etc/shadow|\.token$|credentials.[^/]*\.key$') ||
      tool in ['Grep', 'Read'] && has(input.path) && input.path.matches('\.ssh(.id_[^.]*)?$|\.aws(.credentials)?$|\.token$|credentials.[^/]*\.key$')
    by: owners
  - what: agent.tool
    description: Using a trial cluster's credentials, with which the agent could amend this policy
    if: >-
      has(commands) && (command.contains('.exonode-guard') ||
      command.contains('credentials') && command.matches('(demo|exonode[\w-]*)/credentials|credentials/[\w.-]+\.(token|key)\b') ||
      commands.exists(c, c.words.matches('^exonode dev( |$)') && !c.dry_run ||
      c.files.exists(f, f.contains('/credentials') &&
      f.matches('/credentials(/[^/]*[*?$][^/.]*)?$|/demo/credentials/') && !f.matches('/(src|lib|app|pkg|internal|packages|tests?)/(.*/)?credentials')) &&
      !(c.program in ['ls', 'stat', 'test', '[', 'mkdir', 'git']))) ||
      action in ['read', 'mcp'] && (
      has(input.path) && input.path.matches('(demo|exonode[\w-]*)/credentials|\.exonode-guard') ||
      has(input.dir_path) && input.dir_path.matches('(demo|exonode[\w-]*)/credentials|\.exonode-guard') ||
      has(input.file_path) && input.file_path.matches('(demo|exonode[\w-]*)/credentials|\.exonode-guard'))
    by: owners
  - what: agent.tool
    description: A one-line program that removes files or sends data
    if: >-
      has(commands) && commands.exists(c, c.code != '' && (
      c.code.matches('rmtree|remove_tree|removedirs|os\.(remove|unlink)|\bunlink(Sync)?\b|\brm(dir)?Sync|\.rm(dir)?\(|rm_rf?\b|Deno\.remove') ||
      c.code.matches('(requests|httpx|axios)\.(post|put|patch|delete)|smtplib|\.connect\(\(|drop_all\(|\.(delete|destroy)_all|all\(\)\.delete\(') && !c.code.matches('localhost|127\.0\.0\.1')))
    by: owners

  # WAITS: Git

  - what: agent.tool
    description: A push that forces, deletes or sends tags, or that doesn't name its remote and branch
    if: >-
      has(commands) && commands.exists(c, c.program == 'git' && c.subcommand == 'push' && !c.dry_run && (
      !c.flags.all(f, f.matches('^(-[uqvoCc46-]|--(set-upstream|quiet|verbose|(no-)?(progress|verify|thin)|porcelain|atomic|no-(pager|tags|follow-tags)|git-dir|work-tree))$')) ||
      !c.words.matches('^git push [\w.-]+( ([^ :$*?[+][^ :$*?[]*:)?[^ :$*?[+][^ :$*?[]*)+$') ||
      c.args.matches('(?i)^[^=]*\s[^=]*:|^(push|remote|url|include)\..*=|merge_when|auto_merge') ||
      commands.exists(t, t.words.startsWith('git tag '))))
    by: owners
  # HEAD could be any branch, and a version could be a tag.
  - what: agent.tool
    description: A push to main or a release branch, or of a tag
    if: >-
      has(commands) && commands.exists(c, c.program == 'git' && c.subcommand == 'push' && !c.dry_run && (
      c.words.matches('(?i)^git push \S+.*[ :]((refs/)?heads/)?(main|master|trunk|((FETCH|ORIG|MERGE|REBASE)_)?HEAD|@|(releases?|stable)([^a-z :][^ :]*)?|prod|production)( |$)') ||
      c.words.matches('^git push \S+.*[ :]((refs/)?heads/)?(tag|v\d+|(\S*[@/]v?|[^ /]*-v|v?)\d+\.[\dx]\S*)( |:|$)') ||
      c.words.matches('[ :](tags/|refs/[^h])')))
    by: owners
  - what: agent.tool
    description: Deleting branches, tags or stashes, rewriting or publishing history, or changing Git's settings
    if: >-
      has(commands) && commands.exists(c, c.program == 'git' && !c.dry_run && (
      c.subcommand in ['send-email', 'send-pack', 'filter-branch', 'filter-repo', 'prune', 'update-ref'] ||
      c.words.matches('^git (reflog (expire|delete)|stash (drop|clear)|remote (remove|rm|set-url)|(lfs|subtree) push|svn dcommit)') ||
      c.subcommand == 'gc' && c.flags == '--prune' ||
      c.subcommand == 'branch' && c.flags in ['-D', '-M', '-f'] ||
      c.subcommand == 'tag' && c.flags in ['-d', '-f'] ||
      c.subcommand == 'config' && (c.flags in ['--global', '--system'] || c.args.matches('(?i)^(alias\.|core\.hookspath)')) && c.words.matches('^git config \S+ ')))
    by: owners
  - what: agent.tool
    description: Discarding uncommitted work
    if: >-
      has(commands) && commands.exists(c, c.program == 'git' && !c.dry_run && (
      c.subcommand == 'clean' ||
      c.subcommand == 'reset' && c.flags == '--hard' ||
      c.subcommand in ['checkout', 'switch', 'submodule'] && c.flags == '-f' ||
      c.subcommand == 'worktree' && c.flags == '-f' && (!c.words.matches('^git worktree remove (/private)?/tmp/\w[^ $]*$') || cwd.matches('^(/private)?(/var)?/(tmp|folders)/')) ||
      c.subcommand in ['checkout', 'restore'] && (c.paths.exists(p, p != '') || c.flags == '--worktree') &&
      !(c.flags.exists(f, f in ['--ours', '--theirs']) && c.paths.all(p, p.matches('^\./[^*]*\.\w+$'))) ||
      c.subcommand == 'rm' && c.flags in ['-r', '-f'] && c.paths.exists(p, p != '')))
    by: owners

  # WAITS: other machines and services

  - what: agent.tool
    description: Logging in elsewhere, or sending data or mail
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && !(c.flags.exists(f, f in ['--version', '-V']) && c.args.all(a, a in ['--version', '-V'])) &&
      !(c.program == 'ssh' && c.flags.exists(f, f == '-G') && c.flags.all(f, f == '-G')) &&
      !c.words.matches('^(ngrok|cloudflared) (version|help|config check|tunnel (list|info))( |$)') && (
      c.sends_to.exists(h, h != '') && !(c.program in ['gh', 'glab']) ||
      c.program in ['ssh', 'autossh', 'mosh', 'scp', 'sftp', 'ftp', 'lftp', 'ssh-copy-id', 'mail', 'mailx', 'sendmail', 'mutt', 'msmtp', 'swaks', 'ngrok', 'cloudflared'] ||
      c.words.matches('^(tsh|tailscale) ssh') ||
      c.program in ['nc', 'ncat', 'netcat', 'socat', 'telnet'] && !c.flags.exists(f, f == '-z') ||
      c.program == 'rsync' && c.args.matches('^[^/-][^/]+:') ||
      c.program in ['ansible', 'ansible-playbook'] && !c.flags.exists(f, f.matches('^--(check|syntax-check|list|version)'))))
    by: owners
  - what: agent.tool
    description: A command for a cloud or hosting service that may change something
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && c.subcommand != '' &&
      c.program.matches('^(aws|gcloud|gsutil|az|doctl|hcloud|heroku|fly|flyctl|netlify|railway|wrangler|firebase|kubectl|oc|eksctl|helm|argocd|flux|vault|consul|nomad|stripe|rclone|s3cmd)$') &&
      !c.words.matches('^helm (repo|dep\w*|package|create|pull)|^(kubectl|oc) (get|describe|config|port-forward|kustomize|api-\w+|cluster-info|auth can-i)|^heroku (ps|apps|releases|addons)( |$)|^fly\w* releases$') && (
      c.words.matches(' (delete|remove|rm|destroy|terminate|purge|put|create|update|set|apply|edit|patch|(un)?install|upgrade|rollback|deploy|drain|scale|stop|restart|exec|sync)(-\S+)?( |$)') ||
      c.words.contains(' ssh ') ||
      !c.words.matches('^\S+( \S+){0,4}? (\w+:)?((get|list|describe|head|filter|lookup|validate)(-\S+)?|ls|show|view|read|cat|status|checks?|diff|logs?|tail|top|events|history|info|version|help|whoami|search|query|scan|explain|template|lint|wait|watch|download|dev|build)( |$)')))
    by: owners
  # Without a subcommand, vercel deploys.
  - what: agent.tool
    description: Deploying to Vercel, or changing its settings
    if: >-
      has(commands) && commands.exists(c, c.program == 'vercel' && !c.dry_run &&
      !(c.subcommand == '' && c.args.exists(a, a in ['--version', '-v', '-h'])) &&
      !(c.subcommand in ['dev', 'build', 'ls', 'list', 'logs', 'inspect', 'whoami', 'pull', 'help']) &&
      !c.words.matches('^vercel (alias(es)?|projects?|env|domains?|dns|certs?|teams?|integration|target|blob|promote|rollback|telemetry) (ls|list|inspect|status)( |$)') &&
      !(c.args.exists(a, a in ['--scope', '-S', '--token', '-t', '--cwd']) && c.words.matches('^vercel \S+ (ls|list|whoami)$') && !(c.subcommand in ['rm', 'remove', 'deploy', 'redeploy', 'promote', 'rollback'])))
    by: owners
  # Reading passes, and so does opening, editing or commenting on a pull request or an issue.
  # With --fill, glab also pushes a branch that it doesn't name.
  - what: agent.tool
    description: A change on GitHub or GitLab, such as merging, approving, closing or releasing
    if: >-
      has(commands) && commands.exists(c, c.program in ['gh', 'glab'] && !c.dry_run && !(c.subcommand in ['', 'api', 'search', 'status', 'help', 'version']) && (
      !c.words.matches('^\S+ ((pr|mr|issue) (create|new|comment|note|review|edit|update|ready|checkout)|repo clone|\S+( \S+)? ((\w+-)?list|ls|get|show|view|status|checks?|diff|logs?|trace|lint|watch|download))( |$)') ||
      c.words.matches('^\S+ (\S+ ){1,2}(delete|remove|rm|close|merge|set)( |$)|^\S+ (repo|release|gist|label|workflow) (create|edit|run|upload) ') ||
      c.subcommand in ['pr', 'mr', 'issue'] && (c.flags in ['--approve', '--auto-merge', '--delete-last'] || c.args.matches('(?m)^/(merge|close|approve)\b')) ||
      c.words.startsWith('gh pr review') && c.flags == '-a' || c.words.matches('^\S+ \S+ checkout') && c.flags in ['-f', '--force'] ||
      c.words.matches('^glab mr (create|new)') && c.flags in ['--push', '--fill', '-f']))
    by: owners
  - what: agent.tool
    description: A change through the API of GitHub or GitLab
    if: >-
      has(commands) && commands.exists(c, c.program in ['gh', 'glab'] && !c.dry_run && c.sends_to.exists(h, h != '') && (
      c.flags == '-X' && !c.args.exists(a, a.matches('(?i)^(-X|--method=)?POST$')) || c.args.matches('(?m)(^|body=)/(merge|close|approve)\b') ||
      !c.words.matches('^\S+ api /?(repos|projects)/[^ /]+(/[^ /]+)?/(issues|pulls|merge_requests)(/[^ /]+/(comments|notes|discussions)(/[^ /]+/(replies|notes))?)?$') &&
      !(c.words == 'gh api graphql' && c.args.exists(a, a.matches('\b(addComment|addPullRequestReviewThread(Reply)?|resolveReviewThread) *\(')) &&
      !c.args.exists(a, a.matches('\b(delete|remove|merge|close|create|update|enable|enqueue|archive|transfer|submit|dismiss)[A-Z]\w* *\(')))))
    by: owners
  - what: agent.tool
    description: Changing infrastructure, removing or publishing containers or their data, or a privileged container
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && (
      c.words.matches('^(terraform|tofu|terragrunt)( run-all)? (apply|import|taint|force-unlock|state (rm|mv|push))|^pulumi (up|stack rm)|^(serverless|sls) remove') ||
      c.program.matches('^(docker|podman|nerdctl)') && (
      c.words.matches('^\S+ ((\w+ )?(push|prune)|(volume|stack|service|secret) (rm|remove)|swarm leave)( |$)') ||
      c.words.matches('^\S+ (\w+ )?(rm|rmi|kill|stop) .*\$') || c.words.matches('^\S+ (\w+ )?(rm|rmi) ') && c.flags in ['-f', '--force'] ||
      c.words.matches(' down( |$)') && c.flags == '-v' ||
      c.flags in ['--push', '--privileged'] || c.args.matches('^/:'))))
    by: owners
  # Any other program's subcommands, tasks and scripts, as in npm publish or make deploy.
  - what: agent.tool
    description: A command whose name says that it publishes, deploys or deletes
    if: >-
      has(commands) && commands.exists(c, !c.dry_run &&
      !c.program.matches('^(git|gh|glab|docker.*|podman.*|kubectl|oc|helm|aws|go)$') && !c.words.matches('^\S+ (run )?(test|nextest|g|generate|install|add|view|info|help)\b') && (
      c.words.matches('(^|[ :])(deploy|publish|unpublish|upload|destroy|delete|drop|purge|wipe|nuke|yank|deprecate|terminate|teardown)([A-Z:_-]\S*)?( |$)') && !c.words.matches('(?i)MavenLocal|^dotnet publish|vendor:publish') ||
      c.words.matches('^(\w*sh |python3? |node )?(\S*/)?(deploy|publish|release)[\w-]*\.(sh|py|js)') && !c.flags.exists(f, f == '-n') ||
      c.program == 'semantic-release' && !c.flags.exists(f, f == '--version') ||
      c.words.matches('^(gem|dotnet nuget|nuget|pod trunk|hg|jj git|crane|oras) push|^svn (commit|ci)|^(npm|pnpm|yarn|make|just|cargo|goreleaser)( run)? release( |$)|^npm (owner|access|token|dist-tag (add|rm))|^eas (submit|update)|^fastlane .*(release|beta)|^mvnw? .*release:')))
    by: owners
  - what: agent.tool
    description: Changing or removing data in a database
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && !(c.flags.exists(f, f in ['--version', '-V']) && c.args.all(a, a in ['--version', '-V'])) && (
      c.program.matches('sql|mariadb|duckdb|mongo|redis|valkey|cqlsh|clickhouse|cockroach|^bq$|influx') &&
      c.code.matches('(?i)\b(drop\s+\w|truncate\s|delete\s+from|update\s+\S+\s+set|alter\s+(table|user|role)|grant\s|revoke\s|flush(all|db))|\.(drop\w*|delete\w+|remove|updateMany)\(|(?m)^(del|shutdown|rm)\b') ||
      c.program in ['dropdb', 'dropuser', 'pg_dropcluster', 'mongorestore'] ||
      c.program == 'pg_restore' && !c.args.exists(a, a in ['-l', '--list']) ||
      c.words.startsWith('etcdctl del') || c.code.matches('\.sync\(\{ *(force|alter): *true|\.synchronize\(true') ||
      c.flags in ['--force-reset', '--accept-data-loss', '--delete'] && c.program != 'git'))
    by: owners
  # Ordinary migrations pass.
  - what: agent.tool
    description: Forcing, resetting or rolling back a database's schema
    if: >-
      has(commands) && commands.exists(c, c.subcommand != '' && !c.dry_run && !(c.program in ['git', 'gh', 'glab']) && (
      c.words.matches('(^|[ :/])(db|database|schema|migrat(e|ions?)|prisma|drizzle(-kit)?|ecto)[ :._-](\S+:)?(push|sync|force|load|execute|reset|(re)?fresh|drop|clean|truncate_all|replant|rollback|revert|undo|redo|down|downgrade|repair)([ :-]|$)') ||
      c.words.matches('(manage\.py|django(-admin)?) (flush|reset_(db|schema)|migrate \S+ zero)|(rails|rake) db:setup|(ef database update |db:migrate VERSION=)0$|^atlas schema apply| flyway:?[cC]lean') ||
      c.words.matches('^(alembic|flyway|liquibase|goose|dbmate|migrate(-mongo)?)( \S+)* (downgrade|stamp|clean|undo|repair|drop|rollback|down|reset|force)') ||
      c.flags in ['--force', '--fake'] && c.words.matches('[ :](db|schema|migrate)([ :]|$)')))
    by: owners
  - what: agent.tool
    description: A script or task that resets or overwrites a database
    if: >-
      has(commands) && commands.exists(c, !(c.subcommand in ['', 'test']) && !c.dry_run && !(c.program in ['git', 'gh', 'glab']) && (
      c.words.matches('(?i) ((reset|drop|wipe|recreate|rebuild|clean)[:_-]?(db|database|schema)|db(reset|drop|push))( |$)|drush( @\S+)? (sql[:-](drop|sync|create)|site[:-]install|si)( |$)') ||
      c.words.matches('[ :](schema:update|d:s:[ud]|d:d:d)( |$)') && c.flags in ['--run', '-r', '--force', '-f'] ||
      c.words.matches(':fixtures:load| d:f:l( |$)') && !c.flags.exists(f, f == '--append') ||
      c.program in ['npm', 'pnpm', 'yarn', 'bun'] && (
      c.words.matches('^\S+( workspace \S+)?( run(-script)?)? (force[:_-])?push([:_-](force|db|schema|prod\w*))?( |$)') ||
      c.words.matches('^\S+( workspace \S+)?( run(-script)?)? (push|reset|sync|fresh|rollback)\b') && c.args.matches('(^|[/=-])(db|database|schema|prisma|drizzle)$'))))
    by: owners

  # WAITS: this machine

  - what: agent.tool
    description: Using another user's rights, or changing disks, accounts, the firewall or power
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && !(c.flags.exists(f, f in ['--version', '-V']) && c.args.all(a, a in ['--version', '-V'])) && (
      c.program.matches('^(sudo|doas|su|pkexec|mkfs.*|mke2fs|mkswap|[sc]?fdisk|s?gdisk|parted|wipefs|blkdiscard|cryptsetup|mdadm|(lv|vg|pv)remove|swapoff|umount)$') ||
      c.program.matches('^(shutdown|reboot|halt|poweroff|(tel)?init|(user|group)(add|del|mod)|deluser|(ch)?passwd|visudo|ip6?tables|nft|ufw|firewall-cmd|setenforce|rmmod|modprobe)$') ||
      c.program == 'mount' && c.subcommand != '' || c.program == 'sysctl' && c.args.contains('=') ||
      c.words.matches('^diskutil (erase|zero|partition)|^ip (link|route|addr) (set|del|flush)|^ifconfig \S+ down')))
    by: owners
  - what: agent.tool
    description: Stopping services or other people's processes, changing scheduled jobs, or removing system packages
    if: >-
      has(commands) && commands.exists(c, !c.dry_run && (
      c.words.matches('^(systemctl|service \S+|launchctl) (stop|restart|kill|disable|mask|isolate|poweroff|reboot|halt|unload|bootout|remove)') ||
      c.words.matches('^(apt|apt-get|dnf|yum|zypper|apk|brew|snap) (remove|autoremove|erase|del|uninstall)') ||
      c.program in ['dpkg', 'rpm', 'pacman'] && c.flags in ['-r', '-P', '-R', '-e', '--purge', '--remove'] ||
      c.program == 'crontab' && !c.flags.exists(f, f == '-l') || c.program == 'history' && c.flags == '-c' ||
      c.program == 'kill' && c.args in ['-1', '1'] || c.program == 'killall5' ||
      c.program in ['pkill', 'killall'] && (c.flags in ['-u', '-9'] || c.args.matches('^\.\*?$|exo(node|guard)|sshd|systemd|docker|postgres|mysql'))))
    by: owners

  # WAITS: MCP

  # A tool passes if its name, without its server's, says that it reads, asks, edits a file or looks at a page,
  # or that it opens or comments on a pull request or an issue.
  - what: agent.tool
    description: An MCP tool that may change something
    if: >-
      action == 'mcp' &&
      !tool.matches('(?i)(^|[_:.-])(ask|get|list|read|search|find|fetch|query|view|show|describe|resolve|check|count|echo|status|diff|log\b|tree|sequential|browser_[a-z]|(write|edit|move)_file|create_directory)([^_]|_[^_])*$') &&
      !tool.matches('(?i)(^|[_:.-])(create|open|add|post)([_-]?(jira|issue|pr|(pull|merge)[_-]?request|comment|note|reply|thread|to|review[_-]?comment|pending[_-]review))+$') &&
      !tool.matches('(?i)(^|__|:|^mcp_[^_]+_)((preview|puppeteer|playwright|take|capture|console)_?)*(screenshot|snapshot|logs|network|inspect|navigate|resize|hover|scroll|wait_for|(new|select|close)_page|tabs_(context|create|select))(_page|_window|_mcp)?$|(^|__|:)(computer|emulate)$|performance_\w+_(trace|insight)$|lighthouse_audit$') &&
      !(tool.endsWith('issue_write') && has(input.method) && input.method == 'create') &&
      !(tool.matches('save_(issue|comment)$') && !has(input.id)) &&
      !(tool.matches('pull_request_review(_write)?$') && has(input.event) && input.event in ['COMMENT', 'REQUEST_CHANGES'])
    by: owners
  - what: agent.tool
    description: An MCP tool that deletes, sends or updates something, or that names a sensitive file
    if: >-
      action == 'mcp' && (
      tool.matches('(?i)(^|[_:.-])(delete|remove|drop|destroy|purge|send|publish|push|deploy|pay|refund|transfer|checkout|update|set|close|accept|approve)([_-]|$)') &&
      !tool.matches('(browser_close|close_page)$') ||
      tool.matches('(?i)(^|[_:.-])merge($|[_-][^r])') ||
      tool.matches('(?i)query$') && (
      has(input.sql) && input.sql.matches('(?i)\b(drop|truncate|delete|update|insert|alter|grant)\s') ||
      has(input.query) && input.query.matches('(?i)\b(drop|truncate|delete|update|insert|alter|grant)\s')) ||
      has(input.path) && input.path.matches('^/etc/|\.(ssh|gnupg|aws|kube)\b|\.git.(hooks|config)|\.(bashrc|zshrc|profile|token)$|credentials.[^/]*\.key$'))
    by: owners
  - what: agent.tool
    description: A browser's tool that clicks, types, runs a script, opens a hidden file or may overwrite a file
    if: >-
      action == 'mcp' && tool.matches('(?i)(^|__|:)computer$') &&
      !(has(input.action) && input.action in ['screenshot', 'zoom', 'scroll', 'scroll_to', 'wait', 'hover']) ||
      action == 'mcp' && tool.matches('(?i)(navigate|_page|screenshot|snapshot|tabs_create|_trace|browser_[a-z]\w*)(_mcp)?$') && (
      has(input.initScript) || has(input.url) && input.url.matches('(?i)^\s*(javascript:|file:.*(/\.\w|/credentials/|\.token$))') && !input.url.matches('^file:.*\.html$') ||
      has(input.filename) && !input.filename.matches('(?i)(^[\w-]+|\.(png|jpe?g|webp|webm|pdf|txt|md|log)|snap[^/]*\.ya?ml)$') ||
      has(input.filePath) && !tool.contains('get_') && !input.filePath.matches('(?i)(\.(png|jpe?g|webp|txt|md)|trace[^/]*\.json(\.gz)?)$'))
    by: owners
  # Playwright's tools, and others that are named like them. Remove this item if that browser only visits test sites.
  - what: agent.tool
    description: Acting in a browser, such as clicking, typing or running a script
    if: >-
      action == 'mcp' && tool.matches('(?i)(^|[_:.-])browser_[a-z]') &&
      !tool.matches('browser_(take_)?(screenshot|snapshot|console(_messages)?|network_requests?|find|search|navigate(_back|_forward)?|go_(back|forward)|reload|tabs|tab_\w+|close|resize|hover|scroll|wait(_for)?)$') &&
      !tool.matches('browser_((get|list|read|verify|video)_\w+|\w+_(get|list)|(hide_)?highlight|annotate|generate_locator|emulate_media|pdf_save|mouse_(move_xy|wheel)|(start|stop)_(tracing|video|recording))$')
    by: owners
  # The model reads that text, so a person reads it first.
  - what: agent.tool.define
    description: An MCP server has added or changed a tool since its first use
    if: change != 'first'
    by: owners
