package querier_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// The oracle holds spans as plain values and answers by looping over all of them. It shares no code with
// the querier.

type oSpan struct {
	trace         [16]byte
	id, parent    [8]byte
	service, name string // service "" = the resource has none
	scope         string
	kind, status  int
	message       string
	start, end    uint64
	attrs         []oAttr
	resource      []oAttr
	event         []oAttr // attributes of one event; nil = no event
}

// over returns the span's end time, or its start if the end is earlier.
func (s *oSpan) over() uint64 { return max(s.start, s.end) }

type oAttr struct {
	key   string
	value any // string, bool, int64, float64, or a list of them
}

// fits reports whether a search for a text matches the attribute.
func (a oAttr) fits(text string) bool {
	list, ok := a.value.([]any)
	if !ok {
		return a.text() == text
	}
	b, err := json.Marshal(list)
	return err == nil && string(b) == text || slices.ContainsFunc(list, func(e any) bool { return oAttr{a.key, e}.text() == text })
}

func (a oAttr) text() string {
	switch v := a.value.(type) {
	case string:
		return v
	case bool:
		return strconv.FormatBool(v)
	case int64:
		return strconv.FormatInt(v, 10)
	}
	return strconv.FormatFloat(a.value.(float64), 'g', -1, 64)
}

func (s *oSpan) serviceName() string {
	if s.service == "" {
		return "unknown-service"
	}
	return s.service
}

func (s *oSpan) hasTag(t storage.Tag) bool {
	lists := [][]oAttr{s.attrs, s.resource, s.event}
	if s.service != "" {
		lists = append(lists, []oAttr{{"service.name", s.service}})
	}
	for _, l := range lists {
		for _, a := range l {
			if a.key == t.Key && a.fits(t.Value) {
				return true
			}
		}
	}
	switch t.Key {
	case "error":
		return t.Value == "true" && s.status == 2 || t.Value == "false" && s.status != 2
	case "span.kind":
		return slices.Index([]string{"unspecified", "internal", "server", "client", "producer", "consumer"}, t.Value) == s.kind
	case "otel.status_code":
		return t.Value == "ERROR" && s.status == 2 || t.Value == "OK" && s.status == 1
	case "otel.status_description":
		return s.message != "" && s.message == t.Value
	case "otel.scope.name", "otel.library.name":
		return s.scope == t.Value
	}
	return false
}

func (s *oSpan) matches(q *storage.Query) bool {
	if s.start < q.Start || q.End != 0 && s.start >= q.End ||
		q.Service != "" && s.serviceName() != q.Service || q.Operation != "" && s.name != q.Operation {
		return false
	}
	d := int64(s.over() - s.start)
	if q.MinDuration > 0 && d < int64(q.MinDuration) || q.MaxDuration > 0 && d > int64(q.MaxDuration) {
		return false
	}
	for _, t := range q.Tags {
		if !s.hasTag(t) {
			return false
		}
	}
	return true
}

func oracleSearch(spans []*oSpan, q *storage.Query, limit int) []storage.Summary {
	byTrace := map[[16]byte][]*oSpan{}
	hit := map[[16]byte]bool{}
	for _, s := range spans {
		byTrace[s.trace] = append(byTrace[s.trace], s)
		hit[s.trace] = hit[s.trace] || s.matches(q)
	}
	out := []storage.Summary{}
	for id, list := range byTrace {
		if !hit[id] {
			continue
		}
		sum := storage.Summary{ID: id, Start: list[0].start, End: list[0].over(), Spans: len(list)}
		services := map[string]storage.ServiceCount{}
		var root *oSpan
		for _, s := range list {
			sum.Start, sum.End = min(sum.Start, s.start), max(sum.End, s.over())
			c := services[s.serviceName()]
			c.Name = s.serviceName()
			c.Spans++
			if s.status == 2 {
				c.Errors++
				sum.Errors++
			}
			services[c.Name] = c
			if s.parent == [8]byte{} {
				if root == nil || s.start < root.start || s.start == root.start && bytes.Compare(s.id[:], root.id[:]) < 0 {
					root = s
				}
			} else if !slices.ContainsFunc(list, func(o *oSpan) bool { return o.id == s.parent }) {
				sum.Orphans++
			}
		}
		if root != nil {
			sum.HasRoot, sum.RootService, sum.RootName = true, root.serviceName(), root.name
		}
		for _, c := range services {
			sum.Services = append(sum.Services, c)
		}
		slices.SortFunc(sum.Services, func(a, b storage.ServiceCount) int { return cmp.Compare(a.Name, b.Name) })
		out = append(out, sum)
	}
	slices.SortFunc(out, func(a, b storage.Summary) int {
		return cmp.Or(cmp.Compare(b.Start, a.Start), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return out[:min(limit, len(out))]
}

// TestOracle compares answers with the oracle's for every placement of the spans: live, in one block, in
// several, partly flushed, after a restart, and with traces split over many sources. Every other
// round sends differing copies.
func TestOracle(t *testing.T) {
	seed := testseed.New(t)
	rounds, cases := effort.Rounds(t, 4, 16, 5000), 0
	for round := range rounds {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		sent := spans
		if round%2 == 1 {
			sent = inCopies(rng, spans)
		}
		pushes := pushesOf(t, rng, sent)
		spread := make(sets, 1+rng.IntN(4))
		for i := range spread {
			spread[i] = columns.New(fmt.Sprint("set ", i), columns.DefaultOptions())
		}
		for _, b := range pushes {
			if _, err := spread[rng.IntN(len(spread))].Append(b, base); err != nil {
				t.Fatal(err)
			}
		}
		check(t, rng, "spread", newQuerier(spread, newMemoryBlocks(nil)), spans)
		testseed.Part(t, func(part testing.TB) {
			check(t, rng, "over gRPC", newQuerier(overGRPC(part, spread, nil), newMemoryBlocks(nil)), spans)
		})
		last := len(pushes)
		for _, place := range []struct {
			name  string
			flush func() bool // after each push
		}{
			{"live", never},
			{"one block", func() bool { last--; return last == 0 }},
			{"a block for each push", always},
			{"partly in blocks", func() bool { return rng.IntN(3) == 0 }},
		} {
			fs := vfs.NewMemory()
			in := inIngester(t, fs, pushes, place.flush)
			check(t, rng, place.name, newQuerier(recent.Alone(in.Identity(), in), in.Blocks), spans)
			in.Stop()
			in = inIngester(t, fs, nil, never)
			check(t, rng, place.name+", restarted", newQuerier(recent.Alone(in.Identity(), in), in.Blocks), spans)
			in.Stop()
			cases += 2 * 12
		}
		testseed.Part(t, func(part testing.TB) {
			live, blocks := mix(part, rng, pushes, newCache(part, rng))
			check(t, rng, fmt.Sprintf("%d sets, %d blocks", len(live), len(blocks.list())), newQuerier(live, blocks), spans)
			blocks.buildTraceTable(part)
			check(t, rng, fmt.Sprintf("%d sets, %d blocks whose traces are noted", len(live), len(blocks.list())), newQuerier(live, blocks), spans)
			blocks.merge(part, rng)
			check(t, rng, fmt.Sprintf("%d sets, %d merged blocks", len(live), len(blocks.list())), newQuerier(live, blocks), spans)
		})
		testseed.Part(t, func(part testing.TB) {
			check(t, rng, "in blocks of 0.6.0", newQuerier(mixWithEarlier(part, rng, pushes, newCache(part, rng))), spans)
		})
		cases += 6 * 12
		if t.Failed() {
			t.Fatalf("round %d", round)
		}
	}
	t.Logf("%d searches compared", cases)
}

func check(t *testing.T, rng *rand.Rand, where string, q anyQuerier, spans []*oSpan) {
	t.Helper()
	ctx := t.Context()
	for range 12 {
		query, limit := randomQuery(rng)
		got, c, err := q.Search(ctx, tenant.Single, query, limit)
		if err != nil || !c.Complete() {
			t.Fatalf("%s: %v, %+v", where, err, c)
		}
		want := oracleSearch(spans, query, limit)
		if len(got) != len(want) || len(got) > 0 && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v limit %d\ngot  %+v\nwant %+v", where, *query, limit, got, want)
			return
		}
	}
	checkLimited(t, rng, where, q, spans)
	services := map[string]bool{}
	byTrace := map[trace.ID]int{}
	for _, s := range spans {
		services[s.serviceName()] = true
		byTrace[s.trace]++
	}
	list, _, err := q.Services(ctx, tenant.Single)
	if err != nil || len(list) != len(services) || !slices.IsSorted(list) {
		t.Errorf("%s: services %q, %v; want %v", where, list, err, services)
	}
	for service := range services {
		want := map[storage.Operation]bool{}
		for _, s := range spans {
			if s.serviceName() == service {
				want[storage.Operation{Name: s.name, Kind: uint8(s.kind)}] = true
			}
		}
		ops, _, err := q.Operations(ctx, tenant.Single, service)
		if err != nil || len(ops) != len(want) {
			t.Errorf("%s: operations of %s: %v, %v; want %v", where, service, ops, err, want)
		}
	}
	for id, n := range byTrace {
		tr, _, err := q.Trace(ctx, tenant.Single, id, storage.TimeRange{})
		if err != nil || tr == nil || len(tr.Spans) != n {
			t.Errorf("%s: trace %s: %v, %v; want %d spans", where, id, tr, err, n)
		}
	}
	if tr, _, err := q.Trace(ctx, tenant.Single, trace.ID{9, 9}, storage.TimeRange{}); tr != nil || err != nil {
		t.Errorf("%s: unknown trace: %v, %v", where, tr, err)
	}
	if list, _, _ := q.Services(ctx, "another-tenant"); len(list) != 0 {
		t.Errorf("%s: another tenant sees %q", where, list)
	}
}
