package purge

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"uuid"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

type fixedRing struct{ view *ring.View }

func (r fixedRing) View() *ring.View { return r.view }
func (fixedRing) Complete() bool     { return true }

// TestAsk has one process in each condition. Those that may still hold data must be named, and no other.
func TestAsk(t *testing.T) {
	transport := rpc.New(rpc.Options{MaxMessage: 1 << 20})
	var erased, hidden atomic.Int32
	serve := func(name string, done bool) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer(transport.ServerOptions()...)
		if name != "" {
			var p Process
			p.Erase.Add("WAL", func(_ context.Context, id tenant.ID, r *deletion.Record) (bool, string, error) {
				if id == "acme" && r.Purge.Round == "first" {
					erased.Add(1)
				}
				return done, "still flushing", nil
			})
			p.Hide.Add("labels", func(context.Context, tenant.ID, *deletion.Record) (bool, string, error) {
				hidden.Add(1)
				return true, "", nil
			})
			p.Register(s, name)
		}
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
		return l.Addr().String()
	}
	members := []*ring.Instance{
		{Name: "done", Roles: ring.Ingester, Address: serve("done", true)},
		{Name: "busy", Roles: ring.Ingester, Address: serve("busy", false)},
		{Name: "moved", Roles: ring.Ingester, Address: serve("other", true)},
		{Name: "old", Roles: ring.Querier, Address: serve("", true)},
		{Name: "dead-ingester", Roles: ring.Ingester},
		{Name: "dead-querier", Roles: ring.Querier},
		{Name: "dead-frontend", Roles: ring.Frontend},
		{Name: "distributor", Roles: ring.Distributor, Address: serve("distributor", true)},
		{Name: "dead-distributor", Roles: ring.Distributor},
		{Name: "gateway", Roles: ring.Gateway},
	}
	for _, m := range members {
		m.State = ring.Active
	}
	c := Cluster{Ring: fixedRing{ring.NewView(members, func(m *ring.Instance) bool { return !strings.HasPrefix(m.Name, "dead") })},
		Roster: roster.New(&backendtest.Memory{}, slog.New(slog.DiscardHandler)), Net: transport}
	for _, name := range []string{"done", "unknown", "lost", "timed-out"} {
		id := portion.Identity{Name: name, Incarnation: uuid.New()}
		_, err := c.Roster.Join(t.Context(), id, "")
		if name == "lost" && err == nil {
			_, err = c.Roster.Forget(t.Context(), name)
		}
		if (name == "lost" || name == "timed-out") && err == nil {
			_, err = c.Roster.MarkLost(t.Context(), id)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	got := c.Ask(t.Context(), deletion.Erasing, "acme", []*deletion.Record{{Purge: deletion.Purge{Round: "first"}}})
	slices.Sort(got)
	want := []string{"busy: WAL: still flushing", "dead-ingester is dead", "dead-querier is dead", "moved cannot be reached: its address now belongs to other", "old cannot be reached: the other process does not know this request",
		"timed-out is not in the ring: start it, or if its disk is gone, send POST /ring/forget with name=timed-out", "unknown is not in the ring"}
	if !slices.EqualFunc(got, want, strings.HasPrefix) || erased.Load() != 3 {
		t.Errorf("%d places were called, and the receipt waits for\n%s", erased.Load(), strings.Join(got, "\n"))
	}
	if text := c.Departed(); !strings.HasSuffix(text, "such as timed-out, lost.") {
		t.Errorf("unreachable: %s", text)
	}
	// Hiding reaches the distributor, and waits for no process that is down.
	if got := c.Ask(t.Context(), deletion.Hiding, "acme", []*deletion.Record{{}}); len(got) > 0 || hidden.Load() != 1 {
		t.Errorf("%d places were called to hide the data, and %q have failed", hidden.Load(), got)
	}
	if c.Ask(t.Context(), deletion.Flushing, "acme", []*deletion.Record{{}}); hidden.Load() < 2 {
		t.Error("a process that has missed the step Hiding is not asked again")
	}
}
