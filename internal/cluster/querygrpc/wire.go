package querygrpc

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/clewtrace/clew/internal/cluster/rpc"
)

// service is the gRPC service name. An incompatible change needs a new name.
const service = "clew.querier.v1.Querier"

// limitedService is the service name for the queries of namespace-restricted users. It is a separate name
// so that a call that has lost its namespaces is refused, and not answered in full.
const limitedService = "clew.querier.v1.LimitedQuerier"

// maxMessageBytes is the size of the messages that an answer is split into.
const maxMessageBytes = 1 << 20

// The first byte of every answer message is its kind. The values must not change between versions.
const (
	kindPart     byte = 0 // the answer continues in the next message
	kindInterim  byte = 1 // the end of an interim answer
	kindLast     byte = 2 // the end of the final answer
	kindFailed   byte = 3 // the end of a failure
	kindReport   byte = 4 // the end of a plan.Report, which precedes the final answer to a request with a task
	kindHandover byte = 5 // the end of a plan.Handover; only a frontend that has set plan.Task.MaxLiveWork gets one
)

// message is raw bytes. Their meaning depends on the method and on the position in the stream.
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

// send sends an answer in one or more messages.
func send(s grpc.ServerStream, kind byte, data []byte) error {
	w := &answerWriter{stream: s}
	_, _ = w.Write(data) // end reports write errors
	return w.end(kind)
}

// answerWriter splits an answer into messages. It stops sending after an error.
type answerWriter struct {
	stream grpc.ServerStream
	next   message // the pending message; its first byte is reserved for the kind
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

// end sends the last message of an answer. The answer must not be empty.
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
