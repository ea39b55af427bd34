package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/text/plural"
)

// This file tells the user about backups behind delete markers. No command reads them, since someone may have deleted
// them on purpose.

const (
	hiddenRemedy = `to use them, copy the location as it was before the deletion: see "If a backup was deleted" in docs/repair/restore.md`
	hiddenDoubt  = "if the bucket keeps versions, it may still have deleted objects; to look for them, this command needs s3:ListBucketVersions"
)

// noBackupError means that a location has no backup of the expected form.
type noBackupError struct{ error }

func (e noBackupError) Unwrap() error { return e.error }

// mayBeHidden reports whether deleted objects could explain an error.
func mayBeHidden(err error) bool {
	return cli.Is[noBackupError](err) ||
		cli.CodeOf(err) == string(cli.CodeSeries) ||
		errors.Is(err, backup.ErrSeries) ||
		errors.Is(err, fs.ErrPermission) // a policy may allow only what is below the location
}

// reportHidden adds the hidden objects at some locations to the error of reading them. After a success, it warns of those
// objects, since they may have entries that the visible backup lacks. It never changes an error's code or exit status.
func reportHidden(ctx context.Context, pr *cli.Printer, locations []string, failure error) error {
	if failure != nil && !mayBeHidden(failure) {
		return failure
	}
	var found []string
	denied := false
	for _, location := range locations {
		if !bucket.IsS3(location) {
			continue
		}
		b, hidden, err := findHidden(ctx, location)
		denied = denied || errors.Is(err, fs.ErrPermission)
		if len(hidden) > 0 {
			found = append(found, describeHidden(b, hidden))
		}
	}
	text := strings.Join(found, "; ")
	switch {
	case len(found) > 0 && failure == nil:
		pr.Note("warning: %s; they may have entries that this backup lacks; %s", text, hiddenRemedy)
	case len(found) > 0:
		return extendFailure(failure, "; "+text, hiddenRemedy)
	case denied && failure != nil && !errors.Is(failure, fs.ErrPermission):
		return extendFailure(failure, "", hiddenDoubt)
	}
	return failure
}

// extendFailure adds some text to an error's message, and a line before its hint.
func extendFailure(err error, text, hint string) error {
	extended := cli.Failure{Hint: cli.HintOf(err)}
	if own, ok := errors.AsType[*cli.Failure](err); ok {
		extended = *own
	}
	extended.Err = fmt.Errorf("%w%s", err, text)
	extended.Hint = strings.TrimSpace(hint + "\n" + extended.Hint)
	return &extended
}

// findHidden returns the hidden objects of the backups that a location names, and the folder to which their names are relative.
func findHidden(ctx context.Context, arg string) (*bucket.S3, []bucket.Hidden, error) {
	location, id := splitSeries(arg)
	if id != "" {
		return findHiddenSeries(ctx, location, id)
	}
	b, err := bucket.OpenS3(location)
	if err != nil {
		return nil, nil, err
	}
	hidden, folderErr := b.Hidden(ctx, "")
	hidden = slices.DeleteFunc(hidden, func(h bucket.Hidden) bool { return !isBackupObject(h.Name) })
	if len(hidden) > 0 || namesFolder(location) {
		return b, hidden, folderErr
	}
	b, name, err := bucket.OpenObject(location)
	if err != nil {
		return nil, nil, err
	}
	if _, err := b.Stat(ctx, name); !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, folderErr
	}
	hidden, err = b.Hidden(ctx, name)
	hidden = slices.DeleteFunc(hidden, func(h bucket.Hidden) bool { return h.Name != name })
	return b, hidden, err
}

// findHiddenSeries is findHidden for one series of a following backup. Its header is beside its folder.
func findHiddenSeries(ctx context.Context, location, id string) (*bucket.S3, []bucket.Hidden, error) {
	b, err := bucket.OpenS3(location)
	if err != nil {
		return nil, nil, err
	}
	parts, err := b.Hidden(ctx, id+"/")
	if err != nil {
		return nil, nil, err
	}
	header, err := b.Hidden(ctx, "series-"+id)
	return b, append(parts, header...), err
}

// isBackupObject reports whether a name in a location belongs to a series of either form.
func isBackupObject(name string) bool {
	folder, _, nested := strings.Cut(name, "/")
	if nested {
		return backupstore.IsID(folder)
	}
	return strings.HasSuffix(name, partSuffix)
}

// describeHidden gives the times exactly, so that a copy as of the first one has all of the objects.
func describeHidden(b *bucket.S3, hidden []bucket.Hidden) string {
	bySince := func(x, y bucket.Hidden) int { return x.Since.Compare(y.Since) }
	first := slices.MinFunc(hidden, bySince).Since.UTC()
	last := slices.MaxFunc(hidden, bySince).Since.UTC()
	when := "at " + first.Format(time.RFC3339Nano)
	if last.After(first) {
		when = fmt.Sprintf("between %s and %s", first.Format(time.RFC3339Nano), last.Format(time.RFC3339Nano))
	}
	example, _, _ := strings.Cut(b.Locate(hidden[0].Name), "?")
	return fmt.Sprintf("the bucket still has versions of %s, hidden by delete markers %s, such as version %q of %s",
		plural.Long(len(hidden), "deleted object"), when, hidden[0].Version, example)
}
