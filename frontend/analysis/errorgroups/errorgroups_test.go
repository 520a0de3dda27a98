package errorgroups

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func label(g *Group) string {
	return strings.Join([]string{g.Type, g.Message, g.Place.Function, g.Service, g.Operation}, "|")
}

// TestOracle makes errors of kinds that it knows, and counts them as it does.
func TestOracle(t *testing.T) { inEveryWay(t, testOracle) }

func testOracle(t *testing.T, l *fixture) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	pick := func(of ...string) string { return of[rnd.IntN(len(of))] }
	type made struct {
		at                           time.Duration
		span, service, version, name string
	}
	want, spans := map[string][]made{}, 0
	for i := range 450 {
		m := made{time.Duration(rnd.IntN(70)-5)*time.Minute + time.Duration(rnd.IntN(2)*rnd.IntN(60e3))*time.Millisecond, "", pick("cart", `p"ay`), pick("", "1.0", "2.0"), pick("get", "put")}
		s := l.span(uint64(1+rnd.IntN(200)), m.at, m.service, m.version, m.name)
		m.span = s.SpanID().String()
		s.Events().AppendEmpty().SetName("other")
		own := pick("", "", "", "Own.run")
		if own != "" {
			s.Attributes().PutStr("code.function.name", own)
		}
		labels := map[string]bool{}
		var thrown []string
		for range rnd.IntN(2) * (1 + rnd.IntN(3)) {
			typ, message, function, stack := pick("A", "B.c", ""), pick(`no "item" (<*>)`, `a\b`, ""), pick("", "x.Y.f", "x.Y.g"), ""
			if typ+message == "" {
				continue
			}
			if function != "" {
				stack = fmt.Sprintf("E\n\tat java.util.L.get(L.java:1)\n\tat %s(Y.java:%d)\n", function, rnd.IntN(99))
			} else {
				function = own
			}
			throw(s, typ, strings.Replace(message, errorkind.Gap, fmt.Sprint(rnd.Int()), 1), stack)
			thrown = append(thrown, typ+"|"+message+"|"+function+"||")
		}
		if rnd.IntN(2) == 0 {
			typ, message, where := pick("", "503"), pick("", "took <*>"), "|"
			fail(s, strings.Replace(message, errorkind.Gap, fmt.Sprint(rnd.Int()), 1))
			if typ != "" {
				s.Attributes().PutStr("error.type", typ)
			} else if message == "" {
				where = m.service + "|" + m.name
			}
			if len(thrown) == 0 {
				labels[typ+"|"+message+"|"+own+"|"+where] = true
			} else if parts := strings.Split(thrown[0], "|"); len(thrown) == 1 && parts[1] == "" { // the status has its message
				parts[1] = message
				thrown[0] = strings.Join(parts, "|")
			}
		}
		for _, kind := range thrown {
			labels[kind] = true
		}
		if m.at >= 0 && m.at < time.Hour && len(labels) > 0 {
			spans++
			for kind := range labels {
				want[kind] = append(want[kind], m)
			}
		}
		if i%150 == 149 {
			l.Push("a", i < 400)
		}
	}
	a := l.find(t.Context(), func(f *finder) { f.firstPage, f.largestPage = 37, 37 })
	if a.Spans != spans || len(a.Groups) != len(want) || len(a.Cut) > 0 {
		t.Errorf("%d spans in %d groups, cut %q; want %d in %d", a.Spans, len(a.Groups), a.Cut, spans, len(want))
	}
	for _, g := range a.Groups {
		all := want[label(g)]
		if len(all) != g.Count {
			t.Fatalf("%s: %d, want %d", label(g), g.Count, len(all))
		}
		query, err := traceql.Parse(g.Query)
		if err != nil {
			t.Fatalf("%s: %v", g.Query, err)
		}
		found, err := l.Querier.SearchTraceQL(t.Context(), "a", &traceql.SearchRequest{Query: query, Limit: 1000})
		if err != nil {
			t.Fatal(err)
		}
		finds := map[string]bool{}
		for _, tr := range found.Traces {
			for _, s := range tr.Spansets[0].Spans {
				finds[hex.EncodeToString(s.ID[:])] = true
			}
		}
		points, shares, first, last, example := make([]int, 60), map[string]int{}, time.Hour, time.Duration(0), time.Duration(-1)
		for _, m := range all {
			points[m.at/time.Minute]++
			shares[m.service+" "]++
			shares[m.service+" "+m.name]++
			if m.version != "" {
				shares[m.service+" "+m.version]++
			}
			if first, last = min(first, m.at), max(last, m.at); m.span == g.Example.Span {
				example = m.at
			}
			if !finds[m.span] {
				t.Errorf("%s does not find span %s", g.Query, m.span)
			}
		}
		got := map[string]int{}
		for _, s := range slices.Concat(g.Services, g.Operations, g.Versions) {
			got[s.Service+" "+s.Name] = s.Count
		}
		if !slices.Equal(g.Points, points) || !maps.Equal(got, shares) || g.First != l.start.Add(first).UnixMilli() || g.Last != l.start.Add(last).UnixMilli() || example != last {
			t.Errorf("%+v, want %v, %v, from %v to %v", g, points, shares, first, last)
		}
	}
}

func states(a *Answer) string {
	var all []string
	for _, g := range a.Groups {
		all = append(all, fmt.Sprint(g.Message, " ", g.State))
	}
	return strings.Join(all, ", ")
}

// refusing does not search before a time.
type refusing struct {
	Querier
	from time.Time
}

func (q refusing) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if r.Start < uint64(q.from.UnixNano()) && !id.IsLogs() {
		return nil, &traceql.RequestError{Field: "q", Reason: "too much to read"}
	}
	return q.Querier.SearchTraceQL(ctx, id, r)
}

func (q refusing) StampTraces(ctx context.Context, id tenant.ID, r *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	return call.StampTraces.Ask(ctx, q.Querier, id, r)
}

func (q refusing) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	if r.Start < uint64(q.from.UnixNano()) {
		return nil, &traceql.RequestError{Field: "q", Reason: "too much to read"}
	}
	return errorcount.Ask(ctx, q.Querier, id, r)
}

// TestNewCauseUnderAnOldWrapper checks that the cause decides whether a group is new, and that too
// many messages of causes are bounded like those of wrappers.
func TestNewCauseUnderAnOldWrapper(t *testing.T) {
	l := newLab(t)
	wrap := func(at time.Duration, cause string) {
		throw(l.span(0, at, "cart", "", "get"), "Wrapper", "", "Wrapper\n\tat shop.Api.post(Api.java:9)\nCaused by: "+cause+"\n\t... 1 more")
	}
	l.span(0, -time.Hour, "cart", "", "get")
	wrap(-time.Minute, "OldError: no item 7")
	wrap(time.Minute, "OldError: no item 8")
	wrap(time.Minute, "NewError: status 503")
	for name := range strings.FieldsSeq("ann bob cid dan eve") {
		wrap(time.Minute, "NameError: no user "+name)
	}
	l.Push("a", false)
	var got []string
	for _, g := range l.find(t.Context(), func(f *finder) { f.messages = 2 }).Groups {
		got = append(got, fmt.Sprint(g.Cause.Type, "|", g.Cause.Message, "|", g.State, "|", g.Count))
	}
	if want := []string{"NameError||new|5", "NewError|status 503|new|1", "OldError|no item <*>|ongoing|1"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestStates(t *testing.T) { inEveryWay(t, testStates) }

func testStates(t *testing.T, l *fixture) {
	every := func(message, function string, step, from, to int) {
		for minute := from; minute < to; minute += step {
			throw(l.span(0, time.Duration(minute)*time.Minute, "cart", "", "get"), "E", message, "at a.B."+function+"(B.java:1)\nat a.B.f(B.java:2)")
		}
	}
	every("always", "f", 1, 0, 60)
	every("back", "f", 1, 40, 60)
	every("fresh", "f", 1, 45, 60)
	every("rare", "f", 60, 10, 60)
	l.Push("a", false)
	if a := l.find(t.Context(), nil); states(a) != "back new, fresh new, always unknown, rare unknown" || !a.NothingBefore {
		t.Errorf("no time before: %s", states(a))
	}

	every("always", "f", 1, -1, 0)
	l.Push("a", false)
	if a := l.find(t.Context(), nil); states(a) != "back new, fresh new, always ongoing, rare unknown" || !a.NothingBefore {
		t.Errorf("a minute before: %s", states(a))
	}

	every("always", "f", 1, -300, -1)
	every("back", "f", 1, -220, -200)
	every("fresh", "f", 1, -1500, -1490) // too long ago
	every("fresh", "g", 1, -100, -85)    // which the query of the other finds too
	every("rare", "f", 180, -350, 0)
	l.Push("a", true)
	for _, c := range []struct {
		change    func(*finder)
		want, cut string
	}{
		{func(f *finder) { f.firstPage = 10 }, "back returned, fresh new, always ongoing, rare ongoing", ""},
		{func(f *finder) { f.Before = 26 * time.Hour }, "back returned, fresh returned, always ongoing, rare ongoing", ""},
		{func(f *finder) { f.Start, f.Before = f.Start.Add(-4*time.Hour), time.Hour }, "back new, fresh new, fresh new, rare new, always ongoing", ""},
		{func(f *finder) { f.Start = f.Start.Add(-210 * time.Minute) }, "back returned, fresh returned, fresh new, always ongoing, rare ongoing", ""},
		{func(f *finder) { f.Before = 0 }, "always unknown, back unknown, fresh unknown, rare unknown", ""},
		{func(f *finder) { f.q = refusing{f.q, f.Start.Add(-firstWindow)} }, "always ongoing, back unknown, fresh unknown, rare unknown", "Of 3 groups it is not known"},
		{func(f *finder) { f.q = refusing{f.q, f.Start} }, "always unknown, back unknown, fresh unknown, rare unknown", "Of 4 groups it is not known"},
	} {
		a := l.find(t.Context(), c.change)
		if cut := strings.Join(a.Cut, ""); states(a) != c.want || !strings.HasPrefix(cut, c.cut) || (cut == "") != (c.cut == "") {
			t.Errorf("%s; %s\nwant %s; %s", states(a), cut, c.want, c.cut)
		}
	}
	if g := l.find(t.Context(), nil).Groups[0]; g.LastBefore != l.start.Add(-201*time.Minute).UnixMilli() || g.Since != l.start.Add(40*time.Minute).UnixMilli() {
		t.Errorf("away from %d to %d", g.LastBefore, g.Since)
	}
}

// word is another one for each n, and no ID.
func word(n int) string {
	return strings.Map(func(r rune) rune { return r - '0' + 'k' }, fmt.Sprint(n))
}

func TestBounds(t *testing.T) {
	l := newLab(t)
	for i := range 400 {
		at := time.Duration(i) * time.Second
		throw(l.span(0, at, "cart", "", "get"), "Storm", "no user "+word(i), "")
		if i%40 == 39 {
			throw(l.span(0, at, "cart", "", "get"), "Storm", "the same", "")
			fail(l.span(7, 0, "cart", "", "get"), "early")
		}
	}
	s := l.span(0, 0, "cart", "", "get")
	throw(s, "Half", "", "")
	throw(s, "Half", "told", "")
	l.Push("a", false)
	const all = "Storm|||| 400, Storm|the same||| 10, |early||| 10, Half|told||| 1, Half|||| 1"
	for _, c := range []struct {
		change    func(*finder)
		want, cut string
	}{
		{func(*finder) {}, all, ""},
		{func(f *finder) { f.wholeTraces, f.spansOfTrace = 0, 1 }, all, ""},
		{func(f *finder) { bySearching(f); f.MaxTraces = 50 }, all, ""},
		{func(f *finder) { bySearching(f); f.wholeTraces = 0 }, all, "1 spans have several exceptions"},
		{func(f *finder) { f.listed = 2 }, "Storm|||| 400, Storm|the same||| 10", "3 groups are left out"},
		{func(f *finder) {
			f.listed, f.Group = 2, errorkind.OfFailure(&errorkind.Span{StatusMessage: "early"}).ID()
		}, "|early||| 10", ""},
		{func(f *finder) { f.Service = "other" }, "", ""},
		{func(f *finder) { f.groups = 3 }, "Storm|||| 400, Storm|the same||| 10, |early||| 10", "2 errors are in no group"},
		{func(f *finder) { bySearching(f); f.spansOfTrace = 4 }, strings.Replace(all, "early||| 10", "early||| 4", 1), "6 spans with errors were not counted"},
		{func(f *finder) { f.messages = 5 }, all, ""},
	} {
		a := l.find(t.Context(), c.change)
		var got []string
		for _, g := range a.Groups {
			got = append(got, fmt.Sprint(label(g), " ", g.Count))
		}
		slices.Sort(got)
		want := strings.Split(c.want, ", ")
		slices.Sort(want)
		if cut := strings.Join(a.Cut, ""); strings.Join(got, ", ") != strings.Join(want, ", ") || !strings.HasPrefix(cut, c.cut) || (cut == "") != (c.cut == "") {
			t.Errorf("%q; %s\nwant %s; %s", got, cut, c.want, c.cut)
		}
	}
}

func TestTenantsAndHiddenValues(t *testing.T) { inEveryWay(t, testTenantsAndHiddenValues) }

func testTenantsAndHiddenValues(t *testing.T, l *fixture) {
	const marker = "mArKeR"
	for _, flush := range []bool{true, false} {
		for id, service := range map[tenant.ID]string{"a": "pay", "b": "cart"} {
			s := l.span(0, time.Minute, service, marker, "charge")
			throw(s, marker, marker, "at a."+marker+".f(B.java:1)")
			throw(s, marker, "", "")
			s = l.span(0, time.Minute, service, marker, "charge")
			fail(s, marker)
			s.Attributes().PutStr("error.type", marker)
			s.Attributes().PutStr("code.function", marker)
			l.Push(id, false)
		}
		throw(l.span(0, time.Minute, "cart", "1", "get"), "Own", "seen", "")
		l.Push("a", flush)
	}
	tells := func(a *Answer) bool {
		b, err := json.Marshal(a)
		return err != nil || strings.Contains(string(b), marker)
	}
	if a := l.find(t.Context(), nil); !tells(a) || a.Spans != 6 {
		t.Errorf("a reader of all: %d spans, %s", a.Spans, states(a))
	}
	a := l.find(redact.NewContext(t.Context(), redact.Parse("cart")), nil)
	var got []string
	for _, g := range a.Groups {
		got = append(got, fmt.Sprint(label(g), " ", g.Count))
	}
	if slices.Sort(got); tells(a) || !slices.Equal(got, []string{"Own|seen||| 2", "|||pay|charge 2"}) {
		t.Errorf("a reader of cart: %q", got)
	}
}

// damaged cannot read a block.
type damaged struct{ Querier }

func (q damaged) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := q.Querier.SearchTraceQL(ctx, id, r)
	if err == nil {
		a.Failed = []storage.FailedSource{{Name: "block"}}
	}
	return a, err
}

func (q damaged) StampTraces(ctx context.Context, id tenant.ID, r *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	return call.StampTraces.Ask(ctx, q.Querier, id, r)
}

func (q damaged) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	a, err := errorcount.Ask(ctx, q.Querier, id, r)
	if err == nil {
		a.Completeness.Failed = []storage.FailedSource{{Name: "block"}}
	}
	return a, err
}

func TestNothingIsNewInAnIncompleteAnswer(t *testing.T) {
	l := newLab(t)
	l.span(0, -time.Hour, "cart", "", "get")
	fail(l.span(0, 0, "cart", "", "get"), "x")
	l.Push("a", false)
	whole, part := l.find(t.Context(), nil), l.find(t.Context(), func(f *finder) { f.q = damaged{f.q} })
	if states(whole) != "x new" || states(part) != "x unknown" || part.Completeness.Complete() {
		t.Errorf("%s, and of a part %s", states(whole), states(part))
	}
}

// slowLookback has no time to read the blocks of the lookback period.
type slowLookback struct{ Querier }

func (q slowLookback) StampTraces(ctx context.Context, id tenant.ID, r *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	return call.StampTraces.Ask(ctx, q.Querier, id, r)
}

func (q slowLookback) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	a, err := errorcount.Ask(ctx, q.Querier, id, r)
	if err == nil && len(r.Known) > 0 {
		a.Completeness.Failed = []storage.FailedSource{storage.Failure("block", storage.ErrAbandoned)}
	}
	return a, err
}

// A shorter time range would not help, so the answer must not advise one.
func TestLookbackOutOfTime(t *testing.T) {
	l := newLab(t)
	l.span(0, -time.Hour, "cart", "", "get")
	fail(l.span(0, 0, "cart", "", "get"), "x")
	l.Push("a", false)
	a := l.find(t.Context(), func(f *finder) { f.q = slowLookback{f.q} })
	if states(a) != "x unknown" || !a.Completeness.Complete() || len(a.Cut) != 1 || !strings.Contains(a.Cut[0], "Ask for one service") {
		t.Errorf("%s, %v, %+v", states(a), a.Cut, a.Completeness)
	}
}

// BenchmarkDistinct has 40,000 errors in blocks, each with a message and a stack trace of its own.
func BenchmarkDistinct(b *testing.B) {
	l := newLab(b)
	frames := strings.Repeat("\tat org.springframework.web.Filter.doFilter(Filter.java:12)\n", 10) + "\tat a.B.f(B.java:1)\n"
	for i := range 40_000 {
		throw(l.span(0, time.Duration(i)*30*time.Millisecond, "cart", "1", "get"), "Storm", "no user "+word(i), word(i)+"\n"+frames)
		if i%5000 == 4999 {
			l.Push("a", i%20_000 == 19_999)
		}
	}
	b.ReportAllocs()
	for b.Loop() {
		if a := l.find(b.Context(), nil); len(a.Groups) != 1 || a.Groups[0].Count != 40_000 {
			b.Fatal(len(a.Groups), a.Cut)
		}
	}
}
