package peergrpc

import (
	"context"
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// searched answers Recent with what a test says, and notes the request.
type searched struct {
	peer.Peer
	ask    *peer.RecentRequest
	answer peer.Recent
	open   chan int // changes of how many sources are in use
	asked  func()   // if not nil, is called before each answer
}

type counted struct {
	storage.Source
	open chan int
}

func (c counted) Release() { c.open <- -1 }

func (s *searched) Recent(_ context.Context, ask *peer.RecentRequest) (*peer.Recent, error) {
	s.ask = ask
	if s.asked != nil {
		s.asked()
	}
	r := s.answer
	r.Sources = nil
	for _, src := range s.answer.Sources {
		s.open <- 1
		r.Sources = append(r.Sources, counted{src, s.open})
	}
	return &r, nil
}

// released waits until as many sources were released as were opened.
func (s *searched) released(t *testing.T) {
	t.Helper()
	open, timeout := 0, time.After(time.Minute)
	for range 2 * len(s.answer.Sources) {
		select {
		case n := <-s.open:
			open += n
		case <-timeout:
			t.Fatalf("%d sources were not released", open)
		}
	}
	if open != 0 {
		t.Errorf("%d sources are open", open)
	}
}

func liveSources(t *testing.T) []storage.Source {
	t.Helper()
	set := columns.New("live", columns.DefaultOptions())
	if _, err := set.Append(tracetest.New(rand.New(rand.NewPCG(1, 2)), tracetest.Config{Traces: 5, Now: 1e18}).Request(), 1e18); err != nil {
		t.Fatal(err)
	}
	parts := set.Parts()
	return parts[:]
}

func TestRecent(t *testing.T) {
	s := &searched{open: make(chan int, 100)}
	s.answer.Owners, s.answer.Roster = []portion.Identity{anyIdentity("o")}, 8
	s.answer.NoRecords = true
	s.answer.Replaying, s.answer.Failed = true, []storage.FailedSource{{Name: "log", Reason: "damaged \xff"}}
	n := newNet()
	p := serve(t, n, anyIdentity("ingester-0"), "", s)
	c := dial(t, n, p)
	ask := &peer.RecentRequest{Tenant: tenant.Single, Version: 7, Since: 3 * time.Second, Asked: []portion.Identity{p.id, s.answer.Owners[0]}}

	r, err := c.Recent(t.Context(), ask) // nothing to read
	want := s.answer
	want.Failed = []storage.FailedSource{{Name: "ingester-0: log", Reason: "damaged \uFFFD"}}
	if err != nil || !reflect.DeepEqual(r, &want) || !reflect.DeepEqual(s.ask, ask) {
		t.Errorf("got %+v, %v; want %+v\nasked %+v, want %+v", r, err, want, s.ask, ask)
	}

	s.answer.Sources = liveSources(t)
	for _, end := range []struct {
		what string
		how  func(r *peer.Recent, cancel func())
	}{
		{"released", func(r *peer.Recent, _ func()) {
			for _, src := range r.Sources {
				src.Release()
			}
		}},
		{"the query was given up", func(_ *peer.Recent, cancel func()) { cancel() }},
		{"the querier died", func(*peer.Recent, func()) { c.Close() }},
	} {
		t.Run(end.what, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			r, err := c.Recent(ctx, ask)
			if err != nil || len(r.Sources) != 2 {
				t.Fatalf("%+v, %v", r, err)
			}
			if found, err := r.Sources[0].Search(ctx, &storage.Query{}); err != nil || len(found) == 0 {
				t.Errorf("found %v, %v", found, err)
			}
			end.how(r, cancel)
			s.released(t)
		})
	}
}

// TestStopKeepsWhatWasAnswered stops an ingester during a query. The other ingesters omit the spans that
// it serves, so its sources must stay readable. Later queries are refused and fall back to the others.
func TestStopKeepsWhatWasAnswered(t *testing.T) {
	asked, answer := make(chan struct{}), make(chan struct{})
	s := &searched{open: make(chan int, 100), asked: sync.OnceFunc(func() { close(asked); <-answer })}
	s.answer.Sources = liveSources(t)
	n := newNet()
	p := serve(t, n, anyIdentity("ingester-0"), "", s)
	c, ask := dial(t, n, p), &peer.RecentRequest{Tenant: tenant.Single}

	var r *peer.Recent
	answered := make(chan error)
	go func() {
		var err error
		r, err = c.Recent(t.Context(), ask)
		answered <- err
	}()
	<-asked
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if p.server.Drain(over) == nil {
		t.Error("drained while a query is being answered")
	}
	drained := make(chan error)
	go func() {
		err := p.server.Drain(t.Context())
		p.server.Stop()
		drained <- err
	}()
	close(answer)
	if err := <-answered; err != nil {
		t.Fatal(err)
	}
	if late, err := c.Recent(t.Context(), ask); err == nil {
		t.Fatalf("a query that came after the stop began has %d sources", len(late.Sources))
	}
	if found, err := r.Sources[0].Search(t.Context(), &storage.Query{}); err != nil || len(found) == 0 {
		t.Errorf("found %v, %v", found, err)
	}
	for _, src := range r.Sources {
		src.Release()
	}
	if err := <-drained; err != nil {
		t.Error(err)
	}
	s.released(t)
}
