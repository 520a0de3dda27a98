package peergrpc

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"uuid"

	"go.uber.org/goleak"
	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/rpc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// scripted answers as a test says, and notes what it was asked.
type scripted struct {
	peer.Peer // nil: not asked
	push      func(ctx context.Context, p *portion.Portion) (portion.Receipt, error)
	held      []peer.Held

	mu   sync.Mutex
	sets map[string][]portion.Set
}

func (s *scripted) Push(ctx context.Context, p *portion.Portion) (portion.Receipt, error) {
	return s.push(ctx, p)
}

func (s *scripted) Promote(ctx context.Context, id portion.ID) (portion.Receipt, error) {
	return s.push(ctx, &portion.Portion{Stream: id.Stream, Seq: id.Seq})
}

func (s *scripted) note(what string, sets []portion.Set) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sets == nil {
		s.sets = map[string][]portion.Set{}
	}
	s.sets[what] = sets
}

func (s *scripted) Abort(_ context.Context, of []portion.Set) error { s.note("abort", of); return nil }
func (s *scripted) Cut(_ context.Context, ask []portion.Set) error  { s.note("cut", ask); return nil }
func (s *scripted) Holds(_ context.Context, ask []portion.Set) ([]peer.Held, error) {
	s.note("holds", ask)
	return s.held, nil
}

// process is an ingester's server.
type process struct {
	id      portion.Identity
	address string
	server  *Server
	grpc    *grpc.Server
	ended   chan error
}

// serve starts a server at an address, "" for any.
func serve(t testing.TB, n *rpc.Net, id portion.Identity, address string, p peer.Peer) *process {
	t.Helper()
	if address == "" {
		address = "127.0.0.1:0"
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	s := &process{id: id, address: l.Addr().String(), server: NewServer(id, p, nil), grpc: grpc.NewServer(n.ServerOptions()...), ended: make(chan error, 1)}
	s.server.Register(s.grpc)
	go func() { s.ended <- s.grpc.Serve(l) }()
	t.Cleanup(s.kill)
	return s
}

func (s *process) kill() { s.grpc.Stop() }

func dial(t testing.TB, n *rpc.Net, s *process) *Client {
	t.Helper()
	c, err := Dial(n, s.id, s.address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func newNet() *rpc.Net { return rpc.New(rpc.Options{MaxMessage: 8 << 20}) }

func anyIdentity(name string) portion.Identity {
	return portion.Identity{Name: name, Incarnation: uuid.New()}
}

func anyPortion(rng *rand.Rand, seq uint64, size int) *portion.Portion {
	p := &portion.Portion{
		Stream: portion.Stream{Tenant: "shop", Boot: uuid.New(), Builder: anyIdentity("ingester-0")},
		Seq:    seq, Owners: []portion.Identity{anyIdentity("ingester-1"), anyIdentity("ingester-2")},
		Spans: rng.IntN(1000), Payload: make([]byte, size), RawSize: rng.IntN(1 << 20), ReceivedUnixNano: rng.Uint64(),
	}
	for i := range p.Payload {
		p.Payload[i] = byte(rng.Uint32())
	}
	return p
}
