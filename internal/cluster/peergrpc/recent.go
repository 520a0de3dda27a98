package peergrpc

import (
	"context"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Recent implements peerpb.PeerServer. The sources stay open as long as the call lasts, so a dead
// querier's sources are released when its connection closes.
func (s *Server) Recent(m *peerpb.RecentRequest, stream grpc.ServerStreamingServer[peerpb.RecentResponse]) error {
	ctx := stream.Context()
	if err := s.checkTarget(ctx); err != nil {
		return err
	}
	ask := &peer.RecentRequest{Version: m.GetVersion(), Since: time.Duration(min(m.GetSinceNanos(), math.MaxInt64))}
	var err error
	if ask.Tenant, err = tenant.ParseStored(m.GetTenant()); err != nil {
		return invalidArgument(err)
	}
	if ask.Asked, err = toIdentities(m.GetAsked()); err != nil {
		return invalidArgument(err)
	}
	done, err := s.beginQuery()
	if err != nil {
		return err
	}
	defer done()
	r, err := s.peer.Recent(ctx, ask)
	if err != nil {
		return err
	}
	out := fromRecent(r)
	if len(r.Sources) == 0 {
		return stream.Send(out)
	}
	if s.sources.Sessions() >= maxSearches {
		for _, src := range r.Sources {
			src.Release()
		}
		return status.Errorf(codes.ResourceExhausted, "%d queries are already reading this ingester: run fewer at the same time", maxSearches)
	}
	session, end := s.sources.Open(r.Sources)
	defer end()
	out.Sources = session
	if err := stream.Send(out); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(maxSearch):
		return status.Errorf(codes.Aborted, "the query took longer than %s", maxSearch)
	case <-s.stop:
		return errStopping
	}
}

// Open sources keep spans in memory even after they are in blocks. These constants limit how many queries
// may hold sources, and for how long.
const (
	maxSearches = 1000
	maxSearch   = time.Hour
)

// fromRecent converts a response, except for its sources.
func fromRecent(r *peer.Recent) *peerpb.RecentResponse {
	out := &peerpb.RecentResponse{Replaying: r.Replaying, Newer: r.Newer, Owners: fromIdentities(r.Owners), Roster: r.Roster, NoRecords: r.NoRecords}
	for _, f := range r.Failed {
		out.Failed = append(out.Failed, &peerpb.Failed{Name: validUTF8(f.Name), Reason: validUTF8(f.Reason)})
	}
	return out
}

// toRecent converts a response, except for its sources. It prefixes each failure with the name of the
// process.
func toRecent(m *peerpb.RecentResponse, process string) (r *peer.Recent, err error) {
	r = &peer.Recent{Newer: m.GetNewer(), Roster: m.GetRoster()}
	r.Replaying, r.NoRecords = m.GetReplaying(), m.GetNoRecords()
	for _, f := range m.GetFailed() {
		r.Failed = append(r.Failed, storage.FailedSource{Name: process + ": " + f.GetName(), Reason: f.GetReason()})
	}
	r.Owners, err = toIdentities(m.GetOwners())
	return r, err
}

// Recent implements peer.Peer.
func (c *Client) Recent(ctx context.Context, ask *peer.RecentRequest) (*peer.Recent, error) {
	ctx, cancel := context.WithCancel(c.withTarget(ctx))
	r, err := c.recent(ctx, cancel, ask)
	if err != nil {
		cancel()
		return nil, c.wrap("search", err)
	}
	return r, nil
}

// recent opens the remote sources. end is called when they are released.
func (c *Client) recent(ctx context.Context, end func(), ask *peer.RecentRequest) (*peer.Recent, error) {
	stream, err := c.calls.Recent(ctx, &peerpb.RecentRequest{Tenant: string(ask.Tenant), Version: ask.Version, Asked: fromIdentities(ask.Asked), SinceNanos: uint64(max(ask.Since, 0))})
	if err != nil {
		return nil, err
	}
	m, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	r, err := toRecent(m, c.id.Name)
	if err != nil {
		return nil, err
	}
	r.Sources = c.sources.Open(m.GetSources(), end)
	return r, nil
}
