package remote

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Fragment implements remotepb.SourcesServer.
func (s *Server) Fragment(m *remotepb.FragmentRequest, stream grpc.ServerStreamingServer[remotepb.FragmentResponse]) error {
	src, o, err := s.source(m.GetAt())
	if err != nil {
		return err
	}
	defer o.done()
	ids, err := getTraces(m.GetTrace())
	if err != nil {
		return bad(err)
	}
	for i, id := range ids {
		err := s.sendFragment(stream, src, id, uint32(i))
		if errors.As(err, new(*memory.FullError)) {
			stream.SetTrailer(metadata.Pairs(overBudgetKey, "true"))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// overBudgetKey is the trailer of a call that failed because the memory budget was exhausted.
const overBudgetKey = "clew-over-budget"

// sendFragment sends a source's spans of one trace, once the memory budget allows it.
func (s *Server) sendFragment(stream grpc.ServerStreamingServer[remotepb.FragmentResponse], src storage.Source, id trace.ID, nth uint32) error {
	ctx, leave := s.budget.Request(stream.Context())
	defer leave()
	var spans []byte
	err := s.turns.Do(ctx, string(tenant.Single), func(ctx context.Context) (err error) { // the queriers have already enforced fairness between tenants
		if spans, _, err = src.Fragment(ctx, nil, id); err == nil {
			err = memory.Of(ctx).Charge(int64(cap(spans) + min(len(spans), 2*fragmentChunkBytes)))
		}
		if err != nil {
			spans = nil
		}
		return err
	})
	for piece := range slices.Chunk(spans, fragmentChunkBytes) {
		if err := stream.Send(&remotepb.FragmentResponse{Spans: piece, Nth: nth}); err != nil {
			return err
		}
	}
	return err
}

// fragmentChunkBytes is the number of trace bytes per message. The message, with its other fields, then fits in
// a 1 MiB buffer.
const fragmentChunkBytes = 1<<20 - 64

// maxChunkBytes is the approximate number of column bytes per message.
const maxChunkBytes = 4 << 20

// Search implements remotepb.SourcesServer.
func (s *Server) Search(ctx context.Context, m *remotepb.SearchRequest) (*remotepb.Places, error) {
	src, o, err := s.source(m.GetAt())
	if err != nil {
		return nil, err
	}
	defer o.done()
	q := &storage.Query{
		Start: m.Start, End: m.End, Service: string(m.Service), Operation: string(m.Operation), Newest: int(m.Newest),
		MinDuration: time.Duration(m.MinDuration), MaxDuration: time.Duration(m.MaxDuration),
	}
	for _, t := range m.Tags {
		q.Tags = append(q.Tags, storage.Tag{Key: string(t.GetKey()), Value: string(t.GetValue())})
	}
	found, err := src.Search(ctx, q)
	if err != nil {
		return nil, err
	}
	ids, ordinals, starts, ends := make([]trace.ID, len(found)), make([]uint32, len(found)), make([]uint64, len(found)), make([]uint64, len(found))
	for i := range found {
		f := &found[i]
		ids[i], ordinals[i], starts[i], ends[i] = f.ID, f.Ordinal, f.Start, f.End
	}
	return &remotepb.Places{Ids: putTraces(ids), Ordinals: put32(ordinals), Starts: put64(starts), Ends: put64(ends)}, nil
}

// Locate implements remotepb.SourcesServer.
func (s *Server) Locate(ctx context.Context, m *remotepb.LocateRequest) (*remotepb.Places, error) {
	src, o, err := s.source(m.GetAt())
	if err != nil {
		return nil, err
	}
	defer o.done()
	ids, err := getTraces(m.GetIds())
	if err != nil {
		return nil, bad(err)
	}
	at, err := src.Locate(ctx, ids)
	if err != nil || at == nil {
		return &remotepb.Places{}, err
	}
	found, ordinals, starts, ends := make([]byte, len(at)), make([]uint32, len(at)), make([]uint64, len(at)), make([]uint64, len(at))
	for i := range at {
		if at[i].Found {
			found[i] = 1
		}
		ordinals[i], starts[i], ends[i] = at[i].Ordinal, at[i].Start, at[i].End
	}
	return &remotepb.Places{Found: found, Ordinals: put32(ordinals), Starts: put64(starts), Ends: put64(ends)}, nil
}

// Summaries implements remotepb.SourcesServer.
func (s *Server) Summaries(ctx context.Context, m *remotepb.SummariesRequest) (*remotepb.SummariesResponse, error) {
	src, o, err := s.source(m.GetAt())
	if err != nil {
		return nil, err
	}
	defer o.done()
	ordinals, err := get32(m.GetOrdinals())
	if err != nil {
		return nil, bad(err)
	}
	out := &remotepb.SummariesResponse{}
	if !m.GetOutlines() {
		sums, err := src.Summaries(ctx, ordinals)
		for i := range sums {
			out.Summaries = append(out.Summaries, fromSummary(&sums[i]))
		}
		return out, err
	}
	by, ok := src.(storage.Outliner)
	if !ok {
		return nil, status.Errorf(codes.Unimplemented, "%s has no outlines", src.Name())
	}
	lines, err := by.Outlines(ctx, ordinals, m.GetStarts())
	for i := range lines {
		l := &lines[i]
		sum := fromSummary(&l.Summary)
		sum.Ids, sum.Parents, sum.RootStart = putSpans(l.IDs), putSpans(l.Parents), l.RootStart
		out.Summaries = append(out.Summaries, sum)
	}
	return out, err
}

func fromSummary(s *storage.Summary) *remotepb.Summary {
	m := &remotepb.Summary{
		Id: s.ID[:], Start: s.Start, End: s.End, HasRoot: s.HasRoot, RootService: []byte(s.RootService), RootName: []byte(s.RootName),
		Spans: uint64(s.Spans), Errors: uint64(s.Errors), Orphans: uint64(s.Orphans),
	}
	for _, c := range s.Services {
		m.Services = append(m.Services, &remotepb.ServiceCount{Name: []byte(c.Name), Spans: uint64(c.Spans), Errors: uint64(c.Errors)})
	}
	return m
}

// Operations implements remotepb.SourcesServer.
func (s *Server) Operations(ctx context.Context, at *remotepb.At) (*remotepb.OperationsResponse, error) {
	src, o, err := s.source(at)
	if err != nil {
		return nil, err
	}
	defer o.done()
	out := &remotepb.OperationsResponse{}
	err = src.Operations(ctx, func(service, name string, kind uint8) {
		out.Operations = append(out.Operations, &remotepb.Operation{Service: []byte(service), Name: []byte(name), Kind: uint32(kind)})
	})
	return out, err
}

// Names implements remotepb.SourcesServer.
func (s *Server) Names(ctx context.Context, at *remotepb.At) (*remotepb.Fields, error) {
	src, o, err := s.source(at)
	if err != nil {
		return nil, err
	}
	defer o.done()
	names, err := storage.NamesOf(ctx, src)
	return &remotepb.Fields{Fields: fromFields(names)}, err
}

func fromFields(list []storage.Field) []*remotepb.Field {
	out := make([]*remotepb.Field, len(list))
	for i, f := range list {
		out[i] = &remotepb.Field{Of: uint32(f.Of), Key: []byte(f.Key)}
	}
	return out
}

func toFields(list []*remotepb.Field) ([]storage.Field, error) {
	out := make([]storage.Field, len(list))
	for i, f := range list {
		if f.GetOf() > uint32(storage.OfFlags) {
			return nil, badMessage("field %d, which this version does not know: update it", f.GetOf())
		}
		out[i] = storage.Field{Of: storage.FieldOf(f.GetOf()), Key: string(f.GetKey())}
	}
	return out, nil
}
