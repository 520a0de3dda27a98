package usage

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// summarize stores and returns the summary of a block, however small that is.
func (f *fixture) summarize(e *manifest.Entry) []byte {
	all, large := corrections.MinRows, corrections.LargeRows
	corrections.MinRows, corrections.LargeRows = 1, 1
	f.T.Cleanup(func() { corrections.MinRows, corrections.LargeRows = all, large })
	b := at.Must(block.Open(f.T.Context(), backend.BlockObjects(f.Store, at.Tenant, e.ID), e.Meta(at.Tenant), nil))
	summary := at.Must(Summarize(derivedtest.Context(f.T), b, e))
	f.putSummary(e, corrections.Compress(summary))
	return summary
}

func (f *fixture) putSummary(e *manifest.Entry, stored []byte) {
	if err := corrections.Put(f.T.Context(), f.Store, at.Tenant, corrections.SummaryName(e.ID, SummaryKind, nil, ""), stored); err != nil {
		f.T.Fatal(err)
	}
}

// reportFromSummaries asks a new Service, which must read no block.
func (f *fixture) reportFromSummaries(req Request) *Report {
	f.T.Helper()
	f.s = New(f.s.cfg, f.s.o)
	f.blockReads.Store(0)
	r := f.report(req)
	if n := f.blockReads.Load(); n > 0 {
		f.T.Errorf("%d reads of blocks that have summaries", n)
	}
	return r
}

// The block has a burst, spans that grow, out-of-window spans, and many services and operations of one span each. Its
// parts are one row group each, so the census is complete.
func TestCensusCorrectsTheSample(t *testing.T) {
	f := newFixture(t)
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	first := rng.IntN(1 << 30)
	var spans []at.Span
	for n := range 12_000 {
		minute := rng.IntN(60)
		s := at.Span{Trace: first + n, N: 1, Service: "web", Namespace: "front", Name: "get", Attributes: map[string]any{"body": strings.Repeat("x", 1+minute/30*400)}}
		word := strings.Map(func(r rune) rune { return r - '0' + 'q' }, fmt.Sprint(n))
		switch {
		case n < 10:
			s.Service = word
		case n < 20:
			s.Name = word
		case n < 500:
			s.Service = "burst"
			minute = 7
		case n < 510:
			minute = -30 * 24 * 60
		}
		s.Start = noon.Add(time.Duration(minute)*time.Minute + time.Duration(rng.IntN(60))*time.Second)
		spans = append(spans, s)
	}
	e := f.AddBlock(noon.Add(2*time.Hour), at.OTLP(spans...))
	// A sample also has a few of the services that only the census has found.
	hasSampled := func(r *Report, spans uint64) bool {
		return r.Sample.Spans >= spans && r.Sample.Spans <= spans+1+spans/spansPerPage/2
	}
	check := func(report func(Request) *Report, sampled uint64) {
		for _, req := range []Request{{}, {Start: noon.Add(5 * time.Minute), End: noon.Add(15 * time.Minute)}, {Start: noon.Add(30 * time.Minute), End: noon.Add(time.Hour)}} {
			within := without(spans, func(s *at.Span) bool {
				return !req.End.IsZero() && (s.Start.Before(req.Start) || !s.Start.Before(req.End))
			})
			want := map[string]int64{}
			for _, s := range within {
				want[s.Service+" "+s.Name]++
			}
			r := report(req)
			got := map[string]int64{}
			for _, row := range r.By[ByOperation].Rows {
				got[row.Service+" "+row.Name] = row.Spans
			}
			if fmt.Sprint(got) != fmt.Sprint(want) || !hasSampled(r, sampled) {
				t.Errorf("from %v, by %d sampled spans: got %v, want %v", req.Start, r.Sample.Spans, got, want)
			}
			if sent := len(at.OTLP(within...)); !isAccurate(r.Total.ReceivedBytes, int64(sent), report(Request{}).Total.ReceivedBytes) {
				t.Errorf("from %v, by %d sampled spans: %d bytes received, %d sent", req.Start, sampled, r.Total.ReceivedBytes, sent)
			}
		}
	}
	check(f.report, 8*spansPerPage)
	f.summarize(e)
	check(f.reportFromSummaries, leastSpans)

	f.s.cfg.SamplePages = 32
	if r := f.report(Request{}); !hasSampled(r, 8*spansPerPage) {
		t.Errorf("a report with many pages for one block has sampled %d spans", r.Sample.Spans)
	}

	f.s.cfg.SamplePages = 1
	f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(first)}})
	if row := rowOf(f.report(Request{}), ByService, spans[0].Service); row.Name != "" {
		t.Errorf("a deleted service is named: %+v", row)
	}
}

// isAccurate is the accuracy that the manual states.
func isAccurate(got, exact, total int64) bool {
	return math.Abs(float64(got-exact)) <= 0.1*float64(exact)+0.03*float64(total)
}

// With summaries, a report sees more blocks than it would sample, but not any number of them.
func TestEachBlockHasItsOwnSummary(t *testing.T) {
	f := newFixture(t)
	f.s.cfg.SamplePages = 3
	var blocks []*manifest.Entry
	for n := range 3 * summariesPerPage {
		day := noon.AddDate(0, 0, n)
		own := without(shop(10*n, 10, day), func(s *at.Span) bool { s.Namespace = fmt.Sprint(n); return false })
		blocks = append(blocks, f.AddBlock(day.Add(time.Hour), at.OTLP(own...)))
		f.summarize(blocks[n])
	}
	r := f.reportFromSummaries(Request{})
	for n, e := range blocks {
		if row := rowOf(r, ByNamespace, fmt.Sprint(n)); row.StoredBytes != int64(e.Bytes()) || row.Spans != int64(e.Rows()) {
			t.Errorf("%+v, want %d bytes", row, e.Bytes())
		}
	}
	if web := f.report(Request{Service: new("web")}); rowOf(web, ByAttribute, "span.http.route").Spans != int64(10*len(blocks)) || rowOf(web, ByAttribute, "span.policy").Spans > 0 {
		t.Errorf("the attributes of one service: %+v", web.By[ByAttribute].Rows)
	}
	if _, c, err := f.s.Report(t.Context(), at.Tenant, &Request{Limit: 5}); err != nil || c.Gets > 0 {
		t.Errorf("a repeat sends %d requests: %v", c.Gets, err)
	}
	f.s.cfg.SamplePages = 2
	if r := f.reportFromSummaries(Request{}); r.Sample.Blocks != 2*summariesPerPage || r.Total.StoredBytes != r.Blocks.Bytes {
		t.Errorf("%+v, %+v", r.Sample, r.Total)
	}
}

func TestUnusableSummariesAreSampled(t *testing.T) {
	f := newFixture(t)
	e := f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(0, 50, noon)...))
	intact := f.summarize(e)
	later := newFixture(t)
	for name, stored := range map[string][]byte{
		"empty":          nil,
		"not compressed": intact,
		"cut short":      corrections.Compress(intact[:len(intact)-1]),
		"of other times": corrections.Compress(later.summarize(later.AddBlock(noon.Add(2*time.Hour), at.OTLP(shop(0, 50, noon.Add(time.Minute))...)))),
	} {
		f.putSummary(e, stored)
		f.s = New(f.s.cfg, f.s.o)
		if r := f.report(Request{}); f.blockReads.Swap(0) == 0 || r.Total.StoredBytes != int64(e.Bytes()) || rowOf(r, ByService, "web").Spans != 50 {
			t.Errorf("%s: %+v", name, r.By[ByService].Rows)
		}
	}
}

// keptSummary returns the summary that release 03fa2427 has written of shop(0, 2500, noon), and its block.
func keptSummary() ([]byte, *manifest.Entry) {
	starts := manifest.Part{Rows: 4500, MinStart: uint64(noon.UnixNano()), MaxStart: uint64(noon.Add(time.Hour).UnixNano())}
	return at.Must(os.ReadFile("testdata/" + string(SummaryKind))), &manifest.Entry{ID: ulid.ULID{1}, Normal: starts, DataBytes: 1e6}
}

func reportOf(p *profile, e *manifest.Entry) *Report {
	blocks := []blockUsage{{e, p, true}}
	a := newAxis(blocks, rangeOf(&Request{}))
	return new(Service).report(at.Must(add(context.Background(), blocks, a, &Request{})), a, 50)
}

// TestKeptSummary pins the stored format. If it fails, give SummaryKind a new version.
func TestKeptSummary(t *testing.T) {
	kept, e := keptSummary()
	r := reportOf(at.Must(decodeProfile(kept, e, nil)), e)
	got := fmt.Sprint(rowOf(r, ByOperation, "GET /healthz").Size, rowOf(r, ByNamespace, "back").Size, rowOf(r, ByAttribute, "span.receipt").Size, r.Points.Stored[:2])
	if want := "{500 55500 35817 0} {2000 1334535 820873 0} {22 18382 99758 0} [16440 16848]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzSummary(f *testing.F) {
	kept, e := keptSummary()
	f.Add(kept)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		p, err := decodeProfile(encoded, e, nil)
		if err != nil {
			return
		}
		for _, p := range []*profile{p, p.withoutTimes()} {
			if r := reportOf(p, e); r.Total.StoredBytes != int64(e.Bytes()) {
				t.Errorf("%d of %d bytes are divided", r.Total.StoredBytes, e.Bytes())
			}
		}
	})
}
