package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
)

const (
	// connectionWindow is the flow-control window that a client gets for its connection, as
	// large as that of distributors.
	connectionWindow = 4 << 20
	initialWindow    = 65535 // of every connection (RFC 9113, 6.9.2)
)

// conn pairs a client's connection with its own connection to the server.
//
// The two sides have different stream IDs, because server streams are opened in the order in which calls
// are authorized. Stream flow control is end to end, between client and server. Connection flow control is
// hop by hop, so that data buffered for a call that awaits authorization cannot block other calls.
//
// Two goroutines forward frames: readClient writes to the server, and forwardFromServer writes to the
// client. forwardFromServer never writes to the server, because that could deadlock with both sides
// waiting for the other to read.
type conn struct {
	srv            *Server
	ctx            context.Context // ends with the connection
	cancelCtx      context.CancelFunc
	tls            *tls.ConnectionState // of the client; nil: it uses none
	client, server *h2Conn
	window         *sendWindow    // of the connection to the server
	unacknowledged uint32         // bytes of data for which the client has got no WINDOW_UPDATE yet
	clientDone     chan error     // gets the error with which reading the client ended
	background     sync.WaitGroup // goroutines other than the two that forward frames
	undecided      atomic.Int32   // calls that wait for Options.Authorize

	byClientID, byServerID sync.Map      // *call by the stream ID on either side
	lastClientID           atomic.Uint32 // the highest stream ID that the client has used
	nextServerID           uint32        // the next stream ID at the server; server.mu guards it
	draining               atomic.Bool   // the server has sent GOAWAY and takes no new streams
	lastAccepted           uint32        // lastClientID at the time of that GOAWAY
}

func (c *conn) close() {
	c.cancelCtx()
	c.client.Close()
	c.server.Close()
	c.window.close()
}

// run forwards frames in both directions until one side closes its connection.
func (c *conn) run() error {
	answered := make(chan error, 1)
	go func() {
		err := c.forwardFromServer()
		if c.draining.Load() { // let the client read the GOAWAY and close the connection itself
			select {
			case <-c.ctx.Done():
			case <-time.After(time.Second):
			}
		}
		c.close()
		answered <- err
	}()
	c.readClient()
	err := errors.Join(<-c.clientDone, <-answered)
	c.background.Wait()
	return err
}

// readClient forwards what the client sends until the connection ends, or until another goroutine
// has taken over, see beginCall.
func (c *conn) readClient() {
	err := c.forwardFromClient()
	if errors.Is(err, errReaderReplaced) {
		return
	}
	var wrong http2.ConnectionError
	if errors.As(err, &wrong) {
		c.goAway(c.lastClientID.Load(), http2.ErrCode(wrong))
	} else if errors.Is(err, http2.ErrFrameTooLarge) {
		c.goAway(c.lastClientID.Load(), http2.ErrCodeFrameSize)
	}
	c.close()
	c.clientDone <- err
}

// goAway tells the client to finish its calls, and to make new ones on another connection.
func (c *conn) goAway(last uint32, code http2.ErrCode) {
	_ = c.client.SetWriteDeadline(time.Now().Add(time.Second)) // the client may not be reading
	_ = c.client.writeAndFlush(func() error { return c.client.WriteGoAway(last, code, nil) })
	_ = c.client.SetWriteDeadline(time.Time{})
}
