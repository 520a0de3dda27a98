package peergrpc

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/rpc"
)

// Directory connects to the ingesters of the ring. It keeps one connection per ingester, which is opened
// on demand and closed when the ingester is gone or the connection is idle.
type Directory struct {
	net   *rpc.Net
	ring  func() *ring.View
	self  portion.Identity
	local peer.Peer

	mu      sync.Mutex // guards what follows
	view    *ring.View // the view that members was built from
	members []peer.Member
	clients map[portion.Identity]*Client
	closed  bool
	closing sync.WaitGroup
}

var _ peer.Directory = (*Directory)(nil)

// NewDirectory returns a Directory for the ring that view describes, usually ring.Ring.View. local is this
// process's ingester, with the identity self, or nil if there is none. The caller must close the
// directory.
func NewDirectory(net *rpc.Net, view func() *ring.View, self portion.Identity, local peer.Peer) *Directory {
	return &Directory{net: net, ring: view, self: self, local: local, clients: map[portion.Identity]*Client{}}
}

// Members implements peer.Directory.
func (d *Directory) Members() []peer.Member {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh()
	return d.members
}

// refresh updates the directory if the ring view has changed. The caller holds the lock.
func (d *Directory) refresh() {
	v := d.ring()
	if v == d.view {
		return
	}
	gone := map[string]bool{}
	if d.view != nil {
		for _, m := range d.view.Members() {
			gone[m.Name] = !m.Alive
		}
	}
	d.view = v
	d.members = make([]peer.Member, 0, len(v.Members()))
	addresses := map[portion.Identity]string{}
	for _, m := range v.Members() {
		id := portion.Identity{Name: m.Name}
		id.Incarnation, _ = toUUID("incarnation", m.Incarnation) // zero if the member has no incarnation
		d.members = append(d.members, peer.Member{Identity: id, Zone: m.Zone, Alive: m.Alive, Active: m.State == ring.Active, Leaving: m.State == ring.Leaving})
		addresses[id] = m.Address
		if c := d.clients[id]; c != nil && m.Alive && gone[m.Name] {
			c.conn.ResetConnectBackoff() // it is back, so earlier connection failures no longer matter
		}
	}
	for id, c := range d.clients {
		if addresses[id] != c.address {
			delete(d.clients, id)
			d.closing.Go(func() { _ = c.Close() })
		}
	}
}

// Peer implements peer.Directory.
func (d *Directory) Peer(id portion.Identity) (peer.Peer, error) {
	if id == d.self && d.local != nil {
		return d.local, nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refresh()
	if c := d.clients[id]; c != nil {
		return c, nil
	}
	if d.closed {
		return nil, errors.New("this process is stopping")
	}
	i := slices.IndexFunc(d.view.Members(), func(m ring.Member) bool { return m.Name == id.Name })
	if i < 0 {
		return nil, fmt.Errorf("ingester %s is not in the ring", id)
	}
	c, err := Dial(d.net, id, d.view.Members()[i].Address)
	if err != nil {
		return nil, err
	}
	d.clients[id] = c
	return c, nil
}

// Close closes all connections.
func (d *Directory) Close() error {
	d.mu.Lock()
	d.closed = true
	clients := d.clients
	d.clients = map[portion.Identity]*Client{}
	d.mu.Unlock()
	var errs []error
	for _, c := range clients {
		errs = append(errs, c.Close())
	}
	d.closing.Wait()
	return errors.Join(errs...)
}
