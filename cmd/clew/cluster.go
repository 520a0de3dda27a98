package main

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/peergrpc"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/vfs"
)

// cluster connects a process to the other members of its ring.
type cluster struct {
	name   string // of this member
	ring   *ring.Ring
	net    *rpc.Net
	peers  *peergrpc.Directory
	roster *roster.Roster // nil if the process reads no blocks
	log    *slog.Logger
	server *grpc.Server // serves the other members
}

// messageOverhead is the allowance for the envelope around a portion or query in a message.
const messageOverhead = 1 << 20

// minMaxMessage is the floor of the message size limit. Other members may be configured for larger queries
// and results than this process.
const minMaxMessage = 64 << 20

// lastReportTimeout bounds how long a stopping ingester waits for the roster.
const lastReportTimeout = 500 * time.Millisecond

// maxMessage returns the size limit of messages between processes. An encoded query is longer than the URL
// that it came from.
func maxMessage(c *config.Config) int {
	return int(max(c.Ingester.MaxPortionBytes, min(4*c.Frontend.MaxURLBytes, 1<<30), minMaxMessage)) + messageOverhead
}

// joinCluster joins the ring, if it is enabled, and opens the internal port.
func (p *process) joinCluster(context.Context) error {
	if !p.c.Ring.Enabled {
		if warning := p.c.CheckReplicas(); warning != "" {
			p.log.Warn(warning)
		}
		return nil
	}
	o := ring.Options{Cluster: p.c.Storage.ClusterID, ListenHost: p.c.ListenHost, Roles: p.roles, OnNotice: p.notified, Logger: p.component("ring"), Registerer: p.reg}
	var self portion.Identity
	var own peer.Peer
	if p.ingester != nil {
		self, own = p.ingester.Identity(), p.ingester
		o.Incarnation, o.Disk, o.Dir, o.NotReady = self.Incarnation[:], vfs.OS{}, filepath.ToSlash(p.c.DataDir), p.ingester.Ready
		o.Replaying = p.ingester.Replaying
	}
	name, err := p.c.Ring.MemberName()
	if err != nil {
		return err
	}
	r, err := ring.Open(p.c.Ring, o)
	if err != nil {
		return err
	}
	p.atEnd(func() error { _ = r.Close(); return nil }) // members that miss the goodbye detect it later
	var secure credentials.TransportCredentials
	if p.certs != nil {
		secure = p.certs.Member(p.c.TLS.ServerName)
	}
	c := &cluster{name: name, ring: r, log: p.component("roster"), net: rpc.New(rpc.Options{Credentials: secure, MaxMessage: maxMessage(p.c), Version: func() int { return p.writes.Writes().RPC }, Registerer: p.reg})}
	c.peers = peergrpc.NewDirectory(c.net, r.View, self, own)
	p.atEnd(c.peers.Close)
	if p.stores != nil {
		c.roster = roster.New(p.stores.Store, c.log)
	}
	c.server = grpc.NewServer(c.net.ServerOptions()...)
	healthpb.RegisterHealthServer(c.server, health.NewServer())
	l, err := listen(p.c.ListenHost, p.c.Ports.Internal, "Other processes of the cluster", "ports.internal")
	if err != nil {
		return err
	}
	d := newGRPCListener(l, "Other processes of the cluster", "ports.internal", c.server)
	p.listeners = append(p.listeners, d)
	if p.ingester != nil {
		p.ingester.Join(ingester.Cluster{Ring: c.peers, Roster: c.roster, Zone: p.c.Ring.Zone, Accepted: r.Accepted, Replicas: p.c.Ring.ReplicationFactor})
		p.atEnd(func() error {
			ctx, cancel := context.WithTimeout(context.Background(), lastReportTimeout)
			defer cancel()
			p.ingester.ReportPosition(ctx)
			return nil
		})
		s := peergrpc.NewServer(self, p.ingester, p.queryMemory())
		s.Register(c.server)
		stop := d.stop
		d.stop = func(ctx context.Context) {
			queries, over := context.WithTimeout(ctx, queryGrace)
			if err := s.Drain(queries); err != nil {
				p.log.Warn("stopping while queries are still running; their results are marked incomplete", "err", err)
			}
			over()
			s.Stop()
			stop(ctx)
		}
	}
	// Other members connect to the host that the ring advertises.
	host, _, _ := net.SplitHostPort(r.Address())
	_, port, _ := net.SplitHostPort(d.socket.Addr().String())
	p.background(func(ctx context.Context) error { return r.Run(ctx, net.JoinHostPort(host, port)) })
	ingesters := c.roster
	if ingesters == nil && p.store != nil && p.hasRole(ring.Frontend) { // it migrates what it stores
		ingesters = roster.New(p.store, c.log)
	}
	p.background(func(ctx context.Context) error { p.writes.Follow(ctx, r, ingesters); return nil })
	p.cluster = c
	return nil
}

// queriers returns the addresses of the available queriers, by name.
func (c *cluster) queriers() map[string]string {
	out := map[string]string{}
	for _, i := range c.ring.View().With(ring.Querier) {
		out[i.Name] = i.Address
	}
	return out
}

// tablesDiffer reports whether the available queriers have different tables of dialects.
func (c *cluster) tablesDiffer() bool {
	all := c.ring.View().With(ring.Querier)
	return slices.ContainsFunc(all, func(i *ring.Instance) bool { return i.Reads.Dialects != all[0].Reads.Dialects })
}

// died reports whether a process disappeared without leaving the ring.
func (c *cluster) died(name string) bool {
	return slices.ContainsFunc(c.ring.View().All(), func(m ring.Member) bool { return m.Name == name && !m.Alive })
}
