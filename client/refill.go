package client

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// refillBatch is the size at which RefillArchive ends a message.
const refillBatch = 256 << 10

// RefillArchive asks a node to replace the archive's missing and damaged objects. It needs the role operator. The node
// checks each entry against its chain, and leaves out the payloads that are redacted or have expired.
//
// Without r.Entries, each node works for about ten seconds, with the entries on its own disk. Call it again while the
// result has both entries and faults. It is never retried, and only ctx limits its time. It uses the node that has
// answered the client's last call.
func (c *Client) RefillArchive(ctx context.Context, r api.Refill) (api.Refilled, error) {
	ctx, cancel := c.attach(ctx)
	defer cancel()
	endpoints, at := c.route()
	stream, err := endpoints[at%len(endpoints)].rpc().RefillArchive(ctx)
	if err != nil {
		return api.Refilled{}, fromConnect(err)
	}
	if err := sendRefill(r, stream.Send); err != nil {
		return api.Refilled{}, err
	}
	res, err := stream.CloseAndReceive()
	return api.RefilledFromProto(res), fromConnect(err)
}

// sendRefill sends a refill in messages of about refillBatch bytes. Only the first message has the options.
func sendRefill(r api.Refill, send func(*exonodev1.RefillArchiveRequest) error) error {
	m := &exonodev1.RefillArchiveRequest{RestoreErased: r.RestoreErased, First: r.First, Last: r.Last}
	if r.Entries == nil {
		return sendFailure(send(m))
	}
	size := 0
	for record, err := range r.Entries {
		if err != nil {
			return err
		}
		n := len(record.Header) + len(record.Envelope) + len(record.Beside)
		if size > 0 && size+n > refillBatch {
			if err := send(m); err != nil {
				return sendFailure(err)
			}
			m = new(exonodev1.RefillArchiveRequest)
			size = 0
		}
		m.Entries = append(m.Entries, &exonodev1.Entry{
			Sequence: record.Sequence,
			Header:   slices.Clone(record.Header),
			Envelope: slices.Clone(record.Envelope),
			Beside:   slices.Clone(record.Beside),
		})
		size += n
	}
	return sendFailure(send(m))
}

// sendFailure converts the result of a stream's Send. io.EOF is no failure: the node has answered already.
func sendFailure(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return nil
	}
	return fromConnect(err)
}
