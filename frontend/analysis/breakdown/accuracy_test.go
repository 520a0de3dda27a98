package breakdown

import (
	"cmp"
	"context"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// shop makes requests with heavy tails, in which calls follow each other. Their exact shares are therefore plain sums.
type shop struct {
	*fixture
	rng *rand.Rand
	// times has the milliseconds of each call path.
	times  map[string]float64
	failed float64
}

func newShop(t testing.TB, seed, run uint64) *shop {
	return &shop{fixture: newLab(t), rng: rand.New(rand.NewPCG(seed, run)), times: map[string]float64{}}
}

// An idKind changes the random ID of a request that calls something.
type idKind func(id *pcommon.TraceID, offset time.Duration, callee string)

func randomIDs(*pcommon.TraceID, time.Duration, string) {}

func timeFirst(id *pcommon.TraceID, offset time.Duration, _ string) {
	binary.BigEndian.PutUint32(id[:], 0x6b000000+uint32(offset.Seconds()))
}

func shortIDs(id *pcommon.TraceID, _ time.Duration, _ string) { clear(id[:8]) }

// hostFirst puts the IDs of one kind of request where a range of random ones is drawn.
func hostFirst(id *pcommon.TraceID, _ time.Duration, callee string) {
	if callee == "search" {
		binary.BigEndian.PutUint32(id[:], 0x80000001)
	}
}

// fill adds an hour of requests in some blocks.
func (s *shop) fill(traces, blocks, rowGroupRows int, kind idKind) {
	incident := s.rng.IntN(traces * 9 / 10)
	stuck := s.rng.IntN(traces)
	for i := range traces {
		call := at("db", "root", 10, 0, client)
		length := 40 * math.Exp(s.rng.NormFloat64()/2)
		switch luck := s.rng.Float64(); {
		case i == stuck: // a tenth of all time
			call.Name = "lock"
			length = 10 * float64(traces)
		case luck < 0.01:
			call = at("refused", "root", 10, 0, client, failed)
		case luck < 0.06: // Pareto, without a finite variance
			call.Name = []string{"bank", "mail"}[s.rng.IntN(2)]
			length = 150 * math.Pow(1-s.rng.Float64(), -1/1.3)
		case i >= incident && i < incident+traces/10: // neither slow nor failed
			call.Name = "fallback"
		case luck < 0.3:
			call.Name = "search"
		}
		call.End = call.Begin + int64(length)
		s.add(time.Duration(i)*time.Hour/time.Duration(traces), call, kind)
		if (i+1)%(traces/blocks) == 0 {
			s.AddBlock("a", rowGroupRows)
		}
	}
}

func (s *shop) add(offset time.Duration, call row, kind idKind) {
	var id pcommon.TraceID
	binary.BigEndian.PutUint64(id[:], s.rng.Uint64())
	binary.BigEndian.PutUint64(id[8:], s.rng.Uint64())
	kind(&id, offset, call.Name)
	s.spans(id, offset, at("root", "", 0, call.End), call)
	s.times["root"] += float64(call.End)
	s.times["root > "+call.Name] += float64(call.End - call.Begin)
	if call.Name == "refused" {
		s.failed++
	}
}

// usual returns a request as the API makes it.
func (l *fixture) usual() Request {
	req := l.request(`{ name = "root" }`)
	req.Margin = DefaultMargin
	req.Cache = cache.New(64<<20, nil)
	return req
}

// worstError returns the largest error of a share, also of a call path that the answer lacks.
func (s *shop) worstError(a *Answer) (worst float64) {
	nodes := byPath(a)
	for path, time := range s.times {
		worst = max(worst, math.Abs(cmp.Or(nodes[path].Selection, &Figures{}).Share-time/s.times["root"]))
	}
	return worst
}

// mostMisses is how many of some runs may exceed a margin of 95 %. An honest margin fails this once in 1,000 times.
func mostMisses(runs int) int { return int(risk*float64(runs) + 4.2*math.Sqrt(risk*float64(runs))) }

func TestAccuracy(t *testing.T) {
	runs := effort.Rounds(t, 20, 20, 400)
	traces := effort.Rounds(t, 6000, 6000, 40_000)
	seed := testseed.New(t)
	var beyondThree, beyondMargin, read int
	for run := range runs {
		testseed.Part(t, func(t testing.TB) {
			s := newShop(t, seed, uint64(run))
			s.fill(traces, 2, 2000, []idKind{randomIDs, timeFirst, shortIDs, hostFirst}[run%4])
			req := s.usual()
			req.MaxTraces = min(req.MaxTraces, traces/2)
			a := s.compute(req)
			got := a.Selection
			if !got.Sampled || got.Margin <= 0 || got.Margin > DefaultMargin || math.Abs(got.AllRequests/float64(traces)-1) > 0.07 {
				t.Errorf("run %d: %+v", run, *got)
			}
			if failed := byPath(a)["root > refused"].Selection.Errors * float64(traces); math.Abs(failed/s.failed-1) > 0.6 {
				t.Errorf("run %d: estimates %.0f failed calls, want %.0f", run, failed, s.failed)
			}
			read += got.Traces
			if s.worstError(a) > 0.03 {
				beyondThree++
			}
			if s.worstError(a) > got.Margin {
				beyondMargin++
			}
		})
	}
	t.Logf("of %d runs, %d are beyond 3 points and %d beyond their margin; a run reads %d traces", runs, beyondThree, beyondMargin, read/runs)
	if beyondThree > runs/20 || beyondMargin > mostMisses(runs) || read/runs > 2000 {
		t.Fail()
	}
}

// With IDs that begin with the time, a row group is a stretch of time, which makes its traces most alike.
func TestMarginOfRowGroups(t *testing.T) {
	const traces = 3000
	runs := effort.Rounds(t, 12, 12, 400)
	seed := testseed.New(t)
	misses := 0
	for run := range runs {
		testseed.Part(t, func(t testing.TB) {
			s := newShop(t, seed, uint64(run))
			s.start = time.Unix(1_700_000_000, s.rng.Int64N(1e9)) // the times of a block choose its row groups
			s.Received = s.start
			callee := "db"
			for i := range traces {
				if s.rng.IntN(30) == 0 {
					callee = quarters[s.rng.IntN(2)]
				}
				s.add(time.Duration(i)*time.Second, at(callee, "root", 1, 50), timeFirst)
			}
			s.AddBlock("a", 60)
			s.searcher = searchFunc(func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
				r.Only.MaxSpans = min(r.Only.MaxSpans, 2*traces/5)
				return s.Querier.SearchTraceQL(ctx, "a", r)
			})
			req := s.usual()
			req.MaxTraces = traces / 4
			a := s.compute(req)
			if !a.Selection.SearchedInPart || a.Selection.Margin > 0.45 {
				t.Errorf("run %d: %+v", run, *a.Selection)
			}
			if s.worstError(a) > a.Selection.Margin {
				misses++
			}
		})
	}
	if misses > mostMisses(runs) {
		t.Errorf("%d of %d runs are beyond their margin", misses, runs)
	}
}

func TestSizeOfSample(t *testing.T) {
	const traces = 4000
	s := newShop(t, testseed.New(t), 0)
	s.fill(traces, 2, 2000, randomIDs)
	req := s.usual()
	read := 0
	for _, req.Margin = range []float64{0.1, 0.005, 0} {
		a := s.compute(req)
		if got := a.Selection; got.Traces < read || got.Margin > req.Margin || got.Sampled != (got.Traces < traces) || got.AllRequests != traces {
			t.Errorf("margin %v: %+v, after %d traces", req.Margin, *got, read)
		}
		read = a.Selection.Traces
		if req.Margin == 0.1 && read > traces/4 || req.Margin == 0 && s.worstError(a) > 1e-6 {
			t.Errorf("margin %v: %d traces, with an error of %v", req.Margin, read, s.worstError(a))
		}
	}
	req.Margin, req.MaxTraces = 0.1, traces/2
	if got := s.compute(req).Selection; !got.Sampled || got.Traces > traces/4 || got.Limit != "" {
		t.Errorf("%+v, want a sample that its margin has ended", *got)
	}
	req.Margin = 0.0001
	for _, req.Limits = range []Limits{{500, 100_000, 10}, {10_000, 1000, 10}} {
		for _, req.WholeTraces = range []bool{false, true} {
			a := s.compute(req)
			if got := a.Selection; got.Traces > 500 || got.Traces < 450 || got.Margin <= req.Margin || byPath(a)["root > lock"].Selection == nil {
				t.Errorf("%+v: %+v, want about 500 traces, with the one that is stuck", req.Limits, *got)
			}
		}
	}
}

func TestMixedGeneratorsOfIDs(t *testing.T) {
	const traces = 8000
	for name, c := range map[string]struct{ oneIn, bits, otherBits int }{
		"half with 63 bits": {2, 63, 128}, "few with 63 bits": {25, 63, 64}, "few with 62 bits": {25, 62, 128}, "half with 127 bits": {2, 127, 128},
	} {
		rng := rand.New(rand.NewPCG(testseed.New(t), 0))
		list := make([]listedTrace, traces)
		for i := range list {
			bits := c.otherBits
			if i%c.oneIn == 0 {
				bits = c.bits
			}
			list[i] = listedTrace{start: uint64(i), hash: rng.Uint64(), spans: 2, oneIn: 1, requests: []request{{duration: 50, weight: 1}}}
			binary.BigEndian.PutUint64(list[i].id[:], rng.Uint64()>>(128-bits))
			binary.BigEndian.PutUint64(list[i].id[8:], rng.Uint64()>>max(64-bits, 0))
		}
		got := 0.0
		for _, drawn := range draw(stratify(list, 2000), 2000) {
			if int(drawn.start)%c.oneIn == 0 {
				got += drawn.oneIn
			}
		}
		if want := float64(traces / c.oneIn); math.Abs(got-want) > 9*math.Sqrt(want) { // 5 standard deviations
			t.Errorf("%s: the draw stands for %.0f of them, want %.0f", name, got, want)
		}
	}
}

func TestTracesWithManyRequestsAreOutliers(t *testing.T) {
	l := newLab(t)
	for i := range 3000 {
		l.trace(time.Duration(i)*time.Second, at("single", "", 0, 50))
	}
	var batch []row
	for i := range 250 {
		batch = append(batch, at("batch#"+strconv.Itoa(i), "", 0, 50))
	}
	for _, inBlock := range []bool{true, false} {
		l.trace(time.Minute, batch...)
		l.Push("a", inBlock)
	}
	req := l.request("{ }")
	req.MaxTraces = 100
	a := l.compute(req)
	if got := cmp.Or(byPath(a)["batch"].Selection, &Figures{}).Calls * a.Selection.AllRequests; math.Abs(got-500) > 1 {
		t.Errorf("%.0f requests of batches, want 500: %+v", got, *a.Selection)
	}
}
