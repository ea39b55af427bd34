package govern

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/onboarding/credential"
	"github.com/exonode/exonode/gates"
)

func keyCommand(a *cli.App) *cobra.Command {
	return cli.Parent("key", "Manage signing keys",
		newKeyCommand(a), registerKeyCommand(a), vouchCommand(a), keysCommand(a), revokeKeyCommand(a))
}

func newKeyCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "new FILE",
		Short:   "Create a private key (Ed25519) in a file that only you can read",
		Example: "  exonode key new alice.key",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			_, key, err := ed25519.GenerateKey(nil)
			if err != nil {
				return err
			}
			if err := a.WriteKey(args[0], key); err != nil {
				return err
			}
			public := credential.PublicKey(key)
			made := map[string]string{"file": args[0], "id": gates.KeyID(public), "public_key": credential.Hex(public)}
			return a.Say(made, "wrote %s\n  id      %s\n  public  %s\n", args[0], made["id"], made["public_key"])
		},
	}
}

func registerKeyCommand(a *cli.App) *cobra.Command {
	var principal, voucher string
	cmd := &cobra.Command{
		Use:   "register FILE",
		Short: "Register a principal's signing key",
		Long: `Register your signing key. FILE is the private key, but the command sends only its public
half. A judge can register a key for someone else with --principal.

If you have had a key before, a voucher must confirm the new one. Pass the file of your
older key to --voucher. If you have lost it, ask a judge to run "exonode key vouch". In
some cases, even a first key needs a judge's voucher: see docs/run/tokens.md.`,
		Example: `  exonode key register alice.key
  exonode key register new.key --voucher alice.key`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := cli.ReadKey(args[0])
			if err != nil {
				return err
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				me, err := c.WhoAmI(ctx)
				if err != nil {
					return err
				}
				principal = cmp.Or(principal, me.Name)
				public := credential.PublicKey(key)
				k := client.NewKey{Principal: principal, Public: public[:]}
				k.ID, k.Proof = credential.Vouch(key, me.ChainID, principal, public)
				if k.VoucherID, k.VoucherProof, err = readVoucher(voucher, me.ChainID, principal, public); err != nil {
					return err
				}
				seq, err := c.RegisterKey(ctx, k)
				if err != nil {
					return err
				}
				return a.Say(map[string]any{"id": k.ID, "principal": principal, "sequence": seq}, "key %s is %s's, by entry %d\n", k.ID, principal, seq)
			})
		},
	}
	cmd.Flags().StringVar(&principal, "principal", "", "`name` of the principal (default: yours)")
	cmd.Flags().StringVar(&voucher, "voucher", "", "the file of your older key, or the `text` from a judge's \"exonode key vouch\"")
	return cmd
}

// readVoucher returns the signature of another key. It makes one with the key's file, or takes
// a judge's, as ID:SIGNATURE.
func readVoucher(voucher, chain, principal string, public [32]byte) (id string, proof []byte, err error) {
	if voucher == "" {
		return "", nil, nil
	}
	if id, text, ok := strings.Cut(voucher, ":"); ok {
		if proof, err := hex.DecodeString(text); err == nil && len(proof) == ed25519.SignatureSize {
			return id, proof, nil
		}
	}
	key, err := cli.ReadKey(voucher)
	if err != nil {
		return "", nil, err
	}
	id, proof = credential.Vouch(key, chain, principal, public)
	return id, proof, nil
}

func vouchCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "vouch PRINCIPAL PUBLIC KEYFILE",
		Short: "Confirm a principal's public key (requires the judge role)",
		Long: `Confirm, as a judge, that a public key belongs to a principal. PUBLIC is that key in
hexadecimal, and KEYFILE is your own private key. The command prints a voucher, which the
principal passes to "exonode key register".

First make sure that the key really is theirs, for example by calling them. Don't rely on
the cluster for that.`,
		Example: "  exonode key vouch alice 3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29 judge.key",
		Args:    cobra.ExactArgs(3),
		RunE: func(cmd *cobra.Command, args []string) error {
			b, err := hex.DecodeString(args[1])
			if err != nil || len(b) != ed25519.PublicKeySize {
				return cli.Usagef("%q is not a public key: want 64 hexadecimal digits", args[1])
			}
			key, err := cli.ReadKey(args[2])
			if err != nil {
				return err
			}
			return a.WithClient(cmd, func(ctx context.Context, c *client.Client) error {
				me, err := c.WhoAmI(ctx)
				if err != nil {
					return err
				}
				id, proof := credential.Vouch(key, me.ChainID, args[0], [32]byte(b))
				word := id + ":" + hex.EncodeToString(proof)
				return a.Say(map[string]string{"voucher": word}, "%s\n", word)
			})
		},
	}
	return cmd
}

func keysCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [PRINCIPAL]",
		Short:   "List signing keys, including revoked ones",
		Example: "  exonode key list alice",
		Args:    cobra.MaximumNArgs(1),
	}
	pick := func(p client.Principal) client.Principal { return client.Principal{Name: p.Name, Keys: p.Keys} }
	return listPrincipals(a, cmd, []string{"PRINCIPAL", "ID", "STATE", "ENTRY"}, pick, func(p client.Principal) (rows [][]string) {
		for _, k := range p.Keys {
			state := "good"
			if k.Revoked {
				state = "revoked"
			}
			rows = append(rows, []string{p.Name, k.ID, state, fmt.Sprint(k.Sequence)})
		}
		return rows
	})
}

func revokeKeyCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:     "revoke ID --reason TEXT",
		Short:   "Revoke one of your signing keys (a judge can revoke anyone's)",
		Example: "  exonode key revoke 5f0c2a9b1e773d42 --reason 'the laptop was stolen'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changePeople(a, cmd, "revoked key "+args[0], func(ctx context.Context, c *client.Client) (uint64, error) {
				owner, err := ownerOf(ctx, c, args[0])
				if err != nil {
					return 0, err
				}
				return c.RevokeKey(ctx, owner, args[0], reason)
			})
		},
	}
	cli.RequireReason(cmd, &reason)
	return cmd
}

// ownerOf returns the principal of a key. Callers can always see their own keys.
func ownerOf(ctx context.Context, c *client.Client, id string) (string, error) {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return "", err
	}
	all := []client.Principal{me.Principal}
	if others, err := c.Principals(ctx, nil); err == nil {
		all = append(all, others...)
	}
	for _, p := range all {
		for _, k := range p.Keys {
			if k.ID == id {
				return p.Name, nil
			}
		}
	}
	return "", &api.Error{Code: api.NotFound, Message: fmt.Sprintf("no key has the id %q", id), Hint: "run `exonode key list` to list all keys"}
}
