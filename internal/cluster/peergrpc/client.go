package peergrpc

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/remote"
	"github.com/clewtrace/clew/internal/cluster/rpc"
)

// Client is an ingester in another process.
type Client struct {
	id      portion.Identity
	address string
	net     *rpc.Net
	conn    *grpc.ClientConn
	calls   peerpb.PeerClient
	sources *remote.Client

	mu     sync.Mutex
	pushes *pushStream // nil until the first push
	closed bool
}

var _ peer.Peer = (*Client)(nil)

// Dial returns a client for the ingester at address, a host:port. The first call opens the connection. The
// caller must close the client.
func Dial(net *rpc.Net, id portion.Identity, address string) (*Client, error) {
	conn, err := net.Dial(address)
	if err != nil {
		return nil, fmt.Errorf("ingester %s at %s: %w", id, address, err)
	}
	return &Client{id: id, address: address, net: net, conn: conn, calls: peerpb.NewPeerClient(conn), sources: remote.NewClient(conn, id.Name)}, nil
}

// Close ends the calls in flight and closes the connection.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	s := c.pushes
	c.mu.Unlock()
	if s != nil {
		s.end(errClosed)
		<-s.done
	}
	return c.conn.Close()
}

var errClosed = errors.New("the connection was closed by this process")

// wrap adds the operation and the ingester's identity to an error.
func (c *Client) wrap(what string, err error) error {
	return fmt.Errorf("%s ingester %s at %s: %w", what, c.id, c.address, rpc.Reason(err))
}

// withTarget adds the identity of the intended ingester to the call's metadata.
func (c *Client) withTarget(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, identityKey, identityText(c.id))
}

// Push implements peer.Peer.
func (c *Client) Push(ctx context.Context, p *portion.Portion) (r portion.Receipt, err error) {
	began := time.Now()
	defer func() { c.net.Called("Push", outcomeOf(err), time.Since(began)) }()
	for {
		s, err := c.stream()
		if err != nil {
			return portion.Receipt{}, c.wrap("push to", err)
		}
		a, err := s.push(ctx, p)
		if errors.Is(err, errIdle) {
			continue // the stream has just closed for being idle
		}
		if err != nil {
			return portion.Receipt{}, c.wrap("push to", err)
		}
		return c.outcome("push to", a)
	}
}

// outcomeOf returns the metric label for the result of a push.
func outcomeOf(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, new(*portion.Refusal)):
		return "refused"
	case errors.Is(err, context.Canceled):
		return "canceled"
	case errors.Is(err, context.DeadlineExceeded):
		return "deadlineexceeded"
	}
	return "unknown"
}

// outcome converts a response. It wraps all errors except refusals and ErrUnknown.
func (c *Client) outcome(what string, a *peerpb.PushAnswer) (portion.Receipt, error) {
	r, err := toOutcome(a)
	if a.GetError() != "" {
		err = c.wrap(what, err)
	}
	return r, err
}

// stream returns the push stream, and opens one if necessary.
func (c *Client) stream() (*pushStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, errClosed
	}
	if c.pushes == nil || c.pushes.hasEnded() {
		c.pushes = openPushes(c)
	}
	return c.pushes, nil
}

// Promote implements peer.Peer.
func (c *Client) Promote(ctx context.Context, id portion.ID) (portion.Receipt, error) {
	a, err := c.calls.Promote(c.withTarget(ctx), &peerpb.PromoteRequest{Stream: fromStream(&id.Stream), Seq: id.Seq})
	if err != nil {
		return portion.Receipt{}, c.wrap("promote", err)
	}
	return c.outcome("promote", a)
}

// Abort implements peer.Peer.
func (c *Client) Abort(ctx context.Context, of []portion.Set) error {
	if _, err := c.calls.Abort(c.withTarget(ctx), fromSets(of)); err != nil {
		return c.wrap("abort portions of", err)
	}
	return nil
}

// Holds implements peer.Peer.
func (c *Client) Holds(ctx context.Context, ask []portion.Set) ([]peer.Held, error) {
	r, err := c.calls.Holds(c.withTarget(ctx), fromSets(ask))
	if err != nil {
		return nil, c.wrap("ask for the portions of", err)
	}
	held, err := toHeld(r, len(ask))
	if err != nil {
		return nil, c.wrap("ask for the portions of", err)
	}
	return held, nil
}

// Cut implements peer.Peer.
func (c *Client) Cut(ctx context.Context, ask []portion.Set) error {
	if _, err := c.calls.Cut(c.withTarget(ctx), fromSets(ask)); err != nil {
		return c.wrap("ask for blocks of", err)
	}
	return nil
}
