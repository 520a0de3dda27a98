package peergrpc

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/wait"
)

// receiver handles the pushes of one stream concurrently.
type receiver struct {
	s    *Server
	wake chan struct{} // holds a token when there are answers

	mu      sync.Mutex
	answers []*peerpb.PushAnswer // to be sent
	pending int                  // pushes without an answer
	stopped bool                 // accepts no more pushes
}

// Push implements peerpb.PeerServer.
func (s *Server) Push(stream grpc.BidiStreamingServer[peerpb.PushRequest, peerpb.PushResponse]) error {
	if err := s.checkTarget(stream.Context()); err != nil {
		return err
	}
	r := &receiver{s: s, wake: make(chan struct{}, 1)}
	read := make(chan error, 1)
	go func() { read <- r.receive(stream) }()
	var end error
	for ended, stop := false, s.stop; ; {
		select {
		case <-r.wake:
		case err := <-read:
			if ended = true; !errors.Is(err, io.EOF) {
				end = err
			}
		case <-stop:
			stop, ended, end = nil, true, errStopping
		}
		answers, pending := r.takeAnswers(ended)
		if len(answers) > 0 {
			if err := stream.Send(&peerpb.PushResponse{Answers: answers}); err != nil {
				return err
			}
		}
		if ended && pending == 0 {
			return end
		}
	}
}

// takeAnswers returns the responses that are ready, and the number of pushes still in flight.
func (r *receiver) takeAnswers(stop bool) (answers []*peerpb.PushAnswer, pending int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answers, r.answers = r.answers, nil
	r.stopped = r.stopped || stop
	return answers, r.pending
}

// receive reads the stream to its end.
func (r *receiver) receive(stream grpc.ServerStream) error {
	ctx := stream.Context()
	for {
		var m receivedPushes
		if err := stream.RecvMsg(&m); err != nil {
			return err
		}
		size := min(int64(m.buf.Len()), maxReceived)
		if err := r.s.memory.Acquire(ctx, size); err != nil {
			return err
		}
		if !r.begin(len(m.pushes)) {
			m.buf.Free()
			r.s.memory.Release(size)
			return nil // the stream is ending, so the sender treats these outcomes as unknown
		}
		free := func() {
			m.buf.Free()
			r.s.memory.Release(size)
		}
		if len(m.pushes) == 0 {
			free()
			continue
		}
		left := new(atomic.Int32)
		left.Store(int32(len(m.pushes)))
		for _, p := range m.pushes {
			go func() {
				a := r.push(ctx, p)
				if left.Add(-1) == 0 {
					free()
				}
				r.answer(a)
			}()
		}
	}
}

func (r *receiver) begin(n int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.stopped {
		r.pending += n
	}
	return !r.stopped
}

func (r *receiver) push(ctx context.Context, p receivedPush) *peerpb.PushAnswer {
	if p.err != nil {
		return &peerpb.PushAnswer{Number: p.number, Error: p.err.Error()}
	}
	receipt, err := r.s.peer.Push(ctx, p.Portion)
	return fromOutcome(p.number, receipt, err)
}

func (r *receiver) answer(a *peerpb.PushAnswer) {
	r.mu.Lock()
	r.answers = append(r.answers, a)
	r.pending--
	r.mu.Unlock()
	wait.Wake(r.wake)
}
