package spans

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

type searchFunc func(context.Context, *traceql.SearchRequest) (*traceql.SearchAnswer, error)

func (f searchFunc) SearchTraceQL(ctx context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return f(ctx, r)
}

// listed answers every search from a list of traces, in its order.
func listed(ids ...byte) searchFunc {
	return func(_ context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		from := 0
		if r.After != nil {
			from = int(r.After.Nth)
		}
		a, to := &traceql.SearchAnswer{}, min(from+r.Limit, len(ids))
		for _, id := range ids[from:to] {
			a.Traces = append(a.Traces, traceql.TraceMatch{ID: trace.ID{id}})
		}
		if to < len(ids) {
			a.Next = &traceql.Key{Nth: uint32(to)}
		}
		return a, nil
	}
}

// collect reads a selection, and stops once it has at least so many traces.
func collect(ctx context.Context, r Reader, s Selection, enough int) (ids []byte, c Coverage, err error) {
	c, err = r.Each(ctx, &s, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			ids = append(ids, page.Traces[i].ID[0])
		}
		if len(ids) >= enough {
			return ErrStop
		}
		return nil
	})
	return ids, c, err
}

// TestEachSpanOnce reads overlapping traces from a real querier, in pages of random sizes.
func TestEachSpanOnce(t *testing.T) {
	rnd, l := rand.New(rand.NewPCG(testseed.New(t), 0)), lab.New(t)
	start := uint64(time.Now().Add(-time.Hour).UnixNano())
	within := storage.TimeRange{Start: start + 10e9, End: start + 50e9}
	want := []byte{}
	for id := byte(1); id <= 200; id++ {
		at := start + rnd.Uint64N(60)*1e9
		l.Next.Join(testspans.Span{Trace: [16]byte{15: byte(1 + rnd.IntN(80))}, ID: [8]byte{id}, Start: time.Unix(0, int64(at)), Duration: time.Millisecond})
		if at >= within.Start && at < within.End {
			want = append(want, id)
		}
	}
	l.Push("a", false)
	for _, c := range []struct{ bySpan, inParts bool }{{false, false}, {true, false}, {true, true}} {
		bySpan := c.bySpan
		most, searches, reported, narrowed := 1+rnd.IntN(9), 0, 0, false
		r := Reader{Tenant: "a", MaxTraces: most, OnRead: func(*storage.Completeness) { reported++ }}
		r.Source = searchFunc(func(ctx context.Context, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
			searches, narrowed = searches+1, narrowed || req.End < within.End
			if req.Limit > most {
				t.Errorf("a search asks for %d traces, and the tenant's limit is %d", req.Limit, most)
			}
			if c.inParts && req.End-req.Start > 2e9 {
				t.Errorf("a search covers %v of 40 s", time.Duration(req.End-req.Start))
			}
			return l.Querier.SearchTraceQL(ctx, "a", req)
		})
		var got []byte
		s := Selection{Query: "{ }", Within: within, Page: 3, MaxPage: 100, BySpan: bySpan}
		if c.inParts {
			s.OnlyNewest(1)
		}
		read, err := r.Each(t.Context(), &s, func(_ context.Context, page *traceql.SearchAnswer) error {
			for i := range page.Traces {
				for _, m := range page.Traces[i].Spansets[0].Spans {
					got = append(got, m.ID[0])
				}
			}
			return nil
		})
		slices.Sort(got)
		if err != nil || read != (Coverage{From: within.Start}) || !slices.Equal(got, want) || reported != searches || narrowed != bySpan {
			t.Errorf("%+v: %+v, %v, narrowed %t, %d of %d searches reported; spans\n%v, want\n%v", c, read, err, narrowed, reported, searches, got, want)
		}
	}
}

func TestOnlyNewestStopsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
		defer cancel()
		slow := searchFunc(func(context.Context, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
			time.Sleep(time.Second)
			return &traceql.SearchAnswer{}, nil
		})
		s := Selection{Query: "{ }", Within: storage.TimeRange{Start: 1, End: 100 * newestParts}, BySpan: true}
		s.OnlyNewest(10)
		_, got, err := collect(ctx, Reader{Source: slow}, s, 10)
		if want := (Coverage{Stopped: true, From: 100 * (newestParts - 5)}); got != want || err != nil {
			t.Errorf("%+v, %v, want %+v", got, err, want)
		}
	})
}

func TestWhyEachEnds(t *testing.T) {
	five := listed(1, 2, 3, 4, 5)
	truncating := searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		a, err := five(ctx, r)
		a.Truncated = "a limit"
		return a, err
	})
	for name, c := range map[string]struct {
		source searchFunc
		enough int
		ids    []byte
		want   Coverage
	}{
		"a trace moves to a later page": {listed(1, 2, 3, 1, 4, 3), 9, []byte{1, 2, 3, 4}, Coverage{}},
		"stopped":                       {five, 3, []byte{1, 2, 3, 4}, Coverage{Stopped: true}},
		"stopped on the last page":      {five, 5, []byte{1, 2, 3, 4, 5}, Coverage{}},
		"truncated":                     {truncating, 9, []byte{1, 2}, Coverage{Truncated: "a limit"}},
	} {
		ids, got, err := collect(t.Context(), Reader{Source: c.source}, Selection{Query: "{ }", Page: 2}, c.enough)
		if err != nil || got != c.want || !slices.Equal(ids, c.ids) {
			t.Errorf("%s: traces %v, %+v, %v", name, ids, got, err)
		}
	}
	_, _, err := collect(t.Context(), Reader{Source: five}, Selection{Query: "{ ", Page: 2}, 9)
	if !errors.As(err, new(*QueryError)) {
		t.Errorf("a wrong query gives %v", err)
	}
}

func TestSmallerPagesInLittleMemory(t *testing.T) {
	ctx, leave := memory.New(64<<20, "budget", nil, nil).Account(t.Context())
	defer leave()
	tooLarge := &traceql.MemoryError{RequestError: &traceql.RequestError{Field: "q"}}
	wrapped := fmt.Errorf("search: %w", traceql.NewMemory(1).Take(make([]traceql.Spanset, 1)))
	for _, refusal := range []error{tooLarge, wrapped, &memory.FullError{}} {
		for _, fitting := range []int{2, 0} {
			r := Reader{Source: searchFunc(func(step context.Context, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
				if held := memory.Of(ctx).Held(); held > 1<<10 {
					t.Errorf("earlier pages still hold %d bytes", held)
				}
				if err := memory.Of(step).Charge(1 << 20); err != nil {
					t.Error(err)
				}
				if req.RetriesSmaller != (req.Limit > 1) {
					t.Errorf("RetriesSmaller is %v for %d traces", req.RetriesSmaller, req.Limit)
				}
				if req.Limit > fitting {
					return nil, refusal
				}
				return listed(1, 2, 3, 4, 5)(step, req)
			})}
			ids, _, err := collect(ctx, r, Selection{Query: "{ }", Page: 100}, 9)
			if fitting > 0 && (err != nil || len(ids) != 5) || fitting == 0 && !errors.Is(err, refusal) || memory.Of(ctx).Held() > 0 {
				t.Errorf("%T beyond %d traces: traces %v, %T, %d bytes held", refusal, fitting, ids, err, memory.Of(ctx).Held())
			}
		}
	}
}

func TestPagesAreSizedByBytes(t *testing.T) {
	large := []traceql.Spanset{{Spans: []traceql.SpanMatch{{Name: strings.Repeat("x", pageBytes/4)}}}}
	for _, c := range []struct {
		maxPage int
		sets    []traceql.Spanset
		want    []int
	}{
		{0, nil, []int{2, 2, 2, 2}},
		{5, nil, []int{2, 5, 5}},
		{5, large, []int{2, 3, 3}},
	} {
		var limits []int
		r := Reader{Source: searchFunc(func(ctx context.Context, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
			limits = append(limits, req.Limit)
			a, err := listed(1, 2, 3, 4, 5, 6, 7, 8)(ctx, req)
			for i := range a.Traces {
				a.Traces[i].Spansets = c.sets
			}
			return a, err
		})}
		_, _, err := collect(t.Context(), r, Selection{Query: "{ }", Page: 2, MaxPage: c.maxPage}, 9)
		if err != nil || !slices.Equal(limits, c.want) {
			t.Errorf("pages of %v traces, want %v: %v", limits, c.want, err)
		}
	}
}
