package peergrpc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestPush sends concurrent pushes, and checks both what the server receives and the responses.
func TestPush(t *testing.T) {
	want := map[uint64]*portion.Portion{}
	refusal := &portion.Refusal{Reason: "live_bytes", Detail: "full", RetryAfter: 3 * time.Second}
	outcome := func(seq uint64) (portion.Receipt, error) {
		switch seq % 5 {
		case 0:
			return portion.Receipt{}, refusal
		case 1:
			return portion.Receipt{}, peer.ErrUnknown
		case 2:
			return portion.Receipt{}, errors.New("disk gone")
		case 3:
			return portion.Receipt{Builds: true, Rejected: map[string]int{"malformed_span": int(seq)}}, nil
		}
		return portion.Receipt{}, nil
	}
	n := newNet()
	s := serve(t, n, anyIdentity("ingester-0"), "", &scripted{push: func(_ context.Context, p *portion.Portion) (portion.Receipt, error) {
		if !reflect.DeepEqual(p, want[p.Seq]) {
			return portion.Receipt{}, fmt.Errorf("portion %d came as another one", p.Seq)
		}
		return outcome(p.Seq)
	}})
	c := dial(t, n, s)
	rng := rand.New(rand.NewPCG(1, 2))
	for seq := range uint64(300) {
		want[seq] = anyPortion(rng, seq, 1+rng.IntN(100_000))
	}
	want[7].Payload = make([]byte, 7<<20) // larger than windows
	var wg sync.WaitGroup
	for seq, p := range want {
		wg.Go(func() {
			r, err := c.Push(t.Context(), p)
			wantR, wantErr := outcome(seq)
			if !reflect.DeepEqual(r, wantR) || (err == nil) != (wantErr == nil) || err != nil && !strings.Contains(err.Error(), wantErr.Error()) {
				t.Errorf("portion %d: %+v, %v; want %+v, %v", seq, r, err, wantR, wantErr)
			}
			var got *portion.Refusal
			if errors.As(err, &got) != (seq%5 == 0) || errors.Is(err, peer.ErrUnknown) != (seq%5 == 1) {
				t.Errorf("portion %d: %#v", seq, err)
			}
		})
	}
	wg.Wait()
	if _, err := c.Push(t.Context(), anyPortion(rng, 1, 9<<20)); err == nil || !strings.Contains(err.Error(), "ingester.max_portion_bytes") {
		t.Errorf("too large a portion: %v", err)
	}
}

// TestPushWithoutAnswer checks that deadlines are honored, and that a broken connection immediately fails
// the pushes in flight. The next push opens a new connection.
func TestPushWithoutAnswer(t *testing.T) {
	n := newNet()
	taken := make(chan uint64, 100)
	slow := &scripted{push: func(ctx context.Context, p *portion.Portion) (portion.Receipt, error) {
		taken <- p.Seq
		<-ctx.Done()
		return portion.Receipt{}, ctx.Err()
	}}
	s := serve(t, n, anyIdentity("ingester-0"), "", slow)
	c := dial(t, n, s)
	rng := rand.New(rand.NewPCG(1, 2))
	p := anyPortion(rng, 1, 1000)
	for wait := 50 * time.Millisecond; len(taken) == 0; wait *= 2 { // what could not be sent in time never is
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		if _, err := c.Push(ctx, p); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("past the deadline: %v", err)
		}
		cancel()
	}
	p = anyPortion(rng, 2, 1000)
	ended := make(chan error)
	go func() {
		_, err := c.Push(t.Context(), p)
		ended <- err
	}()
	for <-taken != p.Seq { // one before it may arrive late
	}
	s.kill()
	if err := <-ended; err == nil || !strings.Contains(err.Error(), s.address) || errors.As(err, new(*portion.Refusal)) {
		t.Errorf("of a process that died: %v", err)
	}
	if _, err := c.Push(t.Context(), p); err == nil || !strings.Contains(err.Error(), "ingester-0") {
		t.Errorf("to a dead process: %v", err)
	}
	serve(t, n, s.id, s.address, &scripted{push: func(context.Context, *portion.Portion) (portion.Receipt, error) {
		return portion.Receipt{Builds: true}, nil
	}})
	testwait.NoError(t, "the restarted process takes a portion", func() error {
		r, err := c.Push(t.Context(), p)
		if err == nil && !r.Builds {
			err = errors.New("it does not build")
		}
		return err
	})
}

// TestStop checks that a stopping server answers the pushes it has accepted, and then ends its streams.
func TestStop(t *testing.T) {
	n := newNet()
	taken, proceed := make(chan struct{}), make(chan struct{})
	s := serve(t, n, anyIdentity("ingester-0"), "", &scripted{push: func(context.Context, *portion.Portion) (portion.Receipt, error) {
		close(taken)
		<-proceed
		return portion.Receipt{Builds: true}, nil
	}})
	c := dial(t, n, s)
	p := anyPortion(rand.New(rand.NewPCG(1, 2)), 1, 1000)
	ended := make(chan error)
	go func() {
		_, err := c.Push(t.Context(), p)
		ended <- err
	}()
	<-taken
	s.server.Stop()
	close(proceed)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	s.grpc.GracefulStop()
}

// TestOtherIncarnation checks that calls for an ingester that lost its disk do not reach its successor.
func TestOtherIncarnation(t *testing.T) {
	n := newNet()
	s := serve(t, n, anyIdentity("ingester-0"), "", &scripted{})
	s.id = anyIdentity("ingester-0")
	c := dial(t, n, s)
	_, err := c.Push(t.Context(), anyPortion(rand.New(rand.NewPCG(1, 2)), 1, 1000))
	_, err2 := c.Holds(t.Context(), nil)
	for _, err := range []error{err, err2} {
		if err == nil || !strings.Contains(err.Error(), "the request is for") {
			t.Errorf("answered for another one: %v", err)
		}
	}
}

func TestSets(t *testing.T) {
	n := newNet()
	rng := rand.New(rand.NewPCG(1, 2))
	var ask []portion.Set
	for i := range uint64(3) {
		set := portion.Set{Stream: anyPortion(rng, 1, 1).Stream}
		set.Seqs.Add(i, i+2)
		set.Seqs.Add(i+7, i+7)
		ask = append(ask, set)
	}
	peer := &scripted{held: []peer.Held{{Building: ask[0].Seqs}, {Logged: ask[1].Seqs}, {Covered: ask[2].Seqs, Version: 9}}}
	c := dial(t, n, serve(t, n, anyIdentity("ingester-0"), "", peer))
	held, err := c.Holds(t.Context(), ask)
	if err != nil || !reflect.DeepEqual(held, peer.held) {
		t.Errorf("%+v, %v; want %+v", held, err, peer.held)
	}
	if err := errors.Join(c.Abort(t.Context(), ask), c.Cut(t.Context(), ask)); err != nil {
		t.Error(err)
	}
	for _, what := range []string{"holds", "abort", "cut"} {
		if !reflect.DeepEqual(peer.sets[what], ask) {
			t.Errorf("%s: asked for %+v, want %+v", what, peer.sets[what], ask)
		}
	}
	if r, err := dial(t, n, serve(t, n, anyIdentity("i"), "", &scripted{push: func(_ context.Context, p *portion.Portion) (portion.Receipt, error) {
		return portion.Receipt{Builds: p.Seq == 5 && p.Stream == ask[0].Stream}, nil
	}})).Promote(t.Context(), portion.ID{Stream: ask[0].Stream, Seq: 5}); err != nil || !r.Builds {
		t.Errorf("promote: %+v, %v", r, err)
	}
}
