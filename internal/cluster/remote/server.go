package remote

import (
	"context"
	"math/rand/v2"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

// Server serves local sources to other processes. It is safe for concurrent use.
type Server struct {
	remotepb.UnimplementedSourcesServer
	evaluate Evaluate
	budget   *memory.Budget
	turns    *memory.Turns         // for reading whole traces
	slots    *storage.ComputeSlots // limits the CPU use of all queries, because an ingester has other work
	// longSlots limits requests about many batches. They have separate slots so that searches do not wait
	// for them.
	longSlots *storage.ComputeSlots

	mu       sync.Mutex
	sessions map[uint64]*session
}

// Evaluate evaluates a pushed-down request on one or more batches. See storage.Evaluator.
type Evaluate func(ctx context.Context, batches []storage.Batch, ask []byte) ([]byte, error)

// NewServer returns a server without sources. If evaluate is nil, pushdown is disabled, and clients
// evaluate queries themselves. They also do so for requests that do not fit in the budget, which may be
// nil.
func NewServer(evaluate Evaluate, budget *memory.Budget) *Server {
	return &Server{evaluate: evaluate, budget: budget, turns: memory.NewTurns(), slots: storage.NewComputeSlots(), longSlots: storage.NewComputeSlots(), sessions: map[uint64]*session{}}
}

// Register adds the service to a gRPC server, which must have been created with the options of an rpc.Net.
func (s *Server) Register(to *grpc.Server) { remotepb.RegisterSourcesServer(to, s) }

// session holds the sources of one query.
type session struct {
	sources []storage.Source

	mu    sync.Mutex
	users int // reference count: running calls plus the opener; 0 when the session has ended
	// batches returns each batch that was listed. That of a shard is built for each request, so that an open
	// session holds no copy of its rows.
	batches []func() storage.Batch
}

// Open makes sources available to clients until close is called. The sources are then released as soon as
// all running calls have ended.
func (s *Server) Open(sources []storage.Source) (m *remotepb.Session, close func()) {
	o := &session{sources: sources, users: 1}
	m = &remotepb.Session{}
	for _, src := range sources {
		_, outlines := src.(storage.Outliner)
		one := &remotepb.Source{Name: src.Name(), Outlines: outlines}
		if b, ok := src.Bounds(); ok {
			one.Bounds = &remotepb.Bounds{MinStart: b.MinStart, MaxStart: b.MaxStart, MaxEnd: b.MaxEnd, MaxTraceStart: b.MaxTraceStart, Spans: uint64(b.Spans), Traces: uint64(b.Traces)}
		}
		m.Sources = append(m.Sources, one)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for m.Id == 0 || s.sessions[m.Id] != nil {
		m.Id = rand.Uint64() // random, so that a session ID from before a restart does not match a new session
	}
	s.sessions[m.Id] = o
	return m, func() {
		s.mu.Lock()
		delete(s.sessions, m.Id)
		s.mu.Unlock()
		o.done()
	}
}

// Sessions returns the number of queries that have sources open.
func (s *Server) Sessions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions)
}

func (o *session) done() {
	o.mu.Lock()
	o.users--
	last := o.users == 0
	o.mu.Unlock()
	if last {
		for _, src := range o.sources {
			src.Release()
		}
	}
}

// use returns a session, and keeps it open until the caller calls its done method.
func (s *Server) use(id uint64) (*session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.sessions[id]
	if o == nil {
		return nil, status.Error(codes.NotFound, "the query is over, or this process was restarted since it began: ask again")
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.users++
	return o, nil
}

// source returns a source, which can be read until the caller calls o.done.
func (s *Server) source(at *remotepb.At) (src storage.Source, o *session, err error) {
	if o, err = s.use(at.GetSession()); err != nil {
		return nil, nil, err
	}
	if n := at.GetSource(); uint64(n) >= uint64(len(o.sources)) {
		o.done()
		return nil, nil, status.Errorf(codes.InvalidArgument, "source %d of %d", n, len(o.sources))
	}
	return o.sources[at.GetSource()], o, nil
}

// batch returns a batch, which can be read until the caller calls o.done.
func (s *Server) batch(at *remotepb.BatchAt) (b storage.Batch, o *session, err error) {
	if o, err = s.use(at.GetSession()); err != nil {
		return nil, nil, err
	}
	if b, err = o.batch(at.GetBatch()); err != nil {
		o.done()
		return nil, nil, err
	}
	return b, o, nil
}

func (o *session) batch(n uint32) (storage.Batch, error) {
	o.mu.Lock()
	listed := o.batches
	o.mu.Unlock()
	if uint64(n) >= uint64(len(listed)) {
		return nil, status.Errorf(codes.InvalidArgument, "batch %d of %d", n, len(listed))
	}
	return listed[n](), nil
}

// list adds a batch to the session, and returns its description. mark is that of its traces.
func (o *session) list(get func() storage.Batch, rows int, t storage.Times, mark uint64) *remotepb.Batch {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.batches = append(o.batches, get)
	return &remotepb.Batch{Number: uint32(len(o.batches) - 1), Rows: uint32(rows), Traces: mark, Excerpts: true,
		MinStart: t.MinStart, MaxStart: t.MaxStart, MinDuration: t.MinDuration, MaxDuration: t.MaxDuration}
}

func bad(err error) error { return status.Error(codes.InvalidArgument, err.Error()) }

// marked is a batch of a block. A querier uses its Mark as the cache key for duplicate detection, which is
// slow because it fetches every trace that has duplicates.
type marked interface{ Mark() uint64 }

// Batches implements remotepb.SourcesServer.
func (s *Server) Batches(ctx context.Context, at *remotepb.At) (*remotepb.BatchesResponse, error) {
	src, o, err := s.source(at)
	if err != nil {
		return nil, err
	}
	defer o.done()
	by, ok := src.(storage.Scanner)
	if !ok {
		return nil, status.Errorf(codes.Unimplemented, "%s cannot be read by column", src.Name())
	}
	batches, err := by.Batches(ctx)
	if err != nil {
		return nil, err
	}
	out := new(remotepb.BatchesResponse)
	if shard := requestedShard(ctx); !shard.All() {
		if some, ok := columns.ShardOf(batches, shard); ok { // otherwise it is a block, which is sorted by trace ID
			for _, b := range some {
				out.Batches = append(out.Batches, o.list(b.Build, b.Rows, b.Times, b.Mark))
			}
			return out, nil
		}
	}
	for _, b := range batches {
		mark, err := markOf(ctx, b)
		if err != nil {
			return nil, err
		}
		out.Batches = append(out.Batches, o.list(func() storage.Batch { return b }, b.Rows(), b.Times(), mark))
	}
	return out, nil
}

// markOf returns the storage.TraceRows.Mark of a batch.
func markOf(ctx context.Context, b storage.Batch) (uint64, error) {
	if m, ok := b.(marked); ok { // do not read a block's traces from its file until they are requested
		return m.Mark(), nil
	}
	traces, err := b.Traces(ctx)
	if err != nil {
		return 0, err
	}
	return traces.Mark, nil
}
