package peergrpc

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"

	"github.com/clewtrace/clew/internal/cluster/peergrpc/peerpb"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/wait"
)

const (
	// maxBatchBytes limits the size of a message that batches several portions.
	maxBatchBytes = 256 << 10
	// idleAfter is how long an unused stream stays open. The actual time is up to twice as long.
	idleAfter = time.Minute
)

// errIdle ends an unused stream. A push that gets this error was not sent.
var errIdle = errors.New("the stream of pushes was idle")

// pushStream carries pushes to one ingester until it breaks.
type pushStream struct {
	c      *Client
	cancel context.CancelFunc
	done   chan struct{} // closed when all of its goroutines have ended
	wake   chan struct{} // holds a token when something waits

	mu      sync.Mutex
	last    uint64 // the last call number used
	calls   map[uint64]*call
	waiting []*call // to be sent
	err     error   // why the stream has ended
}

// call is a push in flight.
type call struct {
	number uint64
	buf    mem.Buffer // owned by the transport once it is sent
	ended  chan struct{}
	answer *peerpb.PushAnswer // valid once ended is closed; nil: the stream broke
}

// openPushes returns a stream immediately. The stream queues pushes while it is being opened.
func openPushes(c *Client) *pushStream {
	ctx, cancel := context.WithCancel(context.Background())
	s := &pushStream{c: c, cancel: cancel, done: make(chan struct{}), wake: make(chan struct{}, 1), calls: map[uint64]*call{}}
	go s.run(ctx)
	return s
}

func (s *pushStream) hasEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err != nil
}

// push sends a portion and waits for the answer.
func (s *pushStream) push(ctx context.Context, p *portion.Portion) (*peerpb.PushAnswer, error) {
	c := &call{ended: make(chan struct{})}
	s.mu.Lock()
	s.last++
	c.number = s.last
	s.mu.Unlock()
	var err error
	if c.buf, err = encodePush(s.c.net.Buffers, c.number, p); err != nil {
		return nil, err
	}
	if n := c.buf.Len(); n > s.c.net.MaxMessage() {
		c.buf.Free()
		return nil, badMessage("a portion of %d bytes, and messages have at most %d (ingester.max_portion_bytes)", n, s.c.net.MaxMessage())
	}
	s.mu.Lock()
	if s.err != nil {
		defer s.mu.Unlock()
		c.buf.Free()
		return nil, s.err
	}
	s.calls[c.number] = c
	s.waiting = append(s.waiting, c)
	s.mu.Unlock()
	wait.Wake(s.wake)
	select {
	case <-c.ended:
	case <-ctx.Done():
		s.cancelCall(c)
		return nil, ctx.Err()
	}
	if c.answer == nil {
		return nil, s.err // does not change any more
	}
	return c.answer, nil
}

// cancelCall abandons a call. If the call is still queued, it is never sent.
func (s *pushStream) cancelCall(c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.calls, c.number)
	if i := slices.Index(s.waiting, c); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
		c.buf.Free()
	}
}

// next removes queued calls and returns them as one message.
func (s *pushStream) next() (msg sentPushes) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size, n := 0, 0
	for _, c := range s.waiting {
		if size += c.buf.Len(); n > 0 && size > min(maxBatchBytes, s.c.net.MaxMessage()) {
			break
		}
		msg = append(msg, c.buf)
		n++
	}
	s.waiting = slices.Delete(s.waiting, 0, n)
	return msg
}

// end fails all current and future calls.
func (s *pushStream) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endLocked(err)
}

func (s *pushStream) endLocked(err error) {
	if s.err != nil {
		return
	}
	s.err = err
	for _, c := range s.waiting {
		c.buf.Free()
	}
	for _, c := range s.calls {
		close(c.ended)
	}
	s.waiting, s.calls = nil, nil
	s.cancel()
}

// endIdle ends the stream if there has been no push since the call with number seen. It returns the last
// call number.
func (s *pushStream) endIdle(seen uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == seen && len(s.calls) == 0 {
		s.endLocked(errIdle)
	}
	return s.last
}

func (s *pushStream) run(ctx context.Context) {
	defer close(s.done)
	stream, err := s.c.calls.Push(s.c.withTarget(ctx))
	if err != nil {
		s.end(err)
		return
	}
	var sender sync.WaitGroup
	sender.Go(func() { s.send(ctx, stream) })
	for {
		var r peerpb.PushResponse
		if err := stream.RecvMsg(&r); err != nil {
			if errors.Is(err, io.EOF) {
				err = errors.New("it ended the stream of pushes")
			}
			s.end(err)
			break
		}
		s.answered(&r)
	}
	sender.Wait()
}

func (s *pushStream) answered(r *peerpb.PushResponse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range r.GetAnswers() {
		if c := s.calls[a.GetNumber()]; c != nil {
			delete(s.calls, c.number)
			c.answer = a
			close(c.ended)
		}
	}
}

// send sends queued calls until the stream breaks or is idle.
func (s *pushStream) send(ctx context.Context, stream grpc.ClientStream) {
	idle := time.NewTicker(idleAfter)
	defer idle.Stop()
	for seen := uint64(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-idle.C:
			seen = s.endIdle(seen)
		case <-s.wake:
			for msg := s.next(); len(msg) > 0; msg = s.next() {
				if stream.SendMsg(&msg) != nil {
					return // RecvMsg reports the cause
				}
			}
		}
	}
}
