package relay

import (
	"golang.org/x/net/http2"
)

// forwardFromServer forwards the server's frames to the client.
func (c *conn) forwardFromServer() error {
	for {
		if c.server.nextFrameIncomplete() {
			if err := c.client.flush(); err != nil {
				return err
			}
		}
		f, err := c.server.ReadFrame()
		if err == nil {
			err = c.handleServerFrame(f)
		}
		if err != nil {
			return err
		}
	}
}

// handleServerFrame handles a frame by its stream and type.
func (c *conn) handleServerFrame(f http2.Frame) error {
	stream := f.Header().StreamID
	if w, ok := f.(*http2.WindowUpdateFrame); ok && stream == 0 {
		c.window.add(w.Increment)
		return nil
	}
	c.client.mu.Lock()
	defer c.client.mu.Unlock()
	if g, ok := f.(*http2.GoAwayFrame); ok {
		return c.drain(g)
	}
	if stream == 0 {
		return c.client.forwardConnFrame(f)
	}
	if k, ok := c.byServerID.Load(stream); ok {
		return c.forwardResponse(k.(*call), f)
	}
	if n := f.Header().Length; f.Header().Type == http2.FrameData && n > 0 { // the call has ended, so the client will neither see this data nor replenish the window
		c.background.Go(func() {
			_ = c.server.writeAndFlush(func() error { return c.server.WriteWindowUpdate(0, n) })
		})
	}
	return nil
}

// forwardResponse forwards a frame of a call's stream. client.mu is held.
func (c *conn) forwardResponse(k *call, f http2.Frame) error {
	switch f := f.(type) {
	case *http2.MetaHeadersFrame:
		if f.Truncated { // longer than maxHeaderBytes
			c.removeCall(k, f.StreamID)
			return c.client.WriteRSTStream(k.clientID, http2.ErrCodeInternal)
		}
		if f.StreamEnded() {
			c.endSide(k, f.StreamID)
		}
		return c.client.writeHeaderFields(k.clientID, f.Fields, f.StreamEnded())
	case *http2.DataFrame:
		if f.StreamEnded() {
			c.endSide(k, f.StreamID)
		}
		return c.client.WriteDataPadded(k.clientID, f.StreamEnded(), f.Data(), padding(f))
	case *http2.WindowUpdateFrame:
		return c.client.WriteWindowUpdate(k.clientID, f.Increment)
	case *http2.RSTStreamFrame:
		c.removeCall(k, f.StreamID)
		return c.client.WriteRSTStream(k.clientID, f.ErrCode)
	}
	return nil
}

// padding returns as much padding as a frame has, since flow control counts it.
func padding(f *http2.DataFrame) []byte {
	if !f.Flags.Has(http2.FlagDataPadded) {
		return nil
	}
	return make([]byte, int(f.Length)-len(f.Data())-1)
}

// drain forwards a GOAWAY from a server that is shutting down. A gRPC server sends its first GOAWAY with a
// PING, and still serves streams that open before the client's PING ACK. That ACK may overtake calls that
// are waiting for authorization here, so the relay opens no stream after the first GOAWAY. Calls that the
// server will not serve get REFUSED_STREAM, which makes clients retry on another connection. client.mu
// must be held.
func (c *conn) drain(f *http2.GoAwayFrame) (err error) {
	if !c.draining.Swap(true) {
		c.lastAccepted = c.lastClientID.Load()
	}
	answered := map[*call]bool{}
	c.byServerID.Range(func(to, k any) bool {
		answered[k.(*call)] = to.(uint32) <= f.LastStreamID
		return true
	})
	c.byClientID.Range(func(_, v any) bool {
		if k := v.(*call); !answered[k] && !k.refusedStream.Swap(true) {
			c.byClientID.Delete(k.clientID)
			err = c.client.WriteRSTStream(k.clientID, http2.ErrCodeRefusedStream)
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	return c.client.WriteGoAway(c.lastAccepted, f.ErrCode, f.DebugData())
}
