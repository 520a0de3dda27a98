package ring

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// memoryPort is a memberlist.Transport within one process. It opens no socket.
type memoryPort struct {
	all     map[string]*memoryPort // by address; does not change while members run
	address *net.UDPAddr
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  atomic.Bool
	sent    *atomic.Int64 // bytes, of all ports
}

func (p *memoryPort) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return p.address.IP, p.address.Port, nil
}
func (p *memoryPort) PacketCh() <-chan *memberlist.Packet { return p.packets }
func (p *memoryPort) StreamCh() <-chan net.Conn           { return p.streams }
func (p *memoryPort) Shutdown() error                     { p.closed.Store(true); return nil }

func (p *memoryPort) WriteTo(b []byte, to string) (time.Time, error) {
	p.sent.Add(int64(len(b)))
	if !p.closed.Load() {
		select {
		case p.all[to].packets <- &memberlist.Packet{Buf: slices.Clone(b), From: p.address, Timestamp: time.Now()}:
		default: // lost
		}
	}
	return time.Now(), nil
}

func (p *memoryPort) DialTimeout(to string, _ time.Duration) (net.Conn, error) {
	if p.closed.Load() || p.all[to].closed.Load() {
		return nil, errors.New("connection refused")
	}
	here, there := net.Pipe()
	p.all[to].streams <- countedConn{there, p.sent}
	return countedConn{here, p.sent}, nil
}

type countedConn struct {
	net.Conn
	sent *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.sent.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// Many ingesters start at once, with the real timing, on a virtual clock. The soak tier has a hundred.
func TestManyMembers(t *testing.T) {
	members, report := 12, t.Logf
	if effort.AtLeast(t, effort.Soak) {
		members, report = 100, func(format string, args ...any) { fmt.Printf("| TestManyMembers | "+format+" |\n", args...) }
	}
	synctest.Test(t, func(t *testing.T) {
		var sent atomic.Int64
		ports, addresses := map[string]*memoryPort{}, []string{}
		for n := range members {
			p := &memoryPort{all: ports, address: &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1 + n}, sent: &sent,
				packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn, 16*members)}
			ports[p.address.String()], addresses = p, append(addresses, p.address.String())
		}
		var rings []*Ring
		var stops []func()
		for n, address := range addresses {
			c := DefaultConfig()
			c.Name, c.Zone, c.Join = fmt.Sprint("ingester-", n), fmt.Sprint("zone-", n%3), addresses[:3]
			r, conf, err := newRing(c, Options{Cluster: "lab", ListenHost: "127.0.0.1", Roles: Ingester, Disk: vfs.NewMemory(), Dir: "data", Logger: slog.New(slog.DiscardHandler)}, defaultTiming)
			if err == nil {
				conf.Transport = ports[address]
				err = r.listen(conf)
			}
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			var run sync.WaitGroup
			run.Go(func() { r.Run(ctx, address) })
			rings, stops = append(rings, r), append(stops, func() { _ = r.gossip.Shutdown(); cancel(); run.Wait() })
		}
		defer time.Sleep(time.Minute) // for the last probes and connections to time out
		defer func() {
			for _, stop := range stops {
				stop()
			}
		}()
		// until returns how long it takes until some members all see a number of live ingesters.
		until := func(some []*Ring, live int, limit time.Duration) time.Duration {
			began := time.Now()
			for slices.ContainsFunc(some, func(r *Ring) bool { return len(r.View().With(Ingester)) != live }) {
				if time.Sleep(100 * time.Millisecond); time.Since(began) > limit {
					t.Fatalf("after %s, not all members see %d live ingesters", limit, live)
				}
			}
			return time.Since(began)
		}
		report("%d ingesters start at once | all know all after %.1f s", members, until(rings, members, 2*time.Minute).Seconds())

		const calm = 20 * time.Second
		time.Sleep(calm / 2)
		before, view := sent.Load(), rings[0].View()
		time.Sleep(calm)
		each := float64(sent.Load()-before) / float64(members) / calm.Seconds()
		report("gossip | %.1f kB/s from each member", each/1000)
		if each > 100_000 || rings[0].View() != view {
			t.Errorf("a calm ring sends %.0f bytes per second from each member, or its view changes", each)
		}
		largest := 0.0
		for _, m := range view.Members() {
			largest = max(largest, m.Share*float64(members))
		}
		if report("largest share of the traces | %.2f times the even share", largest); largest > 1.6 {
			t.Errorf("an ingester builds %.2f times its even share", largest)
		}

		first := view.Committers("big")[0].Name
		dead := slices.IndexFunc(rings, func(r *Ring) bool { return r.cfg.Name == first })
		stops[dead]()
		others := slices.Delete(slices.Clone(rings), dead, dead+1)
		report("a committer is killed | all know after %.1f s", until(others, members-1, time.Minute).Seconds())
		for _, r := range others {
			if got, want := r.View().Committers("big")[0].Name, view.Committers("big")[1].Name; got != want {
				t.Fatalf("%s chooses the committer %s instead of %s", r.cfg.Name, got, want)
			}
		}
	})
}
