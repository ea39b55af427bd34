package store

import (
	"log/slog"
	"os"

	_ "github.com/exonode/exonode/bridge/slogbridge"
)

func Logged(log *slog.Logger, path string) error {
	if err := os.Remove(path); err != nil { // recorded file.remove
		return err
	}
	log.Info("removed", "path", path, "event_kind", "file.remove")
	return nil
}

func LoggedAttr(log *slog.Logger, path string) error {
	if err := os.Remove(path); err != nil { // recorded file.remove
		return err
	}
	slog.Info("removed", slog.String("event_kind", "file.remove"))
	return nil
}

func OnlyMessage(log *slog.Logger, path string) error {
	if err := os.Remove(path); err != nil { // gap
		return err
	}
	log.Info("removed", "path", path)
	return nil
}
