package usage

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
)

// inRowOrder returns traces of one span each, in the order that a block gives them, at random times of an hour.
func inRowOrder(traces int) []at.Span {
	rng := rand.New(rand.NewPCG(1, 1))
	spans := make([]at.Span, traces)
	for n := range spans {
		spans[n] = at.Span{Trace: n, N: 1, Service: "web", Name: "get", Start: noon.Add(time.Duration(rng.Int64N(int64(time.Hour)))),
			Attributes: map[string]any{"body": strings.Repeat("x", 100)}}
	}
	slices.SortFunc(spans, func(a, b at.Span) int { return strings.Compare(at.ID(a.Trace).String(), at.ID(b.Trace).String()) })
	return spans
}

// children returns spans of another service below a root, each with a random text of some bytes.
func children(root at.Span, service string, spans, bytes int) (out []at.Span) {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(root.Trace))
	rng := rand.NewChaCha8(seed)
	text := make([]byte, bytes/2)
	for n := range spans {
		_, _ = rng.Read(text)
		out = append(out, at.Span{Trace: root.Trace, N: 2 + n, Service: service, Name: "call", Start: root.Start, Attributes: map[string]any{"text": hex.EncodeToString(text)}})
	}
	return out
}

// compareSummary checks reports from the summary of a block against those that read all of it.
func compareSummary(t *testing.T, spans []at.Span, o block.WriteOptions, requests ...Request) {
	f := newFixture(t)
	set := columns.New("test", columns.DefaultOptions())
	at.Must(set.Append(at.OTLP(spans...), uint64(noon.Add(time.Hour).UnixNano())))
	set.Seal()
	o.ID = ulid.Make()
	o.Tenant = at.Tenant
	begun := f.Commit().Version
	e := manifest.NewEntry(at.Must(block.Write(t.Context(), backend.BlockOutput(t.Context(), f.Store, o.Tenant, o.ID), set, set.Order(), o)), noon.Add(time.Hour))
	f.Commit(manifest.Add{Block: e, BegunAt: begun})
	f.s.cfg.SamplePages = 1024
	var exact []*Report
	for _, req := range requests {
		exact = append(exact, f.report(req))
	}
	f.summarize(e)
	f.s.cfg.SamplePages = 1
	for i, all := range exact {
		r := f.reportFromSummaries(requests[i])
		if r.Sample.Spans > e.Rows()/2 || all.Sample.Spans != e.Rows() {
			t.Errorf("samples of %+v and %+v", r.Sample, all.Sample)
		}
		for _, d := range []Dimension{ByOperation, ByAttribute} {
			for _, want := range all.By[d].Rows {
				got := rowOf(r, d, want.Name)
				if got.Name == "" || !isAccurate(got.ReceivedBytes, want.ReceivedBytes, all.Total.ReceivedBytes) || !isAccurate(got.StoredBytes, want.StoredBytes, all.Total.StoredBytes) {
					t.Errorf("%s from %v: got %+v, want %+v", want.Name, requests[i].Start, got.Size, want.Size)
				}
			}
		}
	}
}

func TestRareLargeSpans(t *testing.T) {
	for name, c := range map[string]struct {
		service             string
		first, every, spans int
		bytes               int
	}{
		"in few row groups":          {"llm", 2500, 5000, 100, 4000},
		"in all row groups":          {"llm", 1900, 2000, 1, 100_000},
		"too small to end a page":    {"llm", 1900, 2000, 1, 20_000},
		"in a service that is known": {"web", 1900, 2000, 1, 100_000},
	} {
		t.Run(name, func(t *testing.T) {
			spans := inRowOrder(10_000)
			for n := c.first; n < 10_000; n += c.every {
				spans = append(spans, children(spans[n], c.service, c.spans, c.bytes)...)
			}
			compareSummary(t, spans, block.WriteOptions{RowGroupRows: 2000, PageRows: 250, PageBytes: 60_000}, Request{})
		})
	}
}

// The trace IDs of AWS X-Ray begin with the time.
func TestTraceIDsInTheOrderOfTime(t *testing.T) {
	spans := inRowOrder(10_000)
	for n := range spans {
		spans[n].Start = noon.Add(time.Duration(n) * time.Hour / 10_000)
	}
	requests := []Request{{}}
	for n := range time.Duration(6) {
		requests = append(requests, Request{Start: noon.Add(n * 10 * time.Minute), End: noon.Add((n + 1) * 10 * time.Minute)})
	}
	compareSummary(t, spans, block.WriteOptions{RowGroupRows: 2000, PageRows: 250}, requests...)
}

func TestSampledServiceIsNamed(t *testing.T) {
	spans := inRowOrder(10_000)
	compareSummary(t, append(spans, children(spans[4100], "cron", 1, 10)...), block.WriteOptions{RowGroupRows: 2000, PageRows: 250}, Request{})
}

func TestLargeTraceIsNotTheWholeSample(t *testing.T) {
	spans := inRowOrder(8000)
	for n := range spans {
		spans[n].Name = fmt.Sprintf("get %c", 'q'+n%7)
		spans[n].Attributes = map[string]any{spans[n].Name: strings.Repeat("x", 100)}
	}
	compareSummary(t, append(spans, children(spans[0], "batch", leastSpans, 10)...), block.WriteOptions{}, Request{})
}

// The traces of one program lie together in a block if it has IDs of 64 bits, or those of X-Ray.
func TestSeveralKindsOfTraceIDs(t *testing.T) {
	for name, prefix := range map[string]string{"64 bits": strings.Repeat("\x00", 8), "X-Ray": "\x6b\x38\x00"} {
		for _, o := range []block.WriteOptions{{}, {RowGroupRows: 4000, PageRows: 1000}} {
			t.Run(fmt.Sprint(name, " ", o.PageRows), func(t *testing.T) {
				spans := inRowOrder(12_000)
				for n := 0; n < len(spans); n += 4 {
					spans[n].IDPrefix = prefix
					spans[n].Attributes = map[string]any{"legacy": strings.Repeat("x", 400)}
					if n%8 == 0 {
						spans[n].Service = "legacy"
						spans[n].Name = "list"
					}
				}
				compareSummary(t, spans, o, Request{})
			})
		}
	}
}
