package relay

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// call is one gRPC call. It consists of a client stream and, once authorized, a server stream. Data that
// arrives before authorization is buffered here.
type call struct {
	clientID      uint32       // stream ID on the client's connection
	openSides     atomic.Int32 // how many of client and server have not sent END_STREAM
	refusedStream atomic.Bool  // the client was told REFUSED_STREAM, and retries on another connection

	// server.mu guards these.
	serverID      uint32 // stream ID at the server, 0 until the stream is open there
	heldData      []byte
	pendingWindow uint32 // sum of the client's WINDOW_UPDATEs before the stream is open
	clientEnded   bool   // the client has sent END_STREAM
	aborted       bool   // cancelled or refused
	cancel        context.CancelFunc
}

const (
	// decisionGrace is how long an authorization may take before another goroutine takes over reading from
	// the client. Most take less.
	decisionGrace = time.Millisecond
	// maxUndecided limits the calls per connection that wait for authorization. It exceeds the
	// distributors' stream limit.
	maxUndecided = 256
)

// errReaderReplaced ends a goroutine whose decision took longer than decisionGrace: another one
// reads the client now.
var errReaderReplaced = errors.New("another goroutine reads the client")

// beginCall authorizes a new call on the goroutine that reads from the client. If that takes longer than
// decisionGrace, or another call is already waiting, a new goroutine takes over reading and this one ends
// with errReaderReplaced. Most calls therefore avoid the cost of growing a new goroutine's stack.
func (c *conn) beginCall(id uint32, fields []hpack.HeaderField, ended bool) error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	k := &call{clientID: id, cancel: cancel, clientEnded: ended}
	k.openSides.Store(2)
	if ended {
		k.openSides.Store(1)
	}
	c.byClientID.Store(id, k)
	c.lastClientID.Store(id) // after byClientID has the call: see drain
	wait := decisionGrace
	if c.undecided.Add(1) > 1 {
		wait = 0
	}
	defer c.undecided.Add(-1)
	c.background.Add(1)
	defer c.background.Done()
	late := time.AfterFunc(wait, c.readClient)
	err := c.authorizeCall(ctx, k, fields)
	if late.Stop() {
		return err
	}
	if err != nil {
		err = c.handleStreamError(err)
	}
	if err != nil || c.server.flush() != nil {
		c.close() // the goroutine that reads the client reports the error
	}
	return errReaderReplaced
}

// authorizeCall asks Options.Authorize, and opens or refuses the call.
func (c *conn) authorizeCall(ctx context.Context, k *call, fields []hpack.HeaderField) error {
	fields, err := c.srv.Authorize(ctx, &Call{fields, c.tls})
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	defer c.releaseHeld(k)
	switch {
	case k.aborted:
		return nil
	case err != nil:
		return c.refuseCall(k, err)
	}
	return c.openServerStream(k, fields)
}

// openServerStream opens the call's stream at the server, and sends what was held. server.mu is held.
func (c *conn) openServerStream(k *call, fields []hpack.HeaderField) error {
	c.byServerID.Store(c.nextServerID, k)
	if c.draining.Load() {
		c.removeCall(k, c.nextServerID)
		if k.refusedStream.Swap(true) {
			return nil
		}
		return http2.StreamError{StreamID: k.clientID, Code: http2.ErrCodeRefusedStream}
	}
	k.serverID = c.nextServerID
	c.nextServerID += 2
	err := c.server.writeHeaderFields(k.serverID, fields, k.clientEnded && len(k.heldData) == 0)
	if err == nil && k.pendingWindow > 0 {
		err = c.server.WriteWindowUpdate(k.serverID, k.pendingWindow)
	}
	for b := k.heldData; err == nil && len(b) > 0; {
		part := b[:min(len(b), maxFrameSize)]
		b = b[len(part):]
		err = c.sendData(k, part, k.clientEnded && len(b) == 0)
	}
	return err
}

// holdData buffers the data of a call that is not authorized yet. server.mu must be held.
func (c *conn) holdData(k *call, b []byte) error {
	k.heldData = append(k.heldData, b...)
	if c.srv.heldBytes.Add(int64(len(b))) > c.srv.MaxHeld {
		return c.refuseCall(k, unavailable("the gateway's buffer for calls that await authorization is full: try again"))
	}
	return nil
}

// releaseHeld frees the held data. server.mu is held.
func (c *conn) releaseHeld(k *call) {
	c.srv.heldBytes.Add(-int64(len(k.heldData)))
	k.heldData = nil
}

// abortCall drops a call that was cancelled or refused. server.mu is held.
func (c *conn) abortCall(k *call) {
	k.aborted = true
	k.cancel()
	c.releaseHeld(k)
	c.removeCall(k, k.serverID)
}

// endSide notes that one side has sent END_STREAM; after both, the call is removed.
func (c *conn) endSide(k *call, serverID uint32) {
	if k.openSides.Add(-1) == 0 {
		c.removeCall(k, serverID)
	}
}

func (c *conn) removeCall(k *call, serverID uint32) {
	c.byClientID.Delete(k.clientID)
	c.byServerID.Delete(serverID)
}

// refuseCall answers a call with an error, without the server. server.mu is held.
func (c *conn) refuseCall(k *call, why error) error {
	c.abortCall(k)
	return c.client.writeAndFlush(func() error {
		if err := c.client.writeHeaderFields(k.clientID, errorHeaders(why), true); err != nil || k.clientEnded {
			return err
		}
		return c.client.WriteRSTStream(k.clientID, http2.ErrCodeNo) // the client need not send the rest
	})
}
