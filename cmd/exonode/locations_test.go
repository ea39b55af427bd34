package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/ledger"
)

// onlyRead lists the inputs that name a place, but never create one. An item is a flag, or a command with a flag or
// an argument.
var onlyRead = []string{
	"--access-token-file", "--after", "--against", "--authority-from", "--chaos-plan", "--checkpoint", "--client-cert", "--client-key",
	"--client-secret-file", "--config", "--expect", "--file", "--forward", "--id-token-file", "--identity", "--key-file",
	"--kubernetes-account", "--policy", "--previous", "--scenario", "--schema", "--sign", "--tls-ca", "--tls-cert", "--tls-key",
	"--token-file", "--trust", "--webhook-secret-file", "--witness-logs", "--witnesses",

	"audit report --data-dir", "cluster recover --data-dir", "export --data-dir", "policy try --data-dir", "reset --data-dir",
	"trust follow --data-dir", "verify --data-dir", "export --archive",
	"check --cluster", "cluster authority --cluster", "cluster form --cluster", "cluster join --cluster", "cluster rotate-authority --cluster", "cluster rotate-secret --cluster", "serve --cluster",
	"check --hooks", "dev --hooks", "serve --hooks",

	"anchor URL|DIRECTORY", "anchor verify URL|DIRECTORY", "audit verify DIR", "backup deleted LOCATION", "backup unfollow LOCATION", "backup verify BACKUP",
	"chaos corrupt FILE", "evidence verify FILE", "key register FILE", "key vouch KEYFILE", "monitor URL|DIRECTORY",
	"policy amend FILE", "policy check FILE", "policy diff FILE", "policy explain FILE", "policy try FILE", "receipt verify FILE",
	"restore BACKUP", "token register FILE",
}

// placeInput is one way to give a command the name of a place.
type placeInput struct {
	command, name string
	// form is "argument", "flag", "environment" or "config".
	form string
	// position is that of an argument.
	position int
}

// flag returns the name of the input's flag, without the dashes.
func (in placeInput) flag() string { return strings.TrimPrefix(in.name, "--") }

// placeInputs lists every flag, argument and setting that help describes as a file, a directory or a location.
func placeInputs() (all []placeInput) {
	placeName := regexp.MustCompile(`FILE|DIR|BACKUP|LOCATION|PATH`)
	eachCommand(newApp(nil, nil, nil).Root(), func(cmd *cobra.Command, words string) {
		usage, _, _ := strings.Cut(cmd.Use, " --")
		for i, name := range strings.Fields(usage)[1:] {
			if placeName.MatchString(name) {
				all = append(all, placeInput{command: words, name: strings.Trim(name, "[]."), form: "argument", position: i})
			}
		}
		cmd.InheritedFlags() // merges them into Flags
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			kind, _ := pflag.UnquoteUsage(f)
			isPlace := slices.Contains([]string{"file", "directory", "location"}, kind)
			isShared := cmd.Root().PersistentFlags().Lookup(f.Name) == f
			if !isPlace || isShared && words != "serve" {
				return
			}
			forms := []string{"flag", "environment", "config"}
			if cli.IsOperand(f) {
				forms = forms[:1]
			}
			for _, form := range forms {
				all = append(all, placeInput{command: words, name: "--" + f.Name, form: form})
			}
		})
	})
	return all
}

// give parses a command line that has the location, without running the command. It returns the command's verdict.
func (in placeInput) give(t *testing.T, location string, flags ...string) cli.Locations {
	t.Helper()
	args := append(strings.Fields(in.command), flags...)
	switch in.form {
	case "argument":
		args = append(args, slices.Repeat([]string{"x"}, in.position)...)
		args = append(args, location)
	case "flag":
		args = append(args, in.name, location)
	case "environment":
		t.Setenv(cli.EnvName(in.flag()), location)
		defer os.Unsetenv(cli.EnvName(in.flag()))
	case "config":
		if err := os.WriteFile("config.yaml", fmt.Appendf(nil, "%s: %q\n", in.flag(), location), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, "--config", "config.yaml")
	}
	var printed strings.Builder
	app := newApp(nil, &printed, &printed)
	groups := app.Groups
	ran := false
	app.Groups = []cli.Group{{Commands: func(a *cli.App) []*cobra.Command {
		parent := new(cobra.Command)
		for _, g := range groups {
			parent.AddCommand(g.Commands(a)...)
		}
		cmd, _, _ := parent.Find(strings.Fields(in.command))
		cmd.Args = cobra.ArbitraryArgs
		cmd.PreRunE = func(*cobra.Command, []string) error {
			ran = true
			return cli.ErrSilent
		}
		return parent.Commands()
	}}}
	status := app.Run(t.Context(), args)
	verdict := app.Locations
	reportsItself := in.command == "check" || in.command == "serve"
	switch {
	case verdict.Refusal == nil || in.command == "check":
		if !ran {
			t.Errorf("%v: %q did not run: %s", in, location, &printed)
		}
	case ran || status != cli.ExitUsage:
		t.Errorf("%v: %q is refused, but the status is %d: %s", in, location, status, &printed)
	}
	if len(verdict.Warnings) > 0 && !reportsItself && !strings.Contains(printed.String(), "warning: "+verdict.Warnings[0]) {
		t.Errorf("%v: %q printed no warning: %s", in, location, &printed)
	}
	return verdict
}

// expect compares a location's verdict with "refused", "warned" or "accepted".
func (in placeInput) expect(t *testing.T, want, location string, flags ...string) {
	t.Helper()
	verdict := in.give(t, location, flags...)
	got := "accepted"
	if verdict.Refusal != nil {
		got = "refused"
	} else if len(verdict.Warnings) > 0 {
		got = "warned"
	}
	if got != want {
		t.Errorf("%s %s, as %s: %q is %s, want %s", in.command, in.name, in.form, location, got, want)
	}
}

// inEmptyDirectory runs the rest of a test in a new directory, with the given folders in it.
func inEmptyDirectory(t *testing.T, folders ...string) {
	if runtime.GOOS == "windows" {
		t.Skip("names can't contain a colon")
	}
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	for _, folder := range folders {
		if err := os.MkdirAll(folder, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// TestMistakenLocations fails for a new input until it is in written, in internal/cli/locations.go, or in onlyRead.
func TestMistakenLocations(t *testing.T) {
	inEmptyDirectory(t, "old:/backups", "old:backups")
	for _, in := range placeInputs() {
		if in.name == "--config" { // the file must exist
			continue
		}
		if slices.Contains(onlyRead, in.name) || slices.Contains(onlyRead, in.command+" "+in.name) {
			in.expect(t, "accepted", "nas:/backups")
			continue
		}
		for _, location := range []string{"s3:bucket/path", "s3:/bucket/path", "user@nas:/backups", "nas:backups", "user@nas:backups", "~/backups", "/backups # offsite"} {
			in.expect(t, "refused", location)
		}
		for _, location := range []string{"./nas:/backups", "./nas:backups", "C:/x", "backup-13:12.bin"} {
			in.expect(t, "accepted", location)
		}
		in.expect(t, "warned", "old:/backups")
		in.expect(t, "warned", "old:backups")
	}
}

var (
	followInput  = placeInput{command: "backup follow", name: "LOCATION", form: "argument"}
	outInput     = placeInput{command: "backup", name: "--out", form: "flag"}
	archiveInput = placeInput{command: "serve", name: "--archive", form: "environment"}
)

func TestNewFileInMistakenFolder(t *testing.T) {
	inEmptyDirectory(t, "nas:/backups", "nas:backups", "~")
	outInput.expect(t, "warned", "nas:backups/monday.backup")
	outInput.expect(t, "warned", "nas:/backups/monday.backup")
	outInput.expect(t, "warned", "~/monday.backup")
	outInput.expect(t, "refused", "nas:/other/monday.backup")
	followInput.expect(t, "refused", "nas:/other")
}

func TestCommentAfterBucket(t *testing.T) {
	inEmptyDirectory(t)
	const object = "old # offsite/series-1/part"
	store := listenOn(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/denied") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		contents := ""
		if strings.HasPrefix(object, r.FormValue("prefix")) {
			contents = "<Contents><Key>" + object + "</Key></Contents>"
		}
		fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", contents)
	}))
	t.Setenv("AWS_ENDPOINT_URL_S3", store)
	t.Setenv("AWS_REGION", "us-east-1")
	t.Setenv("AWS_ACCESS_KEY_ID", "unused")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "unused")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	followInput.expect(t, "accepted", "s3://acme/new")
	followInput.expect(t, "refused", "s3://acme/new # offsite")
	followInput.expect(t, "refused", "s3://acme/old # off")
	followInput.expect(t, "refused", "s3://acme # offsite")
	followInput.expect(t, "warned", "s3://acme/old # offsite")
	followInput.expect(t, "warned", "s3://denied/new # offsite")
	outInput.expect(t, "warned", "s3://acme/old # offsite/monday.backup")
	outInput.expect(t, "refused", "s3://acme/monday.backup # offsite")
}

// TestNodeKeepsMistakenArchive has a node whose share isn't mounted yet.
func TestNodeKeepsMistakenArchive(t *testing.T) {
	inEmptyDirectory(t)
	archive, err := filepath.Abs("share/archive # offsite")
	if err != nil {
		t.Fatal(err)
	}
	archiveInput.expect(t, "refused", archive, "--data-dir", "data")
	store, err := ledger.Create(filepath.Join("data", "ledger"), ledger.Options{Archive: archive})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := store.Archive(ended, ledger.Archiving{}); err != nil {
		t.Fatal(err)
	}
	archiveInput.expect(t, "warned", archive, "--data-dir", "data")
	archiveInput.expect(t, "refused", archive+" too", "--data-dir", "data")
}

// TestCommentAfterFlags has the words that systemd makes of a comment after FLAGS= in backup.env.
func TestCommentAfterFlags(t *testing.T) {
	inEmptyDirectory(t)
	for _, flags := range []string{"--keep 30d # a month", "#none", "--keep 30d # was --kept 7d", "# --every 1h"} {
		var out strings.Builder
		status := run(t.Context(), strings.Fields("backup follow backups "+flags), nil, &out, &out)
		if status != cli.ExitUsage || !strings.Contains(out.String(), "put each comment on a line of its own") {
			t.Errorf("FLAGS=%s: status %d: %s", flags, status, &out)
		}
	}
}
