package querygrpc

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/clewtrace/clew/storage/rpc"
)

// service is the name of the service. A change that the other side cannot pass over takes
// another one.
const service = "clew.querier.v1.Querier"

// limitedService is the same for readers who see only some namespaces whole. It has a name
// of its own so that a querier that does not know of such readers does not answer them.
const limitedService = "clew.querier.v1.LimitedQuerier"

// maxMessageBytes is the size of messages that an answer is cut into.
const maxMessageBytes = 1 << 20

// Every message of an answer begins with one of these, in every version.
const (
	kindPart    byte = 0 // the answer goes on
	kindInterim byte = 1 // the end of an answer before the last one
	kindLast    byte = 2 // the end of the answer
	kindFailed  byte = 3 // the end: a failure
)

// message is bytes. What they mean depends on the method, and on the place in the stream.
type message []byte

var _ rpc.Message = (*message)(nil)

// Wire implements rpc.Message.
func (m *message) Wire() (mem.BufferSlice, error) { return mem.BufferSlice{mem.SliceBuffer(*m)}, nil }

// Parse implements rpc.Message.
func (m *message) Parse(b mem.Buffer) error {
	*m = append((*m)[:0], b.ReadOnlyData()...)
	b.Free()
	return nil
}

// send sends an answer in pieces.
func send(s grpc.ServerStream, kind byte, data []byte) error {
	w := &answerWriter{stream: s}
	_, _ = w.Write(data) // end tells
	return w.end(kind)
}

// answerWriter cuts an answer into messages. After an error it sends no more.
type answerWriter struct {
	stream grpc.ServerStream
	next   message // with a byte for its kind
	err    error
}

func (w *answerWriter) Write(data []byte) (int, error) {
	for rest := data; len(rest) > 0 && w.err == nil; {
		if len(w.next) > maxMessageBytes {
			w.flush(kindPart)
		}
		if w.next == nil {
			w.next = make(message, 1, 1+min(len(rest), maxMessageBytes))
		}
		n := min(len(rest), 1+maxMessageBytes-len(w.next))
		w.next, rest = append(w.next, rest[:n]...), rest[n:]
	}
	return len(data), w.err
}

// end sends the last message of an answer, which has some bytes.
func (w *answerWriter) end(kind byte) error {
	w.flush(kind)
	return w.err
}

func (w *answerWriter) flush(kind byte) {
	if m := w.next; w.err == nil {
		m[0] = kind
		w.err = w.stream.SendMsg(&m)
	}
	w.next = nil
}
