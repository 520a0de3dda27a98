package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// TestFilters selects spans of one trace: 1 is the root of 2 and 4, 3 is below 2, and
// the parent of 5 is not there.
func TestFilters(t *testing.T) {
	b := enginetest.BatchOf(t, []enginetest.Span{
		{ID: 1, Service: "shop", Name: "GET /", Takes: 10 * time.Second, Kind: ptrace.SpanKindServer,
			Attrs:  map[string]any{"n": 1, "s": "a", "b": true, "list": []any{"x", "y"}, "both": "span"},
			Events: []map[string]any{{"name": "begin", "at": time.Millisecond, "e": 1}, {"name": "end", "at": time.Second}}},
		{ID: 2, Parent: 1, Service: "cart", Name: "SELECT\nx", At: time.Second, Takes: time.Second, Kind: ptrace.SpanKindClient,
			Status: ptrace.StatusCodeError, Message: "no stock", Scope: "lib",
			Attrs: map[string]any{"n": 2.5, "s": "b", "b": false, "list": []any{"y"}, "m": map[string]any{"k": 1}}, Resource: map[string]any{"both": "resource", "only": "r"}},
		{ID: 3, Parent: 2, Service: "cart", Name: "SELECT y", At: 1100 * time.Millisecond, Takes: 100 * time.Millisecond,
			Attrs: map[string]any{"n": "1", "list": []any{1, 2}}, Links: []byte{7}},
		{ID: 4, Parent: 1, Name: "", At: 3 * time.Second, Status: ptrace.StatusCodeOk, Attrs: map[string]any{"n": int64(1) << 60}},
		{ID: 5, Parent: 77, Service: "pay", Name: "late", At: 4 * time.Second, Takes: time.Second},
	})
	for _, c := range []struct{ query, want string }{
		{`{ }`, "1.1 1.2 1.3 1.4 1.5"},
		{`{ false }`, ""},
		{`{ name = "GET /" }`, "1.1"},
		{`{ name != "GET /" }`, "1.2 1.3 1.4 1.5"},
		{`{ "GET /" = name }`, "1.1"},

		// Attributes that are missing are neither equal nor different.
		{`{ span.s = "a" }`, "1.1"},
		{`{ span.s != "a" }`, "1.2"},
		{`{ !(span.s = "a") }`, "1.2 1.3 1.4 1.5"},
		{`{ span.s = nil }`, "1.3 1.4 1.5"},
		{`{ span.s != nil }`, "1.1 1.2"},
		{`{ span.m != nil }`, "1.2"},
		{`{ span.m = "x" || span.m != "x" }`, ""},
		{`{ span.unknown != "a" }`, ""},
		{`{ span.unknown = nil }`, "1.1 1.2 1.3 1.4 1.5"},

		// Types must go together; numbers do.
		{`{ span.n = 1 }`, "1.1"},
		{`{ span.n != 1 }`, "1.2 1.4"},
		{`{ span.n = "1" }`, "1.3"},
		{`{ span.n >= 1 }`, "1.1 1.2 1.4"},
		{`{ span.n > 1.5 }`, "1.2 1.4"},
		{`{ 2.5 > span.n }`, "1.1"},
		{`{ span.n * 2 = 5 }`, "1.2"},
		{`{ span.b }`, "1.1"},
		{`{ !span.b }`, "1.2"},
		{`{ span.b = false }`, "1.2"},

		// Arrays: one element is enough, but for != and !~.
		{`{ span.list = "x" }`, "1.1"},
		{`{ span.list != "x" }`, "1.2"},
		{`{ span.list =~ "x|y" }`, "1.1 1.2"},
		{`{ span.list !~ "x" }`, "1.2"},
		{`{ span.list > 1 }`, "1.3"},

		// Without a scope: of the span, or else of the resource.
		{`{ .both = "span" }`, "1.1"},
		{`{ .both = "resource" }`, "1.2"},
		{`{ .both != nil }`, "1.1 1.2"},
		{`{ .both = nil }`, "1.3 1.4 1.5"},
		{`{ .only = "r" }`, "1.2"},
		{`{ resource.service.name = "cart" }`, "1.2 1.3"},

		{`{ duration > 1s }`, "1.1"},
		{`{ duration >= 1s && duration < 5s }`, "1.2 1.5"},
		{`{ duration = 0 }`, "1.4"},
		{`{ duration != 1s }`, "1.1 1.3 1.4"},
		{`{ duration > 1s * 2 }`, "1.1"},
		{`{ status = error }`, "1.2"},
		{`{ status != error }`, "1.1 1.3 1.4 1.5"},
		{`{ kind = server || kind = client }`, "1.1 1.2"},
		{`{ statusMessage = "no stock" }`, "1.2"},
		{`{ instrumentation:name = "lib" }`, "1.2"},
		{`{ event:name = "end" }`, "1.1"},
		{`{ event:timeSinceStart < 10ms }`, "1.1"},
		{`{ event.e = 1 }`, "1.1"},
		{`{ link:spanID = "0000000000000007" }`, "1.3"},
		{`{ span:id = "0000000000000002" }`, "1.2"},
		{`{ span:parentID = "0000000000000001" }`, "1.2 1.4"},

		{`{ name =~ "SELECT.*" }`, "1.2 1.3"},
		{`{ name =~ "SELECT" }`, ""},
		{`{ name !~ ".*E.*" }`, "1.4 1.5"},
		{`{ name =~ ".*E.*[xy]" }`, "1.2 1.3"},

		// Of the whole trace, and of its tree.
		{`{ trace:duration = 10s && name = "late" }`, "1.5"},
		{`{ trace:rootName = "GET /" && duration < 1s }`, "1.3 1.4"},
		{`{ trace:rootService = "shop" }`, "1.1 1.2 1.3 1.4 1.5"},
		{`{ trace:id = "00000000000000000000000000000001" && status = ok }`, "1.4"},
		{`{ span:childCount = 2 }`, "1.1"},
		{`{ nestedSetLeft = 1 || nestedSetRight = 5 }`, "1.1 1.2"},
		{`{ nestedSetParent = 1 }`, "1.2 1.4"},
		{`{ nestedSetParent < 0 }`, "1.1"},
		{`{ nestedSetParent = 0 }`, "1.5"},
		{`{ nestedSetParent > 0 }`, "1.2 1.3 1.4"},
		{`{ nestedSetParent + 1 < 1 }`, "1.1"},
		{`{ parent.span.s = "a" }`, "1.2 1.4"},
		{`{ parent.span.s != nil && parent.span.s != "a" }`, "1.3"},
		{`{ parent.resource.service.name != resource.service.name }`, "1.2"},
		{`{ duration * 2 < trace:duration && span.n >= 2 }`, "1.2 1.4"},
		{`{ parent.span:duration - duration > 5s }`, "1.2 1.4"},

		{`{ span.s = "a" || span.n = "1" && duration < 1s }`, "1.3"}, // && and || bind alike
		{`{ span.s = "a" || (span.n = "1" && duration < 1s) }`, "1.1 1.3"},
		{`{ !(span.n = 1 || status = error) && duration > 0 }`, "1.3 1.5"},
	} {
		if got := selected(t, b, c.query); got != c.want {
			t.Errorf("%s\n selects %q\n    want %q", c.query, got, c.want)
		}
	}
}

func TestTimeRange(t *testing.T) {
	b := enginetest.BatchOf(t, []enginetest.Span{{ID: 1, Name: "a", Takes: 9}, {ID: 2, Parent: 1, Name: "a", At: 10}, {ID: 3, Parent: 2, Name: "b", At: 20}})
	for _, c := range []struct {
		query      string
		start, end uint64
		want       string
	}{
		{`{ }`, 10, 20, "1.2"},
		{`{ }`, 10, 21, "1.2 1.3"},
		{`{ }`, 21, 0, ""},
		{`{ name = "a" } >> { }`, 10, 21, "1.2 1.3"},
		{`{ name = "a" } !>> { }`, 10, 21, ""},
		{`{ parent.span:name = "a" && trace:duration > 0 }`, 10, 11, "1.2"},
	} {
		within := storage.TimeRange{Start: enginetest.Epoch + c.start, End: enginetest.Epoch + c.end}
		if c.end == 0 {
			within.End = 0
		}
		if got := selectedWithin(t, b, c.query, within); got != c.want {
			t.Errorf("%s in [%d, %d) selects %q, want %q", c.query, c.start, c.end, got, c.want)
		}
	}
}

func TestTraceIDs(t *testing.T) {
	b := enginetest.BatchOf(t, []enginetest.Span{{ID: 1}}, []enginetest.Span{{ID: 1}, {ID: 2, Parent: 1, Name: "a"}}, []enginetest.Span{{ID: 1, Name: "a"}})
	for query, want := range map[string]string{
		`{ trace:id = "1" || trace:id = "f" || trace:id = "03" }`:   "1.1 3.1",
		`{ trace:id = "1" || name = "a" || trace:id = "3" }`:        "1.1 2.2 3.1",
		`{ (trace:id = "1" || trace:id = "2") && name = "a" }`:      "2.2",
		`{ !(trace:id = "1" || trace:id = "2") }`:                   "3.1",
		`{ trace:id != "2" || trace:id = "1" }`:                     "1.1 3.1",
		`{ trace:id = "1" && trace:id = "2" }`:                      "",
		`{ trace:id = "1" } || { trace:id = "3" }`:                  "1.1 3.1",
		`{ "3" = trace:id || trace:id = "" || trace:id =~ ".*01" }`: "1.1 3.1",
	} {
		if got := selected(t, b, query); got != want {
			t.Errorf("%s selects %q, want %q", query, got, want)
		}
	}
}

// The command line and the MCP server name each trace of a search to get its outcome.
func TestListOfTraceIDsAllocatesLittle(t *testing.T) {
	traces := slices.Repeat([][]enginetest.Span{{{ID: 1}}}, 250)
	b, ctx := enginetest.BatchOf(t, traces...), derivedtest.Context(t)
	var conditions []string
	for i := range 20 {
		conditions = append(conditions, fmt.Sprintf(`trace:id = "%x"`, 1+10*i))
	}
	p := compile(t, "{"+strings.Join(conditions, " || ")+"}", storage.TimeRange{})
	allocations := testing.AllocsPerRun(3, func() {
		if rows, err := p.SelectRows(ctx, b, nil); err != nil || rows.Count() != len(conditions) {
			t.Fatalf("%d spans, want %d: %v", rows.Count(), len(conditions), err)
		}
	})
	if int(allocations) >= len(traces) {
		t.Errorf("%v allocations for %d traces", allocations, len(traces))
	}
}

// columnCounter counts the columns that are read of a batch.
type columnCounter struct {
	storage.Prober
	read *int
}

func (c columnCounter) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	*c.read++
	return c.Prober.Column(ctx, f)
}

// With more resources than the index lists for a row group, only the row group that has a service reads their column.
func TestRareServiceOfALargeFleet(t *testing.T) {
	const services, each, groups = 300, 8, 3 // with fewer spans each, a dictionary would not pay
	const perGroup = services * each
	traces := make([][]enginetest.Span, groups)
	for i := range traces {
		for n := range perGroup { // the names alternate, so that no bounds rule out a row group
			traces[i] = append(traces[i], enginetest.Span{ID: byte(1 + n%250), At: time.Duration(n), Service: fmt.Sprintf("s%03d-%d", n%services, i)})
		}
		traces[i] = append(traces[i], enginetest.Span{ID: 251, Service: "everywhere"}, enginetest.Span{ID: 252})
	}
	for query, want := range map[string]string{
		`{ resource.service.name = "s001-0" }`:                                     "8 spans, 1 columns",
		`{ resource.service.name = "s001-2" || resource.service.name = "s002-1" }`: "16 spans, 2 columns",
		`{ .service.name = "s001-1" }`:                                             "8 spans, 1 columns",
		`{ resource.service.name = "everywhere" }`:                                 "3 spans, 3 columns",
		`{ resource.service.name = nil }`:                                          "3 spans, 3 columns",
		`{ resource.service.name != "s001-0" }`:                                    fmt.Sprint(groups*(perGroup+1)-each, " spans, 3 columns"),
	} {
		set := columns.New("test", columns.DefaultOptions())
		if _, err := set.Append(enginetest.WireOf(t, traces...), 0); err != nil {
			t.Fatal(err)
		}
		spans, read := 0, 0
		for _, b := range enginetest.BatchesOf(t, enginetest.PartsOf(t, set, block.WriteOptions{RowGroupRows: perGroup})[0]) {
			rows, err := compile(t, query, storage.TimeRange{}).SelectRows(derivedtest.Context(t), columnCounter{b.(storage.Prober), &read}, nil)
			if err != nil {
				t.Fatal(err)
			}
			spans += rows.Count()
		}
		if got := fmt.Sprintf("%d spans, %d columns", spans, read); got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}
