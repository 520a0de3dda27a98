package relay

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"net"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	maxFrameSize    = 16 << 10 // the default of HTTP/2, which the relay leaves to both sides
	frameHeaderSize = 9
	maxHeaderBytes  = 64 << 10 // of all header fields of a call
	headerTableSize = 4096     // of HPACK's dynamic table
	// The direction in which spans travel has large buffers, for fewer system calls.
	largeBuffer = 128 << 10
	smallBuffer = 2 * maxFrameSize
)

// h2Conn is one HTTP/2 connection, to the client or to the server.
type h2Conn struct {
	net.Conn
	r *bufio.Reader
	// Framer's read methods are for one goroutine, its write methods for whoever holds mu.
	*http2.Framer

	mu      sync.Mutex // guards what follows
	w       *bufio.Writer
	enc     *hpack.Encoder
	encoded bytes.Buffer
}

func newH2Conn(c net.Conn, reads, writes int) *h2Conn {
	h := &h2Conn{Conn: c, r: bufio.NewReaderSize(c, reads), w: bufio.NewWriterSize(c, writes)}
	h.Framer = http2.NewFramer(h.w, h.r)
	h.SetReuseFrames()
	h.SetMaxReadFrameSize(maxFrameSize)
	h.ReadMetaHeaders = hpack.NewDecoder(headerTableSize, nil)
	h.MaxHeaderListSize = maxHeaderBytes
	h.enc = hpack.NewEncoder(&h.encoded)
	h.enc.SetMaxDynamicTableSize(0) // so the other side need not keep a table
	return h
}

// nextFrameIncomplete reports whether reading the next frame may block. Then everything that was
// written must be flushed first, since the other side may wait for it.
func (h *h2Conn) nextFrameIncomplete() bool {
	n := h.r.Buffered()
	if n < frameHeaderSize {
		return true
	}
	b, _ := h.r.Peek(frameHeaderSize) // buffered, so there is no error
	return n < frameHeaderSize+int(b[0])<<16|int(b[1])<<8|int(b[2])
}

// writeAndFlush calls frames with mu held, and flushes what it wrote.
func (h *h2Conn) writeAndFlush(frames func() error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := frames(); err != nil {
		return err
	}
	return h.w.Flush()
}

func (h *h2Conn) flush() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.w.Flush()
}

// writeDataFrame writes a DATA frame, without the copy that Framer.WriteData makes. mu is held.
func (h *h2Conn) writeDataFrame(stream uint32, end bool, b []byte) error {
	head := binary.BigEndian.AppendUint32(h.w.AvailableBuffer(), uint32(len(b))<<8|uint32(http2.FrameData))
	flags := http2.Flags(0)
	if end {
		flags = http2.FlagDataEndStream
	}
	if _, err := h.w.Write(binary.BigEndian.AppendUint32(append(head, byte(flags)), stream)); err != nil {
		return err
	}
	_, err := h.w.Write(b)
	return err
}

// writeHeaderFields writes a HEADERS frame, and CONTINUATION frames if it gets too long. mu is held.
func (h *h2Conn) writeHeaderFields(stream uint32, fields []hpack.HeaderField, end bool) error {
	h.encoded.Reset()
	for _, f := range fields {
		if err := h.enc.WriteField(f); err != nil {
			return err
		}
	}
	first := h.encoded.Next(maxFrameSize)
	err := h.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: first, EndStream: end, EndHeaders: h.encoded.Len() == 0})
	for err == nil && h.encoded.Len() > 0 {
		part := h.encoded.Next(maxFrameSize)
		err = h.WriteContinuation(stream, h.encoded.Len() == 0, part)
	}
	return err
}

// endToEndSettings returns the settings to forward to the other side. The HPACK table size and the frame
// size are negotiated per hop.
func endToEndSettings(f *http2.SettingsFrame) (others []http2.Setting, err error) {
	err = f.ForeachSetting(func(s http2.Setting) error {
		if s.ID != http2.SettingHeaderTableSize && s.ID != http2.SettingMaxFrameSize {
			others = append(others, s)
		}
		return s.Valid()
	})
	return others, err
}

// forwardConnFrame writes a frame of stream 0 that the other side sent: PING and SETTINGS. mu is held.
func (h *h2Conn) forwardConnFrame(f http2.Frame) error {
	switch f := f.(type) {
	case *http2.PingFrame:
		return h.WritePing(f.IsAck(), f.Data)
	case *http2.SettingsFrame:
		if f.IsAck() {
			return h.WriteSettingsAck()
		}
		others, err := endToEndSettings(f)
		if err != nil {
			return err
		}
		return h.WriteSettings(others...)
	}
	return nil // unknown types are to be ignored (RFC 9113, 5.5)
}
