package relay

import (
	"errors"

	"golang.org/x/net/http2"
)

// forwardFromClient forwards the client's frames to the server.
func (c *conn) forwardFromClient() error {
	for {
		if c.client.nextFrameIncomplete() {
			if err := c.server.flush(); err != nil {
				return err
			}
		}
		if err := c.forwardClientFrame(); err != nil {
			if err = c.handleStreamError(err); err != nil {
				return err
			}
		}
	}
}

// forwardClientFrame reads one frame of the client's and handles it.
func (c *conn) forwardClientFrame() error {
	head, err := c.client.ReadFrameHeader()
	if err != nil {
		return err
	}
	if head.Type == http2.FrameData && head.StreamID != 0 && !head.Flags.Has(http2.FlagDataPadded) {
		b, err := c.client.r.Peek(int(head.Length)) // ReadFrameForHeader would copy the data
		if err != nil {
			return err
		}
		_, _ = c.client.r.Discard(len(b)) // b stays valid until the next read
		return c.handleData(head, b)
	}
	f, err := c.client.ReadFrameForHeader(head)
	if err != nil {
		return err
	}
	return c.handleClientFrame(f)
}

// handleStreamError resets the stream of a http2.StreamError on both sides. It returns all other
// errors: they end the connection.
func (c *conn) handleStreamError(err error) error {
	var wrong http2.StreamError
	if !errors.As(err, &wrong) {
		return err
	}
	if wrong.StreamID > c.lastClientID.Load() {
		c.lastClientID.Store(wrong.StreamID)
	}
	if err := c.cancelCall(wrong.StreamID, http2.ErrCodeCancel); err != nil {
		return err
	}
	return c.client.writeAndFlush(func() error { return c.client.WriteRSTStream(wrong.StreamID, wrong.Code) })
}

// cancelCall resets a client's stream at the server, if it is open there.
func (c *conn) cancelCall(stream uint32, code http2.ErrCode) error {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	k, err := c.lookupCall(stream)
	if k == nil {
		return err
	}
	c.abortCall(k)
	if k.serverID == 0 {
		return nil
	}
	return c.server.WriteRSTStream(k.serverID, code)
}

// lookupCall returns the call of a client's stream, nil if it has ended. A stream that was never
// opened is an error.
func (c *conn) lookupCall(stream uint32) (*call, error) {
	if k, ok := c.byClientID.Load(stream); ok {
		return k.(*call), nil
	}
	if stream > c.lastClientID.Load() || stream%2 == 0 {
		return nil, http2.ConnectionError(http2.ErrCodeProtocol)
	}
	return nil, nil
}

// handleClientFrame handles a frame by its type.
func (c *conn) handleClientFrame(f http2.Frame) error {
	switch f := f.(type) {
	case *http2.MetaHeadersFrame:
		return c.handleHeaders(f)
	case *http2.DataFrame:
		return c.handleData(f.FrameHeader, f.Data())
	case *http2.RSTStreamFrame:
		return c.cancelCall(f.StreamID, f.ErrCode)
	case *http2.WindowUpdateFrame:
		return c.handleWindowUpdate(f.StreamID, f.Increment)
	case *http2.PushPromiseFrame:
		return http2.ConnectionError(http2.ErrCodeProtocol)
	}
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	return c.server.forwardConnFrame(f)
}

// handleWindowUpdate forwards a window update to the server. For a call that awaits authorization, the
// increment is saved until its stream opens.
func (c *conn) handleWindowUpdate(stream, more uint32) error {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if stream == 0 {
		return c.server.WriteWindowUpdate(0, more)
	}
	k, err := c.lookupCall(stream)
	if k == nil {
		return err
	}
	if k.serverID == 0 {
		k.pendingWindow += more
		return nil
	}
	return c.server.WriteWindowUpdate(k.serverID, more)
}

// handleHeaders begins a call, or ends the client's side of one by trailers.
func (c *conn) handleHeaders(f *http2.MetaHeadersFrame) error {
	id, last := f.StreamID, c.lastClientID.Load()
	if k, _ := c.byClientID.Load(id); k != nil {
		if !f.StreamEnded() {
			return http2.StreamError{StreamID: id, Code: http2.ErrCodeProtocol}
		}
		return c.forwardData(id, nil, true) // without the fields: they were not authorized, and clients of gRPC send no trailers
	}
	switch {
	case id%2 == 0:
		return http2.ConnectionError(http2.ErrCodeProtocol)
	case id <= last:
		return http2.ConnectionError(http2.ErrCodeStreamClosed)
	case f.Truncated:
		return http2.StreamError{StreamID: id, Code: http2.ErrCodeEnhanceYourCalm}
	case f.PseudoValue("method") == "" || f.PseudoValue("scheme") == "" || f.PseudoValue("path") == "":
		return http2.StreamError{StreamID: id, Code: http2.ErrCodeProtocol}
	case c.undecided.Load() >= maxUndecided:
		return http2.StreamError{StreamID: id, Code: http2.ErrCodeRefusedStream}
	}
	return c.beginCall(id, f.Fields, f.StreamEnded())
}

// handleData forwards data, and opens the client's connection window again.
func (c *conn) handleData(f http2.FrameHeader, b []byte) error {
	if c.unacknowledged += f.Length; c.unacknowledged > connectionWindow/4 {
		if err := c.client.writeAndFlush(func() error { return c.client.WriteWindowUpdate(0, c.unacknowledged) }); err != nil {
			return err
		}
		c.unacknowledged = 0
	}
	if err := c.forwardData(f.StreamID, b, f.Flags.Has(http2.FlagDataEndStream)); err != nil {
		return err
	}
	padding := f.Length - uint32(len(b))
	if padding == 0 {
		return nil
	}
	// The server gets no padding, so it will not open the stream's window for it.
	return c.client.writeAndFlush(func() error { return c.client.WriteWindowUpdate(f.StreamID, padding) })
}

// forwardData sends data of a client's stream to the server, or holds it until the call is decided on.
func (c *conn) forwardData(stream uint32, b []byte, end bool) error {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	k, err := c.lookupCall(stream)
	if err != nil {
		return err
	}
	if k == nil || k.clientEnded {
		return http2.StreamError{StreamID: stream, Code: http2.ErrCodeStreamClosed}
	}
	if k.clientEnded = end; end {
		c.endSide(k, k.serverID)
	}
	if k.serverID == 0 {
		return c.holdData(k, b)
	}
	return c.sendData(k, b, end)
}

// sendData sends data to the server when the connection's window allows it. server.mu is held.
func (c *conn) sendData(k *call, b []byte, end bool) error {
	if !c.window.take(len(b), c.server.w.Flush) {
		return errServerGone
	}
	return c.server.writeDataFrame(k.serverID, end, b)
}

var errServerGone = errors.New("the server is gone")
