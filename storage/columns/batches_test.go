package columns_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/rowstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

const now = 1_700_000_000_000_000_000

// TestBatches queries an open Set repeatedly while it grows, and again after it is sealed. Half of the Sets
// get differing copies of spans, also just before they are sealed.
func TestBatches(t *testing.T) {
	seed := testseed.New(t)
	for i := range 4 {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		g := tracetest.New(rng, tracetest.Config{Traces: 1 + rng.IntN(60), Now: now, Copies: i%2 == 1})
		s := columns.New("live", columns.DefaultOptions())
		var sent [][]byte
		for step := range 6 {
			for range rng.IntN(12) {
				sent = append(sent, g.Request())
				if _, err := s.Append(sent[len(sent)-1], now); err != nil {
					t.Fatal(err)
				}
			}
			if step == 5 {
				s.Seal()
			}
			check(t, s, sent)
		}
	}
}

func check(t *testing.T, s *columns.Set, sent [][]byte) {
	t.Helper()
	traces, err := trace.AssembleAll(sent...)
	if err != nil {
		t.Fatal(err)
	}
	parts := s.Parts()
	rowstest.Check(t, parts[:], traces)
}

// TestAssemble joins traces that are split across sources.
func TestAssemble(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	g := tracetest.New(rng, tracetest.Config{Traces: 20, Now: now, Copies: true})
	var sent [][]byte
	for range 20 {
		sent = append(sent, g.Request())
	}
	sent = append(sent, sent[:5]...)
	traces, err := trace.AssembleAll(sent...)
	if err != nil {
		t.Fatal(err)
	}
	s, err := columns.Assemble(sent...)
	if err != nil {
		t.Fatal(err)
	}
	rowstest.Check(t, []storage.Source{s}, traces)
	if _, err := columns.Assemble([]byte{0xff}); err == nil {
		t.Error("no error for bytes that are no OTLP")
	}
}

// TestBatchesWhileAppending checks that batches do not change during appends. It is meant for the race
// detector.
func TestBatchesWhileAppending(t *testing.T) {
	ctx := context.Background()
	rng := rand.New(rand.NewPCG(1, 2))
	g := tracetest.New(rng, tracetest.Config{Traces: 50, Now: now, Copies: true})
	s := columns.New("live", columns.DefaultOptions())
	var wg sync.WaitGroup
	done := make(chan struct{})
	for range 2 {
		wg.Go(func() {
			for last := false; !last; {
				select {
				case <-done:
					last = true
				default:
				}
				for _, p := range s.Parts() {
					batches, err := p.(storage.Scanner).Batches(ctx)
					if err != nil {
						t.Error(err)
						return
					}
					for _, b := range batches {
						readAll(t, b)
					}
				}
			}
		})
	}
	for range 400 {
		if _, err := s.Append(g.Request(), now); err != nil {
			t.Error(err)
		}
	}
	close(done)
	wg.Wait()
}

func readAll(t *testing.T, b storage.Batch) {
	for of := storage.OfStart; of <= storage.OfLinkSpan; of++ {
		f := storage.Field{Of: of}
		switch of {
		case storage.OfSpan, storage.OfResource, storage.OfScope, storage.OfEvent, storage.OfLink:
			f.Key = "k2"
		}
		b.Domain(f)
		c, err := b.Column(context.Background(), f)
		if err != nil {
			t.Error(err)
			return
		}
		for i := range c.Values() {
			_ = c.Value(i)
		}
	}
}
