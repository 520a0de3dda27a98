package dispatch

import (
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/rpc"
)

// Pool keeps a connection to each available querier.
type Pool struct {
	addresses      func() map[string]string // addresses by name
	died           func(name string) bool
	maxAnswerBytes int
	net            *rpc.Net

	mu      sync.Mutex
	conns   map[string]*connection // by name
	workers []Worker
}

type connection struct {
	address string
	*grpc.ClientConn
}

// NewPool returns a Pool. addresses returns each querier's host:port by name. died reports whether a
// querier that has lost its address ended without announcing its shutdown.
func NewPool(cfg Config, net *rpc.Net, addresses func() map[string]string, died func(name string) bool) *Pool {
	return &Pool{addresses: addresses, died: died, maxAnswerBytes: int(cfg.MaxAnswerBytes), net: net, conns: map[string]*connection{}}
}

// drainTime is how long a querier that is shutting down may take to finish its requests.
const drainTime = 10 * time.Second

// Workers returns the available queriers. The caller must not modify the result. Pending requests to a
// querier that died fail, while a querier that shuts down gracefully completes them.
func (p *Pool) Workers() []Worker {
	now := p.addresses()
	p.mu.Lock()
	defer p.mu.Unlock()
	same := len(now) == len(p.conns)
	for name, c := range p.conns {
		if now[name] != c.address {
			same = false
			delete(p.conns, name)
			if now[name] != "" || p.died(name) {
				_ = c.Close()
			} else {
				time.AfterFunc(drainTime, func() { _ = c.Close() })
			}
		}
	}
	if same {
		return p.workers
	}
	p.workers = nil
	for name, address := range now {
		c := p.conns[name]
		if c == nil {
			conn, err := p.net.Dial(address)
			if err != nil {
				continue // invalid address; the ring validates addresses
			}
			c = &connection{address, conn}
			p.conns[name] = c
		}
		p.workers = append(p.workers, Worker{name, querygrpc.NewClient(name, c, p.maxAnswerBytes)})
	}
	return p.workers
}

// Close closes all connections.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.conns {
		_ = c.Close()
	}
	p.conns, p.workers = map[string]*connection{}, nil
}
