// Package credentials gives a client the token, certificate and authorities in files, and follows their
// replacements, as the commands do:
//
//	cfg := client.Config{Addresses: addresses}
//	err := credentials.Follow(ctx, &cfg, credentials.Files{Token: "/run/secrets/exonode.token", CA: "ca.pem"})
//	...
//	c, err := client.New(cfg)
//
// A replacement takes over once the cluster has accepted it. An empty, half-written, expired or refused one
// doesn't displace one that works. Appends and watches continue across the change, without a gap or a repetition.
package credentials

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/credentials/renew"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
)

// Files names the files of a client. Each may be "".
type Files struct {
	// Token has the token, and nothing else.
	Token string
	// Cert and Key have the client's certificate and its key, in PEM form. They enable TLS.
	Cert, Key string
	// CA has the certificates to trust instead of the system's, in PEM form. It enables TLS.
	CA string
	// TokenNow makes Follow fail if the token's file is missing or empty. It suits a program that has no outbox.
	TokenNow bool
}

// Follow reads the files, and sets cfg.Credentials. Set cfg's other fields first: Follow tries replacements at
// its Addresses, and reports each one to its Logger. cfg must have no Token and no TLS.
//
// Until ctx ends, a goroutine reads the files every second. A client also reads them when it is refused.
//
// The token's file may still be missing or empty, if its directory exists. Follow then writes a warning to the Logger, or
// to slog.Default if that is nil. The client sends nothing until the token appears: calls fail at once, and a Durable or
// sqlbox keeps its events.
func Follow(ctx context.Context, cfg *client.Config, files Files) error {
	switch {
	case cfg.Token != nil || cfg.TLS != nil:
		return errors.New("credentials: the files take the place of Config.Token and Config.TLS: leave those nil")
	case (files.Cert == "") != (files.Key == ""):
		return errors.New("credentials: Cert and Key go together: set both")
	}
	set := new(reread.Set)
	token := reread.Fixed("")
	secure := certfile.NewClient()
	var err error
	late := files.Token != "" && !files.TokenNow && renew.Unwritten(files.Token)
	if late {
		token, err = reread.Load(set, renew.Late(tokenSource(files.Token)))
	} else if files.Token != "" {
		token, err = reread.Load(set, tokenSource(files.Token))
	}
	if err == nil && files.Cert != "" {
		err = secure.LoadPair(set, files.Cert, files.Key)
	}
	if err == nil && files.CA != "" {
		err = secure.LoadAuthorities(set, files.CA)
	}
	if err != nil {
		return fmt.Errorf("credentials: %w", err)
	}
	if cfg.Logger != nil {
		set.OnChange(reread.LogTo(cfg.Logger))
	}
	keeper := renew.New(set, token, secure, renew.AtCluster(*cfg))
	if late {
		keeper.Await(files.Token, cmp.Or(cfg.Logger, slog.Default()))
	}
	cfg.Credentials = keeper
	go set.Run(ctx)
	return nil
}

func tokenSource(path string) reread.Source[string] {
	return renew.Token(path, func(text string) (string, error) {
		if words := strings.Fields(text); len(words) == 1 && strings.HasPrefix(words[0], "exo_") {
			return words[0], nil
		}
		return "", fmt.Errorf("%s must contain a token, which begins with exo_, and nothing else", path)
	})
}
