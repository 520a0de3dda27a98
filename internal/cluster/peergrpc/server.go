package peergrpc

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/remote"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/wait"
)

// maxReceived limits the total bytes of messages that are processed concurrently. At the limit the server
// stops reading, which makes senders wait.
const maxReceived = 256 << 20

// Server serves an ingester over gRPC.
type Server struct {
	peerpb.UnimplementedPeerServer
	id      portion.Identity
	peer    peer.Peer
	sources *remote.Server
	memory  *semaphore.Weighted // enforces maxReceived

	mu       sync.Mutex
	queries  int // Recent calls in flight
	draining bool

	stop     chan struct{} // closed when streams are to end
	stopOnce sync.Once
}

// NewServer returns a server for the ingester with the given identity. The memory for pushed-down queries
// is charged to queries, which may be nil.
func NewServer(id portion.Identity, p peer.Peer, queries *memory.Budget) *Server {
	return &Server{id: id, peer: p, sources: remote.NewServer(pushdown.Evaluate, queries), memory: semaphore.NewWeighted(maxReceived), stop: make(chan struct{})}
}

// Register registers the services with a gRPC server, which must have been created with the options of an
// rpc.Net.
func (s *Server) Register(to *grpc.Server) {
	peerpb.RegisterPeerServer(to, s)
	s.sources.Register(to)
}

// Drain refuses new queries and waits for running ones to finish, or returns the error of ctx. A refused
// query falls back to the other ingesters. A running query cannot, so it misses whatever it has not read
// before Stop.
func (s *Server) Drain(ctx context.Context) error {
	s.mu.Lock()
	s.draining = true
	s.mu.Unlock()
	for {
		s.mu.Lock()
		left := s.queries
		s.mu.Unlock()
		if left == 0 {
			return nil
		}
		if !wait.Sleep(ctx, 10*time.Millisecond) {
			return fmt.Errorf("%d queries still read this ingester: %w", left, context.Cause(ctx))
		}
	}
}

// beginQuery counts a query as running until done is called. It fails if the server is draining.
func (s *Server) beginQuery() (done func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		return nil, errStopping
	}
	s.queries++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.queries--
	}, nil
}

// Stop ends each stream once the pushes that it has delivered are answered. Call it before gRPC's
// GracefulStop, which waits for the streams.
func (s *Server) Stop() { s.stopOnce.Do(func() { close(s.stop) }) }

// checkTarget rejects calls that are meant for another ingester.
func (s *Server) checkTarget(ctx context.Context) error {
	md, _ := metadata.FromIncomingContext(ctx)
	if id := md.Get(identityKey); len(id) > 0 && id[0] != identityText(s.id) {
		return status.Errorf(codes.FailedPrecondition, "the request is for %s, but this is %s", id[0], identityText(s.id))
	}
	return nil
}

// Promote implements peerpb.PeerServer.
func (s *Server) Promote(ctx context.Context, m *peerpb.PromoteRequest) (*peerpb.PushAnswer, error) {
	if err := s.checkTarget(ctx); err != nil {
		return nil, err
	}
	stream, err := toStream(m.GetStream())
	if err != nil {
		return nil, invalidArgument(err)
	}
	r, err := s.peer.Promote(ctx, portion.ID{Stream: stream, Seq: m.GetSeq()})
	return fromOutcome(0, r, err), nil
}

// errStopping ends streams.
var errStopping = status.Error(codes.Unavailable, "this ingester is stopping")

func invalidArgument(err error) error { return status.Error(codes.InvalidArgument, err.Error()) }

// sets checks and converts a request for sets of portions.
func (s *Server) sets(ctx context.Context, m *peerpb.SetsRequest) ([]portion.Set, error) {
	if err := s.checkTarget(ctx); err != nil {
		return nil, err
	}
	sets, err := toSets(m)
	if err != nil {
		return nil, invalidArgument(err)
	}
	return sets, nil
}

// Abort implements peerpb.PeerServer.
func (s *Server) Abort(ctx context.Context, m *peerpb.SetsRequest) (*peerpb.Done, error) {
	of, err := s.sets(ctx, m)
	if err != nil {
		return nil, err
	}
	return &peerpb.Done{}, s.peer.Abort(ctx, of)
}

// Holds implements peerpb.PeerServer.
func (s *Server) Holds(ctx context.Context, m *peerpb.SetsRequest) (*peerpb.HoldsResponse, error) {
	ask, err := s.sets(ctx, m)
	if err != nil {
		return nil, err
	}
	held, err := s.peer.Holds(ctx, ask)
	if err != nil {
		return nil, err
	}
	return fromHeld(held), nil
}

// Cut implements peerpb.PeerServer.
func (s *Server) Cut(ctx context.Context, m *peerpb.SetsRequest) (*peerpb.Done, error) {
	ask, err := s.sets(ctx, m)
	if err != nil {
		return nil, err
	}
	return &peerpb.Done{}, s.peer.Cut(ctx, ask)
}
