package usage

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

var noon = time.Date(2020, 3, 1, 12, 0, 0, 0, time.UTC)

type fixture struct {
	*at.Fixture
	s          *Service
	blockReads atomic.Int64
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Fixture: at.New(t)}
	store := f.Store.Client(func(_, key string, do func() error) error {
		if strings.Contains(key, "/blocks/") {
			f.blockReads.Add(1)
		}
		return do()
	})
	f.s = New(Config{StoragePrice: 2, Currency: "EUR", SamplePages: 8}, Options{Store: store, Manifest: f.Manifest, Ready: func() error { return nil },
		Archive: archive.New(store, archive.DefaultConfig(), f.Manifest), Retention: func(tenant.ID) time.Duration { return 14 * 24 * time.Hour }})
	return f
}

// report returns a complete report, after checking that everything in it adds up.
func (f *fixture) report(req Request) *Report {
	f.T.Helper()
	req.Limit = cmp.Or(req.Limit, 50)
	r, c, err := f.s.Report(f.T.Context(), at.Tenant, &req)
	if err != nil || !c.Complete() {
		f.T.Fatal(err, c.Failed)
	}
	checkSums(f.T, r)
	return r
}

func checkSums(t testing.TB, r *Report) {
	t.Helper()
	checkPoints := func(what string, p *Points, want Size) {
		t.Helper()
		var got Size
		for i := range p.Stored {
			got.StoredBytes, got.ReceivedBytes = got.StoredBytes+p.Stored[i], got.ReceivedBytes+p.Received[i]
		}
		if got.StoredBytes != want.StoredBytes || got.ReceivedBytes != want.ReceivedBytes || len(p.Stored) > maxPoints {
			t.Errorf("the %d points of %s add up to %+v, want %+v", len(p.Stored), what, got, want)
		}
	}
	checkPoints("all", &r.Points, r.Total)
	for _, d := range dimensions {
		var sum Size
		for _, row := range r.By[d].Rows {
			sum.Spans, sum.ReceivedBytes, sum.StoredBytes = sum.Spans+row.Spans, sum.ReceivedBytes+row.ReceivedBytes, sum.StoredBytes+row.StoredBytes
			if row.Points != nil {
				checkPoints(row.Name, row.Points, row.Size)
			}
		}
		if sum.StoredBytes != r.Total.StoredBytes || sum.ReceivedBytes != r.Total.ReceivedBytes || d != ByAttribute && sum.Spans != r.Total.Spans {
			t.Errorf("the rows by %s add up to %+v, want %+v", d, sum, r.Total)
		}
	}
}

func rowOf(r *Report, d Dimension, name string) (row Row) {
	if i := slices.IndexFunc(r.By[d].Rows, func(r Row) bool { return r.Name == name }); i >= 0 {
		return r.By[d].Rows[i]
	}
	return row
}

// shop returns traces of a web shop. One in five is a health check. Checkouts have a random body, a receipt
// that is rare and random, and a long policy that is always the same.
func shop(first, traces int, start time.Time) (spans []at.Span) {
	for n := first; n < first+traces; n++ {
		rng := rand.NewChaCha8([32]byte{byte(n), byte(n >> 8), byte(n >> 16)})
		random := func(bytes int) string { b := make([]byte, bytes); _, _ = rng.Read(b); return hex.EncodeToString(b) }
		at0 := start.Add(time.Duration(n-first) * time.Hour / time.Duration(traces))
		web := at.Span{Trace: n, N: 1, Service: "web", Namespace: "front", Name: "GET", Start: at0, Attributes: map[string]any{"http.request.method": "GET", "http.route": "/healthz"}}
		if n%5 == 0 {
			spans = append(spans, web)
			continue
		}
		web.Attributes["http.route"] = "/orders/ready"
		checkout := at.Span{Trace: n, N: 2, Service: "checkout", Namespace: "back", Name: fmt.Sprint("order ", 100_000+n), Start: at0, Failed: n%50 == 1,
			Attributes: map[string]any{"http.request.body": random(60), "policy": strings.Repeat("terms and conditions ", 20)}}
		if n%100 == 2 {
			checkout.Attributes["receipt"] = random(400)
		}
		spans = append(spans, web, checkout)
	}
	return spans
}

func without(spans []at.Span, drop func(*at.Span) bool) []at.Span {
	var out []at.Span
	for _, s := range spans {
		if s.Attributes = maps.Clone(s.Attributes); !drop(&s) {
			out = append(out, s)
		}
	}
	return out
}

// TestEstimatesMatchWhatRemovalSaves compares each estimate with a block that was written without that data.
func TestEstimatesMatchWhatRemovalSaves(t *testing.T) {
	f, spans := newFixture(t), shop(0, 12_000, noon)
	sent := at.OTLP(spans...)
	whole := f.AddBlock(noon.Add(time.Hour), sent)
	for _, f.s.cfg.SamplePages = range []int{1, 64} {
		r := f.report(Request{})
		if want := (Blocks{1, uint64(len(spans)), int64(whole.Bytes()), float64(whole.Bytes()) / 1e9 * 2}); r.Blocks != want || r.Total.StoredBytes != want.Bytes ||
			r.Total.Spans != int64(len(spans)) || r.Total.MonthlyCost != want.MonthlyCost || *r.Price != (Price{2, "EUR"}) {
			t.Errorf("total %+v, blocks %+v, want %+v", r.Total, r.Blocks, want)
		}
		if all := r.Sample.Spans == r.Sample.OfSpans; all != (f.s.cfg.SamplePages == 64) || math.Abs(float64(r.Total.ReceivedBytes)/float64(len(sent))-1) > 0.02 {
			t.Errorf("sample %+v; %d bytes received, %d sent", r.Sample, r.Total.ReceivedBytes, len(sent))
		}
	}
	reports := map[string]*Report{}
	for _, f.s.cfg.SamplePages = range []int{1, 64} {
		reports[fmt.Sprint(f.s.cfg.SamplePages, " pages")] = f.report(Request{})
	}
	f.summarize(whole)
	f.s.cfg.SamplePages = 8
	reports["summary"] = f.reportFromSummaries(Request{})
	attribute := func(key string) func(*at.Span) bool {
		return func(s *at.Span) bool { delete(s.Attributes, key); return false }
	}
	for _, c := range []struct {
		d    Dimension
		name string
		drop func(*at.Span) bool
	}{
		{ByAttribute, "span.http.request.body", attribute("http.request.body")},
		{ByAttribute, "span.receipt", attribute("receipt")},
		{ByAttribute, "span.policy", attribute("policy")},
		{ByService, "checkout", func(s *at.Span) bool { return s.Service == "checkout" }},
		{ByNamespace, "back", func(s *at.Span) bool { return s.Namespace == "back" }},
		{ByOperation, "GET /healthz", func(s *at.Span) bool { return s.Trace%5 == 0 }},
	} {
		less := at.OTLP(without(spans, c.drop)...)
		saved := float64(whole.Bytes() - at.New(t).AddBlock(noon, less).Bytes())
		for from, r := range reports {
			row := rowOf(r, c.d, c.name)
			t.Logf("%s, %s: %d stored, removal saves %.0f of %d", c.name, from, row.StoredBytes, saved, whole.Bytes())
			if math.Abs(float64(row.StoredBytes)-saved) > 0.1*saved+0.03*float64(whole.Bytes()) || math.Abs(float64(row.ReceivedBytes)/float64(len(sent)-len(less))-1) > 0.2 {
				t.Errorf("%s, %s: %+v; removing it saves %.0f stored and %d received bytes", c.name, from, row.Size, saved, len(sent)-len(less))
			}
		}
	}
}

func TestTimeAndFilters(t *testing.T) {
	f := newFixture(t)
	early := f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(0, 500, noon)...))
	late := f.AddBlock(noon.Add(4*time.Hour), at.OTLP(without(shop(500, 500, noon.Add(3*time.Hour)), func(s *at.Span) bool { s.Service += "-2"; return false })...))
	replayed := f.AddBlock(noon.Add(6*time.Hour), at.OTLP(at.Span{Trace: 9999, N: 1, Service: "replay", Start: time.Unix(1e9, 0)})) // counts when it arrived
	r := f.report(Request{})
	hour := func(points []int64, h int) (sum int64) {
		for i, n := range points {
			if (r.Start+int64(i)*int64(r.Step)*1000-noon.UnixMilli())/3600_000 == int64(h) {
				sum += n
			}
		}
		return sum
	}
	for h, want := range map[int]uint64{0: early.Bytes(), 1: 0, 2: 0, 3: late.Bytes(), 6: replayed.Bytes()} {
		if got := hour(r.Points.Stored, h); math.Abs(float64(got)-float64(want)) > 1 {
			t.Errorf("hour %d has %d bytes, want %d", h, got, want)
		}
	}
	if p := rowOf(r, ByService, "checkout-2").Points.Stored; hour(p, 0) != 0 || hour(p, 3) == 0 {
		t.Errorf("a service that began later: %v", p)
	}
	if op := rowOf(r, ByOperation, "order {id}"); op.Service == "" || op.Spans != 400 {
		t.Errorf("operations must be those of the other pages: %+v", r.By[ByOperation].Rows)
	}
	if half := f.report(Request{Start: noon, End: noon.Add(30 * time.Minute)}); half.Total.Spans != 450 || half.Blocks != r.Blocks || rowOf(half, ByService, "web-2").Spans != 0 {
		t.Errorf("half an hour: %+v", half.Total)
	}
	for d, req := range map[Dimension]Request{ByService: {Service: new("checkout")}, ByNamespace: {Namespace: new("")}} {
		if got, want := f.report(req).Total, rowOf(r, d, *cmp.Or(req.Service, req.Namespace)).Size; got.Spans != want.Spans || got.Spans == 0 || math.Abs(float64(got.StoredBytes-want.StoredBytes)) > 1 {
			t.Errorf("filtered by %s: %+v, want %+v", d, got, want)
		}
	}
	if rows := f.report(Request{Limit: 2}).By[ByService]; len(rows.Rows) != 3 || rows.Count != 5 || !rows.Rows[2].Summary {
		t.Errorf("two rows and the rest: %+v", rows)
	}
	if none := f.report(Request{End: noon.Add(-time.Hour)}); none.Total != (Size{}) {
		t.Errorf("before all spans: %+v", none.Total)
	}
}

// TestManyBlocks lists copies of one block thousands of times.
func TestManyBlocks(t *testing.T) {
	f := newFixture(t)
	first := f.AddBlock(noon, at.OTLP(shop(0, 100, noon.Add(-time.Hour))...))
	grow := func(n int) {
		var ops []manifest.Op
		for range n {
			e := *first
			e.ID = ulid.Make()
			for _, name := range e.Objects() {
				data, _, _ := f.Store.Read(t.Context(), backend.BlockPrefix(at.Tenant, first.ID)+name, "")
				_ = f.Store.Put(t.Context(), backend.BlockPrefix(at.Tenant, e.ID)+name, data)
			}
			ops = append(ops, manifest.Add{Block: &e, BegunAt: 1})
		}
		f.Commit(ops...)
	}
	one := f.report(Request{})
	perBlock := f.blockReads.Swap(0)
	grow(2999)
	r := f.report(Request{})
	if reads := f.blockReads.Swap(0); reads > 8*perBlock || r.Sample.Blocks != 8 || r.Sample.OfBlocks != 3000 {
		t.Errorf("%d reads, %d for one block; sample %+v", reads, perBlock, r.Sample)
	}
	if got, want := rowOf(r, ByService, "web").StoredBytes, rowOf(one, ByService, "web").StoredBytes*3000; r.Total.StoredBytes != 3000*int64(first.Bytes()) || math.Abs(float64(got-want)) > 3000 {
		t.Errorf("total %d, web %d, want %d", r.Total.StoredBytes, got, want)
	}
	if f.report(Request{}); f.blockReads.Load() != 0 {
		t.Errorf("a second report sends %d requests for blocks", f.blockReads.Load())
	}
	grow(1)
	if f.report(Request{}); f.blockReads.Load() > perBlock {
		t.Errorf("after one more block: %d requests", f.blockReads.Load())
	}
}

func TestManyNames(t *testing.T) {
	f := newFixture(t)
	var spans []at.Span
	for n := range 6000 {
		word := strings.Map(func(r rune) rune { return r - '0' + 'q' }, fmt.Sprint(n))
		spans = append(spans, at.Span{Trace: n, N: 1, Service: "s" + word, Name: word + strings.Repeat("\xff", 300), Start: noon.Add(time.Duration(n) * time.Minute), Attributes: map[string]any{word: n}})
	}
	e := f.AddBlock(noon.Add(100*time.Hour), at.OTLP(spans...))
	r := f.report(Request{})
	if r.Total.StoredBytes != int64(e.Bytes()) || r.Total.Spans != 6000 || r.By[ByService].Count > maxOrigins+1 || r.By[ByAttribute].Count > maxAttributes || f.s.profiles.Bytes("usage") > 4<<20 {
		t.Errorf("%+v, %d services, %d attributes, %d bytes cached", r.Total, r.By[ByService].Count, r.By[ByAttribute].Count, f.s.profiles.Bytes("usage"))
	}
}

func TestDeletedDataIsNotNamed(t *testing.T) {
	t.Run("sampled", func(t *testing.T) { checkDeletedDataIsNotNamed(t, false) })
	t.Run("summarized", func(t *testing.T) { checkDeletedDataIsNotNamed(t, true) })
}

func checkDeletedDataIsNotNamed(t *testing.T, summarized bool) {
	f := newFixture(t)
	e := f.AddBlock(noon.Add(time.Hour), at.OTLP(append(shop(0, 50, noon), at.Span{Trace: 77, N: 1, Service: "leak-s", Namespace: "leak-n", Name: "leak-o", Start: noon, Attributes: map[string]any{"leak-k": 1}})...))
	if summarized {
		f.summarize(e)
	}
	text := func() string { return string(at.Must(json.Marshal(f.report(Request{})))) }
	if before := text(); strings.Count(before, "leak-") < 4 || !strings.Contains(before, "request.body") {
		t.Fatal(before)
	}
	open := &deletion.Record{ID: f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(77)}}), Tenant: at.Tenant, Kind: deletion.ByQuery, Query: `{ name = "leak-o" }`, User: "ann", Created: noon,
		Match: deletion.Match{Traces: 1, SpansSearched: 1, SpansToSearch: 4}}
	done := &deletion.Record{ID: f.Tombstone(manifest.AddTombstone{Attribute: "span.http.request.body", StartedBefore: math.MaxInt64}), Tenant: at.Tenant}
	for _, r := range []*deletion.Record{open, done} {
		if err := deletion.Create(t.Context(), f.Store, r); err != nil {
			t.Fatal(err)
		}
	}
	at.Must(deletion.Update(t.Context(), f.Store, at.Tenant, done.ID, func(r *deletion.Record) error { r.Finish(noon); return nil }))
	r := f.report(Request{})
	if after := text(); strings.Contains(after, "leak-") || strings.Contains(after, "request.body") || r.Total.StoredBytes != int64(e.Bytes()) || rowOf(r, ByService, deletedLabel.name).Spans != 1 {
		t.Errorf("after the deletions: %s", after)
	}
	if got, want := string(at.Must(json.Marshal(r.Deletions))), fmt.Sprintf(`[{"id":"%s","kind":"query","state":"matching","by":"ann","created":%d,"traces":1,"searched":0.25}]`, open.ID, noon.UnixMilli()); got != want {
		t.Errorf("deletions under way: %s, want %s", got, want)
	}
}

func TestUnreadableBlocksStillAddUp(t *testing.T) {
	f := newFixture(t)
	for n, want := range []string{unreadLabel.name, "checkout"} {
		if e := f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(50*n, 50, noon)...)); n == 0 {
			_ = f.Store.Delete(t.Context(), backend.BlockPrefix(at.Tenant, e.ID)+"data.parquet")
		}
		r, c, err := f.s.Report(t.Context(), at.Tenant, &Request{Limit: 5})
		if err != nil || len(c.Failed) != 1 || r.Total.StoredBytes != r.Blocks.Bytes || r.By[ByService].Rows[0].Name != want {
			t.Fatalf("%+v, %+v, %v", r, c, err)
		}
		checkSums(t, r)
	}
}

// TestSlowStore lets the time for sampling end after the first row group.
func TestSlowStore(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		f := newFixture(t)
		f.AddBlock(noon.Add(time.Hour), at.OTLP(append(shop(0, 700, noon), at.Span{Trace: 9999, N: 1, Start: time.Unix(1e9, 0)})...))
		reads := 0
		f.s.o.Store = f.Store.Client(func(_, key string, do func() error) error {
			if strings.HasSuffix(key, "data.parquet") {
				time.Sleep(time.Duration(reads) * 16 * time.Second)
				reads++
			}
			return do()
		})
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		r, c, err := f.s.Report(ctx, at.Tenant, &Request{Limit: 5})
		if err != nil || !c.Complete() || r.Sample.Spans != r.Sample.OfSpans-1 || r.Total.StoredBytes != r.Blocks.Bytes {
			t.Errorf("%+v, %+v, %v", r, c, err)
		}
	})
}

// A block that is not read in time is reported as such, so that the answer advises a shorter time range.
func TestOutOfTime(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		f := newFixture(t)
		f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(0, 10, noon)...))
		f.s.o.Store = f.Store.Client(func(_, key string, do func() error) error {
			if strings.HasSuffix(key, "/index") {
				time.Sleep(16 * time.Second)
				return context.DeadlineExceeded
			}
			return do()
		})
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if _, c, err := f.s.Report(ctx, at.Tenant, &Request{Limit: 5}); err != nil || !c.OutOfTime() {
			t.Errorf("%+v, %v", c, err)
		}
	})
}

func TestWhoSeesUsage(t *testing.T) {
	f := newFixture(t)
	f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(0, 5, noon)...))
	f.summarize(f.AddBlock(noon.Add(time.Hour), at.OTLP(shop(5, 5, noon)...)))
	f.report(Request{})
	if r, _, err := f.s.Report(t.Context(), "bank", &Request{Limit: 5}); err != nil || r.Total != (Size{}) || len(r.By[ByService].Rows) > 0 {
		t.Errorf("another tenant: %+v, %v", r, err)
	}
	if _, _, err := f.s.Report(t.Context(), "bank|shop", &Request{Limit: 5}); !strings.Contains(fmt.Sprint(err), "one tenant") {
		t.Errorf("two tenants: %v", err)
	}
	if _, _, err := f.s.Report(redact.NewContext(t.Context(), redact.Parse("front")), at.Tenant, &Request{Limit: 5}); !strings.Contains(fmt.Sprint(err), "namespace-restricted") {
		t.Errorf("a restricted user: %v", err)
	}
}
