package remote

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Client reads sources of another process. It is safe for concurrent use.
type Client struct {
	name string
	rpc  remotepb.SourcesClient
}

// NewClient returns a client for the process at the other end of conn. name is the prefix of its sources'
// names.
func NewClient(conn grpc.ClientConnInterface, name string) *Client {
	return &Client{name: name, rpc: remotepb.NewSourcesClient(conn)}
}

// remoteSession is the set of sources that another process has opened for a query.
type remoteSession struct {
	*Client
	id    uint64
	left  atomic.Int32 // sources that are not released yet
	close func()
}

// source is one source of a remoteSession.
type source struct {
	*remoteSession
	at       *remotepb.At
	name     string
	bounds   storage.Bounds
	hasSpans bool
}

// outliner is a source that supports outlines.
type outliner struct{ *source }

var (
	_ storage.Scanner  = (*source)(nil)
	_ storage.Namer    = (*source)(nil)
	_ storage.Gatherer = (*source)(nil)
	_ storage.Outliner = outliner{}
)

// Open returns the sources of a session that the remote Server has opened. close is called when all of
// them are released, or immediately if there are none.
func (c *Client) Open(m *remotepb.Session, close func()) []storage.Source {
	if len(m.GetSources()) == 0 {
		close()
		return nil
	}
	o := &remoteSession{Client: c, id: m.GetId(), close: close}
	o.left.Store(int32(len(m.Sources)))
	out := make([]storage.Source, len(m.Sources))
	for i, s := range m.Sources {
		src := &source{remoteSession: o, at: &remotepb.At{Session: o.id, Source: uint32(i)}, name: c.name + ": " + s.GetName()}
		if b := s.GetBounds(); b != nil {
			src.hasSpans = true
			src.bounds = storage.Bounds{MinStart: b.MinStart, MaxStart: b.MaxStart, MaxEnd: b.MaxEnd, MaxTraceStart: b.MaxTraceStart, Spans: int(b.Spans), Traces: int(b.Traces)}
		}
		if out[i] = src; s.GetOutlines() {
			out[i] = outliner{src}
		}
	}
	return out
}

// Name implements storage.Source.
func (s *source) Name() string { return s.name }

// Bounds implements storage.Source. It returns the bounds as of when the session was opened.
func (s *source) Bounds() (storage.Bounds, bool) { return s.bounds, s.hasSpans }

// Release implements storage.Source.
func (s *source) Release() {
	if s.left.Add(-1) == 0 {
		s.close()
	}
}

// Fragment implements storage.Source.
func (s *source) Fragment(ctx context.Context, dst []byte, id trace.ID) ([]byte, bool, error) {
	found, err := s.Fragments(ctx, []trace.ID{id})
	if err != nil || len(found) == 0 {
		return dst, false, err
	}
	if len(dst) == 0 {
		return found[0], true, nil
	}
	return append(dst, found[0]...), true, nil
}

// Fragments implements storage.Gatherer.
func (s *source) Fragments(ctx context.Context, ids []trace.ID) (out [][]byte, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.rpc.Fragment(ctx, &remotepb.FragmentRequest{At: s.at, Trace: putTraces(ids)})
	if err != nil {
		return nil, rpc.Reason(err)
	}
	held, size := memory.NewMeter(ctx), 0
	defer held.Release()
	var pieces [][]byte // of the current trace
	endTrace := func() {
		if len(pieces) == 1 {
			out = append(out, pieces[0])
		} else if len(pieces) > 1 {
			out = append(out, bytes.Join(pieces, nil))
		}
		pieces = nil
	}
	for last := -1; ; {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			endTrace()
			return out, nil
		}
		if err != nil && len(stream.Trailer().Get(overBudgetKey)) > 0 {
			return nil, &storage.RemoteLimitError{Reason: rpc.Reason(err).Error()}
		}
		if err != nil {
			return nil, rpc.Reason(err)
		}
		if n := int(r.GetNth()); n != last {
			if n < last || n >= len(ids) {
				return nil, badMessage("trace %d of %d after trace %d", n, len(ids), last)
			}
			endTrace()
			last = n
		}
		pieces, size = append(pieces, r.GetSpans()), size+len(r.GetSpans())
		if err := held.Reach(2 * size); err != nil {
			return nil, err
		}
	}
}

// Search implements storage.Source.
func (s *source) Search(ctx context.Context, q *storage.Query) ([]storage.Match, error) {
	m := &remotepb.SearchRequest{
		At: s.at, Start: q.Start, End: q.End, Service: []byte(q.Service), Operation: []byte(q.Operation), Newest: uint64(max(q.Newest, 0)),
		MinDuration: int64(q.MinDuration), MaxDuration: int64(q.MaxDuration),
	}
	for _, t := range q.Tags {
		m.Tags = append(m.Tags, &remotepb.Tag{Key: []byte(t.Key), Value: []byte(t.Value)})
	}
	r, err := s.rpc.Search(ctx, m)
	if err != nil {
		return nil, rpc.Reason(err)
	}
	ids, err := getTraces(r.GetIds())
	if err != nil {
		return nil, err
	}
	p, err := toPlaces(r, len(ids))
	if err != nil {
		return nil, err
	}
	out := make([]storage.Match, len(ids))
	for i := range out {
		out[i] = storage.Match{ID: ids[i], Ordinal: p.ordinals[i], Start: p.starts[i], End: p.ends[i]}
	}
	return out, nil
}

type locations struct {
	ordinals     []uint32
	starts, ends []uint64
}

func toPlaces(r *remotepb.Places, n int) (p locations, err error) {
	var errs [3]error
	p.ordinals, errs[0] = get32(r.GetOrdinals())
	p.starts, errs[1] = get64[uint64](r.GetStarts())
	p.ends, errs[2] = get64[uint64](r.GetEnds())
	for _, err := range errs {
		if err != nil {
			return p, err
		}
	}
	if len(p.ordinals) != n || len(p.starts) != n || len(p.ends) != n {
		return p, badMessage("%d ordinals, %d starts and %d ends of %d traces", len(p.ordinals), len(p.starts), len(p.ends), n)
	}
	return p, nil
}

// Locate implements storage.Source.
func (s *source) Locate(ctx context.Context, ids []trace.ID) ([]storage.Location, error) {
	r, err := s.rpc.Locate(ctx, &remotepb.LocateRequest{At: s.at, Ids: putTraces(ids)})
	if err != nil || len(r.GetFound()) == 0 {
		return nil, rpc.Reason(err)
	}
	if len(r.Found) != len(ids) {
		return nil, badMessage("places of %d traces for %d", len(r.Found), len(ids))
	}
	p, err := toPlaces(r, len(ids))
	if err != nil {
		return nil, err
	}
	out := make([]storage.Location, len(ids))
	for i := range out {
		out[i] = storage.Location{Ordinal: p.ordinals[i], Start: p.starts[i], End: p.ends[i], Found: r.Found[i] != 0}
	}
	return out, nil
}

// Summaries implements storage.Source.
func (s *source) Summaries(ctx context.Context, ordinals []uint32) ([]storage.Summary, error) {
	r, err := s.rpc.Summaries(ctx, &remotepb.SummariesRequest{At: s.at, Ordinals: put32(ordinals)})
	if err != nil {
		return nil, rpc.Reason(err)
	}
	if len(r.GetSummaries()) != len(ordinals) {
		return nil, badMessage("%d summaries of %d traces", len(r.GetSummaries()), len(ordinals))
	}
	out := make([]storage.Summary, len(ordinals))
	for i, m := range r.Summaries {
		if out[i], err = toSummary(m); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func toSummary(m *remotepb.Summary) (s storage.Summary, err error) {
	ids, err := getTraces(m.GetId())
	if err != nil || len(ids) != 1 {
		return s, badMessage("trace ID of %d bytes", len(m.GetId()))
	}
	s = storage.Summary{
		ID: ids[0], Start: m.Start, End: m.End, HasRoot: m.HasRoot, RootService: string(m.RootService), RootName: string(m.RootName),
		Spans: int(m.Spans), Errors: int(m.Errors), Orphans: int(m.Orphans),
	}
	for _, c := range m.Services {
		s.Services = append(s.Services, storage.ServiceCount{Name: string(c.GetName()), Spans: int(c.GetSpans()), Errors: int(c.GetErrors())})
	}
	return s, nil
}

// Outlines implements storage.Outliner.
func (s outliner) Outlines(ctx context.Context, ordinals []uint32, starts bool) ([]storage.Outline, error) {
	r, err := s.rpc.Summaries(ctx, &remotepb.SummariesRequest{At: s.at, Ordinals: put32(ordinals), Outlines: true, Starts: starts})
	if err != nil {
		return nil, rpc.Reason(err)
	}
	if len(r.GetSummaries()) != len(ordinals) {
		return nil, badMessage("%d outlines of %d traces", len(r.GetSummaries()), len(ordinals))
	}
	out := make([]storage.Outline, len(ordinals))
	for i, m := range r.Summaries {
		o := &out[i]
		if o.Summary, err = toSummary(m); err != nil {
			return nil, err
		}
		if o.IDs, err = getSpans(m.Ids); err != nil {
			return nil, err
		}
		if o.Parents, err = getSpans(m.Parents); err != nil {
			return nil, err
		}
		o.RootStart = m.RootStart
	}
	return out, nil
}

// Operations implements storage.Source.
func (s *source) Operations(ctx context.Context, add func(service, name string, kind uint8)) error {
	r, err := s.rpc.Operations(ctx, s.at)
	for _, o := range r.GetOperations() {
		add(string(o.GetService()), string(o.GetName()), uint8(o.GetKind()))
	}
	return rpc.Reason(err)
}

// Names implements storage.Namer.
func (s *source) Names(ctx context.Context) ([]storage.Field, error) {
	r, err := s.rpc.Names(ctx, s.at)
	if err != nil {
		return nil, rpc.Reason(err)
	}
	// Drop the fields that only a newer version knows.
	known := slices.DeleteFunc(r.GetFields(), func(f *remotepb.Field) bool { return f.GetOf() > uint32(storage.OfFlags) })
	return toFields(known)
}

// Batches implements storage.Scanner.
func (s *source) Batches(ctx context.Context) ([]storage.Batch, error) {
	r, err := s.rpc.Batches(ctx, s.at)
	if err != nil {
		return nil, rpc.Reason(err)
	}
	out := make([]storage.Batch, len(r.GetBatches()))
	for i, b := range r.Batches {
		out[i] = newBatch(s.remoteSession, b)
	}
	return out, nil
}
