package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testseed"
)

// TestRememberedCompare asks windows of blocks of a minute each, with so little memory that an attribute
// has too many values in long windows and not in short ones. Answers are those of a querier that
// remembers nothing, also after roots have come late.
func TestRememberedCompare(t *testing.T) {
	const minutes, spansOfBlock = 8, 900
	rng, blocks := rand.New(rand.NewPCG(testseed.New(t), 0)), newMemoryBlocks(nil)
	for n := range minutes {
		spans := make([]*oSpan, spansOfBlock)
		for i := range spans {
			s := &oSpan{trace: [16]byte{14: byte(n), 15: byte(1 + i%20)}, id: [8]byte{6: byte(i >> 8), 7: byte(i), 0: 1}, parent: [8]byte{0: 2},
				service: "a", name: pick(rng, "get", "put"), start: base + uint64(n)*60e9 + 1 + uint64(rng.Int64N(59e9))}
			s.end, s.attrs = s.start, []oAttr{{"user", fmt.Sprint(n, " ", rng.IntN(150))}, {"size", int64(rng.IntN(5))}}
			spans[i] = s
		}
		blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 300, 0)
	}
	querierOf := func(remembered setting.Bytes) *querier.Querier {
		cfg := querier.DefaultConfig()
		cfg.MaxMemoryBytes, cfg.CountsCacheBytes = 1<<20, remembered
		return querier.New(cfg, sets{}, blocks, querier.Options{})
	}
	remembers, forgetful := querierOf(64<<20), querierOf(0)
	// ask returns how many blocks were recalled and counted, and whether users were told apart.
	ask := func(from, to time.Duration) (recalled, counted int, told bool) {
		t.Helper()
		req := &traceql.MetricsRequest{Query: parse(t, `{ } | compare({ name = "put" })`), Start: base + uint64(from), End: base + uint64(to), Instant: true, Explain: true}
		got, err := remembers.QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		want, err := forgetful.QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		text := func(a *traceql.MetricsAnswer) string {
			return fmt.Sprintf("%v, %d spans, %d of %d sources, %+v", a.Complete(), a.Spans, a.SourcesRead, a.SourcesPlanned, a.Series)
		}
		if text(got) != text(want) {
			t.Fatalf("%v to %v:\ngot  %s\nwant %s", from, to, text(got), text(want))
		}
		for _, s := range got.Plan {
			recalled += map[string]int{"count from memory": 1}[s.Step]
			counted += map[string]int{"count": 1}[s.Step]
		}
		for _, s := range got.Series {
			told = told || s.Labels[0].Value.S == traceql.MetaBaseline && s.Labels[1].Name == "span.user"
		}
		return recalled, counted, told
	}
	if recalled, counted, told := ask(0, minutes*time.Minute); recalled != 0 || counted != minutes || told {
		t.Errorf("the first time: %d blocks recalled, %d counted, users told apart: %v", recalled, counted, told)
	}
	if recalled, counted, _ := ask(0, minutes*time.Minute); recalled != minutes || counted != 0 {
		t.Errorf("again: %d blocks recalled, %d counted", recalled, counted)
	}
	// Some blocks are remembered without counts of users.
	for n := range time.Duration(minutes) {
		if _, _, told := ask(n*time.Minute, (n+1)*time.Minute); !told {
			t.Errorf("minute %d: users are not told apart", n)
		}
	}
	if recalled, counted, _ := ask(30*time.Second, minutes*time.Minute); recalled != minutes-1 || counted != 1 {
		t.Errorf("moved: %d blocks recalled, %d counted", recalled, counted)
	}
	for n := range 20 {
		root := &oSpan{trace: [16]byte{14: byte(rng.IntN(minutes)), 15: 1}, id: [8]byte{0: 3, 1: byte(n)}, service: "b", name: fmt.Sprint("root ", n), start: base - uint64(n+1)*1e9}
		root.end = root.start
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{root})))
		from := time.Duration(rng.IntN(2*minutes)) * 30 * time.Second
		ask(from, from+time.Duration(1+rng.IntN(2*minutes))*30*time.Second)
	}
}
