package spanfile

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// lengthBytes is the size of the length with which the Collector's file exporter starts a frame. The message
// follows: protobuf or JSON, perhaps compressed.
const lengthBytes = 4

var errDamagedFrame = errors.New("it is cut off, or its length is damaged")

// frames reads frames. After damage, it goes on with the next frame that it recognizes.
func (r *reader) frames(in *window, layer int) error {
	defer func(outer int) { r.message = outer }(r.message)
	for r.message = 1; len(in.peek(1)) > 0; r.message++ {
		if !r.skipZeros(in) {
			r.skipDamage(in)
			continue
		}
		message := frameAt(in, 0)
		end := lengthBytes + len(message)
		r.readMessage(message, layer)
		if r.stopped != nil {
			return r.stopped
		}
		in.skip(end)
	}
	return in.failure()
}

// skipZeros skips zero bytes, and reports whether a frame follows, whose length may begin with some of them.
func (r *reader) skipZeros(in *window) bool {
	found, skipped := isInOrder(in), int64(0)
	for !found && bytes.HasPrefix(in.peek(1), []byte{0}) {
		// Only the last zeros of a run can belong to a length.
		b := in.peek(1)
		n := max(1, len(b)-len(bytes.TrimLeft(b, "\x00"))-lengthBytes)
		in.skip(n)
		skipped += int64(n)
		found = isFrame(in, 0) && isInOrder(in)
	}
	if found || skipped >= lengthBytes { // fewer are the length of a damaged frame
		r.zeroBytes += skipped
	}
	return found
}

// skipDamage reports the bytes before the next frame, and skips them.
func (r *reader) skipDamage(in *window) {
	if len(in.peek(1)) == 0 {
		return
	}
	in.skip(1)
	for len(in.peek(1)) > 0 && !isFrame(in, 0) {
		in.skip(1)
	}
	r.problem(errDamagedFrame)
}

// frameAt returns the message of what may be a frame at an offset, or nil.
func frameAt(in *window, at int) []byte {
	start := at + lengthBytes
	b := in.peek(start + len(zstdMagic))
	if len(b) <= start {
		return nil
	}
	size := binary.BigEndian.Uint32(b[at:])
	if size == 0 || size > maxItemBytes || !startsMessage(b[start:]) {
		return nil
	}
	end := start + int(size)
	b = in.peek(end)
	if len(b) < end {
		return nil
	}
	return b[start:end]
}

func startsMessage(b []byte) bool {
	return len(b) > 0 && (isRequestTag(b[0]) || b[0] == '{' || bytes.HasPrefix(b, []byte(zstdMagic)))
}

// isFrame reports whether the bytes at an offset are a frame, and hardly so by chance.
func isFrame(in *window, at int) bool {
	message := frameAt(in, at)
	switch {
	case message == nil:
		return false
	case message[0] == '{':
		return json.Valid(message)
	case isRequestTag(message[0]):
		return isRequest(message)
	}
	return true
}

// hasFrame reports whether a frame starts at an offset in [from, to).
func hasFrame(in *window, from, to int) bool {
	for at := from; at < to && at < len(in.peek(at+1)); at++ {
		if isFrame(in, at) {
			return true
		}
	}
	return false
}

// isInOrder reports whether the position has a frame that ends where its length says. A Collector that was
// killed in the middle of a frame appends the next one to it.
func isInOrder(in *window) bool {
	size := len(frameAt(in, 0))
	if size == 0 {
		return false
	}
	end := lengthBytes + size
	return isFrame(in, end) || !hasFrame(in, 1, end) || len(in.peek(end+1)) == end && isFrame(in, 0)
}

// isDelimited reports whether a stream starts with a varint and a message, as protobuf's libraries write them.
func isDelimited(head []byte) bool {
	size, n := binary.Uvarint(head)
	return n > 0 && size > 0 && startsMessage(head[n:])
}

// delimited reads messages that each follow their length as a varint. Their own fields look the same, so the next
// message cannot be found after a damaged length.
func (r *reader) delimited(in *window, layer int) error {
	defer func(outer int) { r.message = outer }(r.message)
	var message bytes.Buffer
	for r.message = 1; ; r.message++ {
		size, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			return nil
		}
		message.Reset()
		if err == nil {
			err = copyItem(&message, in, size)
		}
		if err != nil {
			return fmt.Errorf("message %d: %w", r.message, midway(err))
		}
		if size > 0 {
			r.readMessage(message.Bytes(), layer)
		}
		if r.stopped != nil {
			return r.stopped
		}
	}
}

func (r *reader) readMessage(message []byte, layer int) {
	if isRequestTag(message[0]) {
		r.request(message)
		return
	}
	if err := r.stream(bytes.NewReader(message), layer+1); err != nil && r.stopped == nil {
		r.problem(err)
	}
}
