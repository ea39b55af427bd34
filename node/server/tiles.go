package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/tlogtiles"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/httpgzip"
)

// getCheckpoint answers GET /checkpoint (c2sp.org/tlog-tiles).
func (s *service) getCheckpoint(w http.ResponseWriter, r *http.Request) error {
	note, err := s.node.Checkpoint(r.Context())
	if err != nil {
		return err
	}
	if note == nil {
		return &api.Error{Code: api.NotFound, Message: "no checkpoint has been published yet"}
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-cache") // caches must revalidate it by ETag
	serveBytes(w, r, note)
	return nil
}

// getTile answers GET /tile/…: tiles of hashes and bundles of headers (c2sp.org/tlog-tiles). It serves every partial
// tile of the committed tree, not only those of published checkpoints. This is safe, because a partial tile is a
// prefix of every later one, and readers verify a checkpoint first. The node therefore doesn't have to keep the
// published sizes.
func (s *service) getTile(w http.ResponseWriter, r *http.Request) error {
	tile, err := tlogtiles.Parse(strings.TrimPrefix(r.URL.Path, "/"))
	if err != nil {
		return &api.Error{Code: api.NotFound, Message: err.Error()}
	}
	size, err := s.node.TreeSize(r.Context())
	if err != nil {
		return err
	}
	if end, ok := tile.End(); !ok || end > size {
		return &api.Error{Code: api.NotFound, Message: fmt.Sprintf("%s is beyond the tree, which has %d entries on this node", tile.Path(), size)}
	}
	var body []byte
	if tile.Entries {
		body, err = s.bundle(r, tile)
		w.Header().Set("Vary", "Accept-Encoding")
	} else if body, err = s.node.ReadTile(r.Context(), tile.Level, tile.Index, tile.Width); err == nil {
		body = body[:tile.Width*len(chain.Hash{})] // ReadTile can return more
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	lasts, err := s.lasting(r.Context(), tile)
	if err != nil {
		return err
	}
	w.Header().Set("Cache-Control", cacheable(r.Context())+", "+lasts)
	if tile.Entries && httpgzip.Accepted(r) {
		body = httpgzip.Compress(body)
		w.Header().Set("Content-Encoding", "gzip")
	}
	serveBytes(w, r, body)
	return nil
}

// lasting returns how long caches may keep a tile without revalidating it. Only tiles that a final checkpoint covers
// are immutable: after a permanent quorum loss, a recovery can replace later entries under the same paths.
func (s *service) lasting(ctx context.Context, tile tlogtiles.Tile) (string, error) {
	published, err := s.node.Checkpoint(ctx)
	if err != nil {
		return "", err
	}
	if note, err := checkpoint.ParseNote(published); err == nil {
		if end, _ := tile.End(); end <= note.Checkpoint.Size {
			return "max-age=31536000, immutable", nil
		}
	}
	return "no-cache", nil
}

// cacheable returns whether caches may serve a response to other callers.
func cacheable(ctx context.Context) string {
	if _, authenticated := ctx.Value(callerKey{}).(nodeapi.Caller); authenticated {
		return "private"
	}
	return "public"
}

func (s *service) bundle(r *http.Request, tile tlogtiles.Tile) ([]byte, error) {
	var body []byte
	from := tile.Index * chain.TileWidth
	for header, err := range s.node.Headers(r.Context(), from, from+uint64(tile.Width)) {
		if err != nil {
			return nil, err
		}
		body = tlogtiles.AppendEntry(body, header)
	}
	return body, nil
}

// serveBytes writes a body with its ETag. It supports conditional requests and HEAD.
func serveBytes(w http.ResponseWriter, r *http.Request, body []byte) {
	sum := sha256.Sum256(body)
	w.Header().Set("ETag", `"`+hex.EncodeToString(sum[:16])+`"`)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
}
