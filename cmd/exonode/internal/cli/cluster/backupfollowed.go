package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/bucket"
)

// This file reads the series that `backup follow` has written.

// followedFlags say how to read such a series.
type followedFlags struct {
	identities []string
	until      string
}

func (f *followedFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.identities, "identity", nil, "`file` with the private key of an encrypted series, from age-keygen; repeatable")
	cmd.Flags().StringVar(&f.until, "until", "", "use only the parts that \"backup follow\" had written by this `time`")
}

// maxIdentityFile is the most bytes that a file of private keys may have.
const maxIdentityFile = 1 << 20

func (f *followedFlags) readIdentities(a *cli.App) (all []age.Identity, _ error) {
	for _, file := range f.identities {
		if strings.Contains(file, "AGE-SECRET-KEY-") {
			return nil, cli.Usagef("--identity takes the name of a file, and not the key itself")
		}
		text, err := a.ReadLimited(file, maxIdentityFile)
		if err != nil {
			return nil, cli.Misuse(cli.CodeFile, "", fmt.Errorf("read --identity: %w", err))
		}
		var trimmed bytes.Buffer
		for line := range bytes.Lines(text) {
			fmt.Fprintf(&trimmed, "%s\n", bytes.TrimSpace(line))
		}
		identities, err := age.ParseIdentities(&trimmed)
		if err != nil { // it may quote a key
			return nil, cli.Usagef("--identity: %s is not a file of private keys from age-keygen; if it has a passphrase, open it with `age -d` first", file)
		}
		all = append(all, identities...)
	}
	return all, nil
}

// splitSeries returns a location, and the ID of one of its series if the argument names that series' folder.
func splitSeries(arg string) (location, id string) {
	location, id = filepath.Split(locationName(arg))
	if bucket.IsS3(arg) {
		folder, options, _ := strings.Cut(locationName(arg), "?")
		location, id = path.Split(folder)
		location = strings.TrimSuffix(location+"?"+options, "?")
	}
	if !backupstore.IsID(id) {
		return arg, ""
	}
	return location, id
}

// findFollowed adds a series of a following backup, if the argument names one, or its location.
func (in *backupInput) findFollowed(ctx context.Context, pr *cli.Printer, arg string, identities []age.Identity) (found bool, _ error) {
	if info, err := os.Stat(arg); !bucket.IsS3(arg) && (err != nil || !info.IsDir()) {
		return false, nil
	}
	location, id := splitSeries(arg)
	store, err := bucket.OpenStore(location)
	if err != nil {
		return false, cli.Usagef("%v", err)
	}
	if id == "" && !backupstore.Exist(ctx, store) {
		return false, nil
	}
	all, err := backupstore.List(ctx, store)
	if err != nil {
		return false, bucketError(err)
	}
	all = slices.DeleteFunc(all, func(s backupstore.Series) bool { return id != "" && s.ID != id })
	if len(all) == 0 {
		return false, nil
	}
	until, err := cli.ParseTime(in.until, time.Now())
	if err != nil {
		return false, cli.Usagef("--until: %w", err)
	}
	choose := backupstore.Choose
	if in.onlyVerifies {
		choose = backupstore.ChooseToVerify
	}
	s, warnings, err := choose(ctx, store, all, until)
	if err != nil {
		in.series = &foundSeries{store: store, location: location, id: backupstore.NewestDamaged(all)}
		hint := "to name a series, add /ID to the location; these exist:"
		for _, s := range all {
			hint += "\n" + s.String()
		}
		return false, cli.Failf(cli.CodeSeries, hint, "%w", err)
	}
	in.series = &foundSeries{store: store, location: location, id: s.ID, lastPart: s.LastWritten()}
	pr.Note("reading series %v", s)
	for _, warning := range warnings {
		pr.Note("warning: %s", warning)
	}
	in.files = append(in.files, s.File(ctx, store, identities))
	return true, nil
}
