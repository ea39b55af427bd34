//go:debug x509usefallbackroots=1

package checkpoints

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

func init() { x509.SetFallbackRoots(outboundtest.Roots()) }

func TestWitnessIsAskedOnNewConnectionAfterSilence(t *testing.T) {
	conflict := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", tlogwitness.SizeType)
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, "7\n")
	}
	outboundtest.Check(t, conflict, func(_ *testing.T, url string) func(context.Context) error {
		policy := &checkpoint.Policy{Witnesses: []checkpoint.PolicyWitness{{URL: url}}}
		witness := new(Service).newPanel(policy).outside[0]
		return func(ctx context.Context) error {
			_, err := witness.request(ctx, new(checkpoint.Note))
			if _, answered := errors.AsType[*signing.SizeError](err); answered {
				return nil
			}
			return err
		}
	})
}
