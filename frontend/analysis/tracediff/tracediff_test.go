package tracediff

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// span is identified by its 1-based position. Times are milliseconds.
type span struct {
	parent        int
	service, name string
	from, to      int
	// more has attributes as key=value, those of the resource with @ before them, and "error" or "consumer".
	more string
}

const epoch = 1_700_000_000_000

func wireOf(id byte, spans []span) []byte {
	built, resources := make([]testspans.Span, len(spans)), map[string]testspans.Attributes{}
	for i, s := range spans {
		if resources[s.service] == nil {
			resources[s.service] = testspans.Attributes{"service.name": s.service}
		}
		sp := testspans.Span{Trace: [16]byte{15: id}, ID: testspans.ID(uint64(i + 1)), Parent: testspans.ID(uint64(s.parent)), Name: s.name,
			Start: time.UnixMilli(epoch + int64(s.from)), Duration: time.Duration(s.to-s.from) * time.Millisecond,
			Resource: resources[s.service], Attributes: testspans.Attributes{}}
		for word := range strings.FieldsSeq(s.more) {
			switch key, value, _ := strings.Cut(word, "="); {
			case key == "error":
				sp.Status, sp.Message = ptrace.StatusCodeError, value
			case key == "consumer":
				sp.Kind = ptrace.SpanKindConsumer
			case key[0] == '@':
				sp.Resource[key[1:]] = value
			default:
				sp.Attributes[key] = value
			}
		}
		built[i] = sp
	}
	batch := testspans.New()
	for _, sp := range built { // only now are the resources complete
		batch.Join(sp)
	}
	return batch.OTLP()
}

func treeOf(t *testing.T, id byte, spans []span) *Tree {
	all, err := trace.AssembleAll(wireOf(id, spans))
	if err != nil {
		t.Fatal(err)
	}
	return NewTree(all[0], nil, traffic.Overrules{})
}

func TestSummary(t *testing.T) {
	usual := []span{{0, "web", "GET /cart/7", 0, 100, ""}, {1, "pricing", "Quote", 10, 90, "@service.version=1"}, {2, "pricing", "SELECT", 20, 40, ""}}
	for want, spans := range map[string][]span{
		"Both took about as long: 100 ms and 100 ms. They make the same calls.": usual,
		"A took 400 ms, 4 times as long as B (100 ms). It spent 300 ms more in “SELECT” of pricing, called twice instead of once.": {
			{0, "web", "GET /cart/8", 0, 400, ""}, {1, "pricing", "Quote", 10, 390, "@service.version=2"}, {2, "pricing", "SELECT", 20, 180, ""}, {2, "pricing", "SELECT", 180, 340, ""},
			{2, "mail", "send", 30, 5000, "consumer"}, // longer still, but nobody waits
		},
		"A took 300 ms, 3 times as long as B (100 ms). It spent 200 ms more in “Check” of fraud, which only A calls.": {
			usual[1].under(3), usual[2].under(1), {0, "web", "GET /cart/7", 0, 300, ""}, {3, "fraud", "Check", 95, 295, ""}, {4, "fraud", "load", 100, 170, ""}, {4, "fraud", "score", 170, 240, ""},
		},
		"Only A fails in “Quote” of pricing: expired. B took 100 ms, 5 times as long as A (20 ms). It spent 55 ms more in “Quote” of pricing, and 20 ms more in “SELECT” of pricing, which only B calls.": {
			{0, "web", "GET /cart/7", 0, 20, "error"}, {1, "pricing", "Quote", 10, 15, "error=expired @service.version=1"},
		},
		"A took 200 ms, 2 times as long as B (100 ms). It spent 100 ms more in “GET /cart/7” of web. Also, only A fails in “SELECT” of pricing.": {
			{0, "web", "GET /cart/7", 0, 200, ""}, usual[1], {2, "pricing", "SELECT", 20, 40, "error"},
		},
		"Both took about as long: 100 ms and 100 ms. But “send” of mail has 5 s of self time in A, and 0 ns in B.":        append(usual[:3:3], span{2, "mail", "send", 95, 5095, "consumer"}),
		"The traces begin with different operations: A with “tick” of cron (0 ns), B with “GET /cart/7” of web (100 ms).": {{0, "cron", "tick", 5, 0, ""}},
	} {
		if got := Compare(treeOf(t, 1, spans), treeOf(t, 2, usual), 100).Summary; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestTimeInAQueue(t *testing.T) {
	// of returns a request that starts some work, which waits.
	of := func(took, wait int, kind string) []span {
		return []span{{0, "web", "POST", 0, took, ""}, {1, "web", "publish", 10, 20, ""}, {2, "mail", "send", 20 + wait, 50 + wait, kind}, {3, "mail", "smtp", 25 + wait, 45 + wait, ""}}
	}
	usual := treeOf(t, 2, of(100, 4, "consumer"))
	const waited = " “send” of mail waited in a queue for 9 s in A, and for 4 ms in B."
	send := trace.SpanID{7: 3}
	for want, d := range map[string]*Diff{
		"Both root spans took about as long: 100 ms and 100 ms. But" + waited:                                                          Compare(treeOf(t, 1, of(100, 9000, "consumer")), usual, 100),
		"Both root spans took about as long: 30 ms and 30 ms. But" + waited:                                                            Compare(treeOf(t, 1, of(100, 9000, "consumer")).Below(send), usual.Below(send), 100),
		"Both root spans took about as long: 101 ms and 100 ms. But" + waited:                                                          Compare(treeOf(t, 1, of(101, 9000, "")), treeOf(t, 2, of(100, 4, "")), 100), // a thread pool
		"Both root spans took about as long: 100 ms and 100 ms. But “send” of mail waited in a queue for 4 ms in A, and for 9 s in B.": Compare(usual, treeOf(t, 1, of(100, 9000, "consumer")), 100),
		"A took 300 ms, 3 times as long as B (100 ms). It spent 200 ms more in “POST” of web. Also," + waited:                          Compare(treeOf(t, 1, of(300, 9000, "consumer")), usual, 100),
		"Both took about as long: 100 ms and 100 ms. They make the same calls.":                                                        Compare(treeOf(t, 1, of(100, 9, "consumer")), usual, 100),
	} {
		row := d.Rows[slices.IndexFunc(d.Rows, func(r Row) bool { return r.Name == "send" })]
		if long := strings.Contains(want, "queue"); d.Summary != want || row.Cause != long || long && (!row.Differs || max(row.A.Queued, row.B.Queued) != 9) {
			t.Errorf("got  %s\nwant %s\n%+v", d.Summary, want, row)
		}
	}
	if d := Compare(treeOf(t, 1, of(100, 9000, "consumer")), usual, 100); d.A.Extent != 9.05 || d.B.Extent != 0 {
		t.Errorf("%+v and %+v", d.A, d.B)
	}
}

func (s span) under(parent int) span { s.parent = parent; return s }

func TestAttributes(t *testing.T) {
	of := func(n, took int) []span {
		long := strings.Repeat("é", 400)
		return []span{
			{0, "web", "GET", 0, took + 10, fmt.Sprintf("same=1 userId=%d created_at=%[1]d order=0123456789abcde%[1]d items=%[1]d @k8s.pod.name=p%[1]d @cloud.region=r%[1]d", n)},
			{1, "db", "SELECT", 5, took, fmt.Sprintf("rows=%d only%[1]d= text=%[2]s%[1]d", n, long)},
			{1, "web", "render", took, took + 1, ""},
		}
	}
	d := Compare(treeOf(t, 1, of(1, 500)), treeOf(t, 2, of(2, 10)), 100)
	var got []string
	for _, a := range d.Attributes {
		got = append(got, fmt.Sprint(a.Key, a.Rows, a.Incidental))
		if a.Key == "text" && (*a.A != "…"+strings.Repeat("é", 20)+"1" || !strings.HasSuffix(*a.B, "é2")) || a.Key == "only1" && (a.A == nil || a.B != nil) {
			t.Errorf("%s: %v and %v", a.Key, a.A, a.B)
		}
	}
	want := "only1[1] false, only2[1] false, rows[1] false, text[1] false, cloud.region[0 2] false, items[0] false, k8s.pod.name[0 2] true, created_at[0] true, order[0] true, userId[0] true"
	if got := strings.Join(got, ", "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// randomSpans has overlaps, children beyond their parents, spans that end before they start, and lost parents.
func randomSpans(rnd *rand.Rand) []span {
	spans := []span{{0, "s", "root", 0, 40 + rnd.IntN(60), ""}}
	for range rnd.IntN(40) {
		s := span{parent: 1 + rnd.IntN(len(spans)), service: []string{"s", "t"}[rnd.IntN(2)], name: []string{"x", "y"}[rnd.IntN(2)], more: []string{"", "", "", "error"}[rnd.IntN(4)]}
		s.from = spans[s.parent-1].from - 2 + rnd.IntN(20)
		if s.to = s.from - 2 + rnd.IntN(40); rnd.IntN(20) == 0 {
			s.parent = 1000
		}
		spans = append(spans, s)
	}
	return spans
}

// byBruteForce spells out the path of each span, and looks at each millisecond of it.
func byBruteForce(spans []span) map[string]Calls {
	out := map[string]Calls{}
	for i, s := range spans {
		path := ""
		for at := i + 1; at > 0 && at <= len(spans); at = spans[at-1].parent {
			path = "/" + spans[at-1].service + ":" + spans[at-1].name + path
		}
		c := out[path]
		if c.Count++; s.more == "error" {
			c.Errors++
		}
		for ms := s.from; ms < s.to; ms++ {
			if c.Total++; !slices.ContainsFunc(spans, func(o span) bool { return o.parent == i+1 && o.from <= ms && ms < o.to }) {
				c.Own++
			}
		}
		out[path] = c
	}
	return out
}

func TestOracle(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	ms := func(seconds float64) float64 { return math.Round(seconds * 1000) }
	for range 300 {
		spans := [2][]span{randomSpans(rnd), randomSpans(rnd)}
		a, b := treeOf(t, 1, spans[0]), treeOf(t, 2, spans[1])
		d := Compare(a, b, 1000)
		paths := make([]string, len(d.Rows))
		for side := range spans {
			want, critical := byBruteForce(spans[side]), 0.0
			for i, r := range d.Rows {
				if paths[i] = "/" + r.Service + ":" + r.Name; r.Parent >= 0 {
					paths[i] = paths[r.Parent] + paths[i]
				}
				var got Calls
				if c := []*Calls{r.A, r.B}[side]; c != nil {
					got, critical = Calls{Count: c.Count, Errors: c.Errors, Total: ms(c.Total), Own: ms(c.Own)}, critical+c.Critical
				}
				if got != want[paths[i]] || r.Depth != strings.Count(paths[i], "/")-1 || i > 0 && r.Depth > d.Rows[i-1].Depth+1 {
					t.Fatalf("%s at depth %d: %+v, want %+v\n%v", paths[i], r.Depth, got, want[paths[i]], spans[side])
				}
				delete(want, paths[i])
			}
			if len(want) > 0 || ms(critical) != float64(spans[side][0].to) {
				t.Fatalf("no rows for %v, or a critical path of %v s\n%v", want, critical, spans[side])
			}
		}
		if same := Compare(a, a, 1000); len(same.Attributes) > 0 || slices.ContainsFunc(same.Rows, func(r Row) bool { return r.Differs || r.Cause }) {
			t.Fatalf("a trace differs from itself: %+v", same)
		}
		// With few rows the causes stay, and the summary.
		few := Compare(a, b, 10)
		causes := func(d *Diff) int {
			return len(slices.DeleteFunc(slices.Clone(d.Rows), func(r Row) bool { return !r.Cause }))
		}
		if len(few.Rows) != min(10, len(d.Rows)) || len(few.Rows)+few.OmittedRows != len(d.Rows) || causes(few) != causes(d) || few.Summary[:20] != d.Summary[:20] {
			t.Fatalf("with 10 rows: %+v\nwith all: %+v", few, d)
		}
	}
}

// One slow span is found among 100,000, however they are arranged, and the answer stays small.
func TestLargeTraces(t *testing.T) {
	n := effort.Size(t, 5000, 100_000)
	for name, parent := range map[string]func(i int) int{"deep": func(i int) int { return i }, "wide": func(int) int { return 1 }} {
		of := func(extra int) *Tree {
			spans := []span{{0, "s", "root", 0, 100 + extra, ""}}
			for i := 1; i < n-1; i++ {
				spans = append(spans, span{parent(i), "s", strings.Map(func(digit rune) rune { return digit - '0' + 'g' }, fmt.Sprint(i)), 0, 100, ""})
				if name == "deep" {
					spans[i].to += extra
				}
			}
			return treeOf(t, 1, append(spans, span{parent(n - 1), "s", "needle", 100, 100 + extra, ""}))
		}
		d := Compare(of(900), of(0), 300)
		text, err := json.Marshal(d)
		if err != nil || len(text) > 150e3 || len(d.Rows) != 300 || d.OmittedRows != n-300 || !strings.Contains(d.Summary, "900 ms more in “needle”") {
			t.Errorf("%s: %d bytes, %d rows and %d more, %s, %v", name, len(text), len(d.Rows), d.OmittedRows, d.Summary, err)
		}
	}
}

func TestWithoutIDs(t *testing.T) {
	for name, want := range map[string]string{
		"GET /v2/users/17/orders?page=3":                "GET /v2/users/{id}/orders?page={id}",
		"job 123e4567-e89b-12d3-a456-426614174000 done": "job {id} done",
		"HTTP 200": "HTTP 200", "//1/": "//{id}/", "sha256": "sha256", "": "",
	} {
		if got := withoutIDs(name); got != want {
			t.Errorf("%q: %q, want %q", name, got, want)
		}
	}
}
