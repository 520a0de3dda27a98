package remote

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

var (
	_ storage.Identifier = (*batch)(nil)
	_ storage.Identifier = (*excerpt)(nil)
)

const (
	identityBytes = 32
	// maxIdentities is the maximum number of identities in one message.
	maxIdentities = maxChunkBytes / identityBytes
)

// Identities implements storage.Identifier.
func (b *batch) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	if redaction.ChangesIdentities(ctx) {
		return nil, storage.ErrNotEvaluated
	}
	out := make([][32]byte, 0, len(rows))
	for some := range slices.Chunk(rows, maxIdentities) {
		set := storage.NewBitmap(b.rows)
		for _, row := range some {
			set.Set(int(row))
		}
		at := &remotepb.BatchAt{Session: b.id, Batch: b.at.GetBatch(), Rows: put64(set)}
		r, err := b.rpc.Identities(ctx, &remotepb.IdentitiesRequest{At: at, Likeness: uint32(by), Version: trace.IdentityVersion})
		if status.Code(err) == codes.Unimplemented {
			return nil, storage.ErrNotEvaluated
		}
		if err != nil {
			return nil, rpc.Reason(err)
		}
		if n := len(r.GetIdentities()); n != identityBytes*len(some) {
			return nil, badMessage("%d bytes for the identities of %d rows", n, len(some))
		}
		for id := range slices.Chunk(r.GetIdentities(), identityBytes) {
			out = append(out, [32]byte(id))
		}
	}
	return out, nil
}

// Identities implements storage.Identifier.
func (e *excerpt) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	there, here := make([]uint32, 0, len(rows)), uint32(0)
	for row := range e.picked.Each {
		if len(there) < len(rows) && rows[len(there)] == here {
			there = append(there, uint32(row))
		}
		here++
	}
	return e.whole.Identities(ctx, by, there)
}

// Identities implements remotepb.SourcesServer. A server that does not evaluate queries does not compute
// identities either.
func (s *Server) Identities(ctx context.Context, m *remotepb.IdentitiesRequest) (*remotepb.IdentitiesResponse, error) {
	b, o, err := s.batch(m.GetAt())
	if err != nil {
		return nil, err
	}
	defer o.done()
	from, ok := b.(storage.Identifier)
	if !ok || s.evaluate == nil || m.GetVersion() != trace.IdentityVersion || m.GetLikeness() > uint32(trace.SameSpan) {
		return nil, errNotEvaluated
	}
	set, err := toBitmap(m.GetAt().GetRows(), b.Rows())
	if err == nil && set.Count() > maxIdentities {
		err = badMessage("identities of %d rows, and one answer has %d", set.Count(), maxIdentities)
	}
	if err != nil {
		return nil, bad(err)
	}
	if err := s.longSlots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.longSlots.Release()
	rows := make([]uint32, 0, set.Count())
	for row := range set.Each {
		rows = append(rows, uint32(row))
	}
	ids, err := from.Identities(ctx, trace.Likeness(m.GetLikeness()), rows)
	out := &remotepb.IdentitiesResponse{Identities: make([]byte, 0, identityBytes*len(ids))}
	for i := range ids {
		out.Identities = append(out.Identities, ids[i][:]...)
	}
	return out, err
}
