package remote

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/remote/remotepb"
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
	if m, ok := b.(marked); ok { // to a querier it is live columns that do not grow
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
	return &remotepb.TreeResponse{Parents: put32(t.Parent), Subtrees: put32(t.Subtree)}, nil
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

// toBitmap reads a set of some of n things.
func toBitmap(b []byte, n int) (storage.Bitmap, error) {
	words, err := get64[uint64](b)
	if err != nil {
		return nil, err
	}
	if len(words) != (n+63)/64 || n%64 != 0 && words[len(words)-1]>>(n%64) != 0 {
		return nil, badMessage("%d bytes are no set of %d", len(b), n)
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
	ctx = storage.WithFields(ctx, fields)
	from := int(m.GetFrom())
	if from > b.Rows() {
		return nil, bad(badMessage("row %d of %d", from, b.Rows()))
	}
	if err := s.slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.slots.Release()
	out := &remotepb.ColumnsResponse{}
	for size, i := 0, 0; i < len(fields) && size < maxPiece; i++ {
		c, err := b.Column(ctx, fields[i])
		if err != nil {
			return nil, err
		}
		own := fromColumn(fields[i], c, from, b.Rows())
		out.Columns = append(out.Columns, own)
		if size += sizeOf(own); from+int(own.Rows) < b.Rows() {
			break
		}
		from = 0 // of the columns behind the one that was begun before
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
	if err := s.slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.slots.Release()
	answer, err := s.evaluate(ctx, b, m.GetAsk())
	if errors.Is(err, storage.ErrNotEvaluated) || len(answer) > maxAnswer {
		return nil, errNotEvaluated
	}
	return &remotepb.EvaluateResponse{Answer: answer}, err
}

// maxAnswer is how long the answer to a question may be, which is one message. Who gets none
// reads the columns, in as many as it takes.
const maxAnswer = 32 << 20

var errNotEvaluated = status.Error(codes.Unimplemented, storage.ErrNotEvaluated.Error())
