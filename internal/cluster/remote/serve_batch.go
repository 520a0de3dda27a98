package remote

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
)

// Traces implements remotepb.SourcesServer.
func (s *Server) Traces(ctx context.Context, at *remotepb.BatchAt) (*remotepb.TracesResponse, error) {
	b, o, err := s.batch(at)
	if err != nil {
		return nil, err
	}
	defer o.done()
	t, err := b.Traces(ctx)
	if err != nil {
		return nil, err
	}
	out := &remotepb.TracesResponse{Ids: putTraces(t.IDs), First: put32(t.First), Starts: put64(t.Start), Ends: put64(t.End), Ordinal: t.Ordinal, Ordinals: put32(t.Ordinals), Source: t.Source}
	if m, ok := b.(marked); ok { // to a querier, a block's batch looks like live columns that do not grow
		out.Source = m.Mark()
	}
	return out, nil
}

// Tree implements remotepb.SourcesServer.
func (s *Server) Tree(ctx context.Context, at *remotepb.BatchAt) (*remotepb.TreeResponse, error) {
	b, o, err := s.batch(at)
	if err != nil {
		return nil, err
	}
	defer o.done()
	t, err := b.Tree(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := rowsAt(at, b)
	if err != nil {
		return nil, bad(err)
	}
	return &remotepb.TreeResponse{Parents: put32(picked(t.Parent, rows)), Subtrees: put32(picked(t.Subtree, rows))}, nil
}

// rowsAt returns the rows of a batch that a request selects. Nil means all rows.
func rowsAt(at *remotepb.BatchAt, b storage.Batch) ([]int32, error) {
	if len(at.GetRows()) == 0 {
		return nil, nil
	}
	set, err := toBitmap(at.GetRows(), b.Rows())
	rows := make([]int32, 0, set.Count())
	for row := range set.Each {
		rows = append(rows, int32(row))
	}
	return rows, err
}

// picked returns the elements of byRow for the given rows, or all of byRow if rows is nil.
func picked[T any](byRow []T, rows []int32) []T {
	if rows == nil {
		return byRow
	}
	out := make([]T, len(rows))
	for i, row := range rows {
		out[i] = byRow[row]
	}
	return out
}

// Keys implements remotepb.SourcesServer.
func (s *Server) Keys(ctx context.Context, m *remotepb.KeysRequest) (*remotepb.KeysResponse, error) {
	b, o, err := s.batch(m.GetAt())
	if err != nil {
		return nil, err
	}
	defer o.done()
	f, err := toFields([]*remotepb.Field{{Of: m.GetOf()}})
	if err != nil {
		return nil, bad(err)
	}
	var keys []string
	if len(m.GetRows()) == 0 {
		keys, err = b.Keys(ctx, f[0].Of)
	} else {
		var rows storage.Bitmap
		if rows, err = toBitmap(m.GetRows(), b.Rows()); err != nil {
			return nil, bad(err)
		}
		keys, err = b.KeysOf(ctx, f[0].Of, rows)
	}
	out := &remotepb.KeysResponse{Keys: make([][]byte, len(keys))}
	for i, key := range keys {
		out.Keys[i] = []byte(key)
	}
	return out, err
}

// toBitmap decodes a bitmap of n bits.
func toBitmap(b []byte, n int) (storage.Bitmap, error) {
	words, err := get64[uint64](b)
	if err != nil {
		return nil, err
	}
	if !storage.Bitmap(words).IsSetOf(n) {
		return nil, badMessage("%d bytes are not a bitmap of %d bits", len(b), n)
	}
	return words, nil
}

// Columns implements remotepb.SourcesServer.
func (s *Server) Columns(ctx context.Context, m *remotepb.ColumnsRequest) (*remotepb.ColumnsResponse, error) {
	b, o, err := s.batch(m.GetAt())
	if err != nil {
		return nil, err
	}
	defer o.done()
	fields, err := toFields(m.GetFields())
	if err != nil {
		return nil, bad(err)
	}
	only, err := rowsAt(m.GetAt(), b)
	if err != nil {
		return nil, bad(err)
	}
	ctx = storage.WithFields(ctx, fields)
	from, rows := int(m.GetFrom()), b.Rows()
	if only != nil {
		rows = len(only)
	}
	if from > rows {
		return nil, bad(badMessage("row %d of %d", from, rows))
	}
	if err := s.slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.slots.Release()
	rpc.CountRows(ctx, rows-from)
	out := &remotepb.ColumnsResponse{}
	for size, i := 0, 0; i < len(fields) && size < maxChunkBytes; i++ {
		c, err := b.Column(ctx, fields[i])
		if err != nil {
			return nil, err
		}
		own := fromColumn(fields[i], c, only, from, rows, m.GetMapValues())
		if coded := own.GetCoded(); coded != nil && coded.Distinct == 0 && from == 0 && m.GetOmitNulls() {
			coded.Numbers = nil // most of the attributes that edges and facts look for are absent
		}
		out.Columns = append(out.Columns, own)
		if size += sizeOf(own); from+int(own.Rows) < rows {
			break
		}
		from = 0 // only the first column is resumed; the others start at row 0
	}
	return out, nil
}

func sizeOf(c *remotepb.Column) int {
	return len(c.GetInts()) + len(c.GetIds()) + len(c.GetCoded().GetNumbers()) + len(c.GetCoded().GetValues())
}

// Evaluate implements remotepb.SourcesServer.
func (s *Server) Evaluate(ctx context.Context, m *remotepb.EvaluateRequest) (*remotepb.EvaluateResponse, error) {
	if s.evaluate == nil {
		return nil, errNotEvaluated
	}
	b, o, err := s.batch(m.GetAt())
	if err != nil {
		return nil, err
	}
	defer o.done()
	batches, slots := []storage.Batch{b}, s.slots
	for _, n := range m.GetWith() {
		if b, err = o.batch(n); err != nil {
			return nil, err
		}
		batches, slots = append(batches, b), s.longSlots
	}
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	for _, b := range batches {
		rpc.CountRows(ctx, b.Rows())
	}
	ctx, leave := s.budget.Account(ctx)
	defer leave()
	answer, err := s.evaluate(ctx, batches, m.GetAsk())
	if errors.Is(err, storage.ErrNotEvaluated) || errors.As(err, new(*memory.FullError)) || len(answer) > maxAnswer {
		return nil, errNotEvaluated
	}
	return &remotepb.EvaluateResponse{Answer: answer}, err
}

// maxAnswer is the maximum size of an Evaluate answer, which must fit in one message. For a larger answer
// the client fetches the columns instead, in as many messages as needed.
const maxAnswer = 32 << 20

var errNotEvaluated = status.Error(codes.Unimplemented, storage.ErrNotEvaluated.Error())
