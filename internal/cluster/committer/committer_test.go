package committer

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"
	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

func ingester(name string) *ring.Instance {
	return &ring.Instance{Name: name, Roles: ring.Ingester, State: ring.Active}
}

func allAlive(*ring.Instance) bool { return true }

func TestWhoIsAsked(t *testing.T) {
	leaving, querier := ingester("leaving"), ingester("querier")
	leaving.State, querier.Roles = ring.Leaving, ring.Querier
	members := []*ring.Instance{ingester("a"), ingester("b"), ingester("c"), leaving, querier}
	order := ring.NewView(members, allAlive).Committers("x")
	if len(order) != 3 {
		t.Fatalf("there are %d committers", len(order))
	}
	first, second, third := order[0].Name, order[1].Name, order[2].Name
	errDown := errors.New("down")
	for name, c := range map[string]struct {
		self          string
		failing, want []string
		hangs         string
		err           error
	}{
		"the first":             {self: third, want: []string{first}},
		"this process":          {self: first, err: manifest.ErrNoCommitter},
		"the first fails":       {self: third, failing: []string{first}, want: []string{first, second}},
		"this process is next":  {self: second, failing: []string{first}, want: []string{first}, err: errDown},
		"both fail":             {self: "querier", failing: []string{first, second}, want: []string{first, second}, err: errDown},
		"the first has stopped": {self: third, hangs: first, want: []string{first, second}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var asked []string
			began := time.Now()
			f := Forwarder{Self: c.self,
				View: func() *ring.View {
					return ring.NewView(members, func(i *ring.Instance) bool { return i.Name != c.hangs || time.Since(began) < 3*time.Second })
				},
				Send: func(ctx context.Context, to *ring.Instance, _ tenant.ID, _ []byte) error {
					mu.Lock()
					asked = append(asked, to.Name)
					mu.Unlock()
					if to.Name == c.hangs {
						<-ctx.Done()
					}
					if slices.Contains(c.failing, to.Name) {
						return errDown
					}
					return ctx.Err()
				}}
			if err := f.Forward(t.Context(), "x", nil); !errors.Is(err, c.err) || !slices.Equal(asked, c.want) || time.Since(began) > 5*time.Second {
				t.Errorf("%s: asked %v in %s with the result %v", name, asked, time.Since(began), err)
			}
		})
	}
}

func claimed(t *testing.T) *backendtest.Memory {
	t.Helper()
	store := &backendtest.Memory{}
	if _, err := backend.Claim(t.Context(), store, backend.NewIdentity("lab")); err != nil {
		t.Fatal(err)
	}
	return store
}

// Changes go over gRPC, but never into the manifest of another store.
func TestTransport(t *testing.T) {
	network, store := rpc.New(rpc.Options{MaxMessage: 1 << 20}), claimed(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	member := ingester("committer")
	member.Address = l.Addr().String()
	view := func() *ring.View { return ring.NewView([]*ring.Instance{member}, allAlive) }
	own, _ := manifest.Open(store, manifest.Options{})
	server := grpc.NewServer(network.ServerOptions()...)
	NewTransport(network, view, store).Register(server, own)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()

	const blocks = 30
	addBlocks := func(to *backendtest.Memory) (writes int32, lastErr error) {
		var swaps atomic.Int32
		transport := NewTransport(network, view, to)
		defer transport.Close()
		f := Forwarder{Self: "sender", View: view, Send: transport.Send}
		m, _ := manifest.Open(to.Client(func(op, _ string, do func() error) error {
			if op == "Swap" {
				swaps.Add(1)
			}
			return do()
		}), manifest.Options{Forward: func(ctx context.Context, id tenant.ID, request []byte) error {
			lastErr = f.Forward(ctx, id, request)
			return lastErr
		}})
		for n := range blocks {
			if s, err := m.Commit(t.Context(), "x", manifest.Add{Block: &manifest.Entry{ID: ulid.Make()}}); err != nil || len(s.Blocks) != n+1 {
				t.Fatalf("block %d: %v", n, err)
			}
		}
		return swaps.Load(), lastErr
	}
	if writes, err := addBlocks(store); writes == blocks || err != nil {
		t.Errorf("the sender wrote %d versions: %v", writes, err)
	}
	if writes, err := addBlocks(claimed(t)); writes != blocks || err == nil || !strings.Contains(err.Error(), "the same bucket") {
		t.Errorf("a sender with another store wrote %d versions: %v", writes, err)
	}
	if s, err := own.Read(t.Context(), "x", 0); err != nil || len(s.Blocks) != blocks {
		t.Errorf("the committer's manifest has %d blocks: %v", len(s.Blocks), err)
	}
}
