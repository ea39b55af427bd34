package checkpoints

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tlogwitness"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/nodeapi"
)

// AnswerWitness answers a request to cosign, according to c2sp.org/tlog-witness.
func AnswerWitness(w *signing.Witness, body []byte) nodeapi.WitnessAnswer {
	r, err := tlogwitness.Parse(body)
	if err != nil && hasFalseEmptyTree(body) {
		return refusal(http.StatusUnprocessableEntity, err)
	}
	if err != nil {
		return refusal(http.StatusBadRequest, err)
	}
	signatures, err := w.Add(r)
	var size *signing.SizeError
	switch {
	case err == nil:
		return nodeapi.WitnessAnswer{Status: http.StatusOK, ContentType: "text/plain; charset=utf-8", Body: lines(signatures)}
	case errors.As(err, &size):
		return nodeapi.WitnessAnswer{Status: http.StatusConflict, ContentType: tlogwitness.SizeType, Body: fmt.Appendln(nil, size.Size)}
	case errors.Is(err, signing.ErrUnknownLog):
		return refusal(http.StatusNotFound, err)
	case errors.Is(err, signing.ErrNotTheLog):
		return refusal(http.StatusForbidden, err)
	case errors.Is(err, signing.ErrRequest):
		return refusal(http.StatusBadRequest, err)
	case errors.Is(err, chain.ErrProof), errors.Is(err, signing.ErrContradicts):
		return refusal(http.StatusUnprocessableEntity, err)
	}
	return refusal(http.StatusInternalServerError, err)
}

// hasFalseEmptyTree reports whether a request's checkpoint has size 0, but not the root of the empty tree. Our parser
// refuses such a checkpoint as malformed, but the specification counts it among the inconsistent ones.
func hasFalseEmptyTree(request []byte) bool {
	_, note, _ := bytes.Cut(request, []byte("\n\n"))
	lines := bytes.SplitN(note, []byte("\n"), 4)
	if len(lines) < 4 || string(lines[1]) != "0" {
		return false
	}
	root, err := base64.StdEncoding.Strict().DecodeString(string(lines[2]))
	return err == nil && len(root) == len(chain.Hash{}) && chain.Hash(root) != chain.EmptyRoot()
}

func refusal(status int, err error) nodeapi.WitnessAnswer {
	return nodeapi.WitnessAnswer{Status: status, ContentType: "text/plain; charset=utf-8", Body: fmt.Appendln(nil, err)}
}
