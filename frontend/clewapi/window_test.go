package clewapi

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TestPagesCountTheSameRange asks all routes for ranges of any length and alignment. Each call is a server span of
// pay that calls a language model, and a call from web to a host without spans.
func TestPagesCountTheSameRange(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	// Lengths and times are spread evenly over the orders of magnitude, from a second to four days.
	anyLength := func() time.Duration { return time.Duration(math.Exp(rnd.Float64()*math.Log(4*86400)) * 1e9) }
	anyTime := func() time.Time { return comparedStart.Add(anyLength() * time.Duration(1-2*rnd.IntN(2))) }
	var calls []siteCall
	for range 250 {
		second, status := int(anyTime().Sub(comparedStart)/time.Second), spans.ErrorIf(rnd.IntN(3) == 0)
		calls = append(calls, siteCall{second: second, clientStatus: status, url: "https://bank.test/"},
			siteCall{second: second, status: status, attributes: map[string]any{"gen_ai.operation.name": "chat", "gen_ai.request.model": "m"}})
	}
	s := newSite(t, calls)
	count := func(start, end time.Time) (n [2]uint64) {
		for _, c := range calls {
			at := comparedStart.Add(time.Duration(c.second)*time.Second + time.Millisecond)
			if c.url == "" && !at.Before(start) && at.Before(end) {
				n[0]++
				if c.status == ptrace.StatusCodeError {
					n[1]++
				}
			}
		}
		return n
	}
	usual := []time.Duration{time.Hour, 24 * time.Hour, 47 * time.Minute, 6 * time.Hour, 24*time.Hour - time.Second, 7 * 24 * time.Hour}
	for round, rounds := 0, effort.Rounds(t, 5, 24, 240); round < rounds; {
		length, start := anyLength(), anyTime().Truncate([]time.Duration{1, time.Minute, time.Hour}[rnd.IntN(3)])
		if round%2 == 0 {
			length = usual[round/2%len(usual)]
		}
		from, to := roundOutwards(start, start.Add(length), time.Minute)
		if to.Sub(from) >= 24*time.Hour {
			from, to = roundOutwards(from, to, time.Hour)
		}
		want := count(from, to)
		if want[0] == 0 {
			continue
		}
		round++
		if round%4 == 0 { // as a link has it
			start, length = from, to.Sub(from)
		}
		for page, got := range s.countsOnAllPages(start, start.Add(length), want[0]) {
			if got != want {
				t.Errorf("%v from %v: %s has the calls and errors %v, want %v", length, start.UTC(), page, got, want)
			}
		}
		s.checkLines(start, start.Add(length), from, to, count)
	}
}

// A range that a tenant may ask for must not be refused once it is rounded.
func TestRoundingStaysWithinTheLimit(t *testing.T) {
	cfg := limits.DefaultConfig()
	cfg.Query.MaxRange = time.Hour
	source, err := limits.New(cfg, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s, options := newSite(t, []siteCall{{second: 70, status: ptrace.StatusCodeError}}), frontend.Options{Limits: source}
	s.api = New(frontend.DefaultConfig(), frontend.WithLimits(s, options), options)
	params := rangeParams(comparedStart.Add(time.Second), comparedStart.Add(time.Hour+time.Second))
	errors, services := askSite[errorsAnswer](s, "errors", params...), askSite[servicesAnswer](s, "services", params...)
	if errors.Spans != 1 || errors.End-errors.Start != time.Hour.Milliseconds() || errors.Start != services.Start || errors.End != services.End {
		t.Errorf("errors: %+v, services: %+v", errors.Answer, services.counted)
	}
}

func roundOutwards(start, end time.Time, unit time.Duration) (from, to time.Time) {
	return start.Truncate(unit), end.Add(unit - 1).Truncate(unit)
}

func rangeParams(start, end time.Time, more ...string) []string {
	return append(more, "start", start.Format(time.RFC3339Nano), "end", end.Format(time.RFC3339Nano))
}

// countsOnAllPages gives the Errors page, which counts no calls, the right number of those.
func (s *site) countsOnAllPages(start, end time.Time, calls uint64) map[string][2]uint64 {
	pages := map[string][2]uint64{}
	note := func(page string, f servicemap.Figures) { pages[page] = [2]uint64{f.Calls, f.Errors} }
	all, pay := rangeParams(start, end), rangeParams(start, end, "service", "pay")

	rows := askSite[servicesAnswer](s, "services", all...).Services
	row := rows[slices.IndexFunc(rows, func(r servicemap.Row) bool { return r.Name == "pay" })]
	one := askSite[servicesAnswer](s, "services", pay...)
	graph := askSite[graphAnswer](s, "graph", pay...)
	node := graph.Nodes[slices.IndexFunc(graph.Nodes, func(n servicemap.Node) bool { return n.Name == "pay" })]
	note("services", row.Now)
	note("service", one.Services[0].Now)
	note("operation", one.Operations[0].Now)
	note("node", node.Now)
	note("edge", graph.Edges[0].Now)
	if row.Now != node.Now || row.Now != one.Services[0].Now || (row.Before == nil) != (node.Before == nil) || row.Before != nil && row.Before.Calls != node.Before.Calls {
		s.t.Errorf("%q: %+v after %+v in the list, %+v on its page, and %+v after %+v on the map", all, row.Now, row.Before, one.Services[0].Now, node.Now, node.Before)
	}
	if versions := askSite[versionsAnswer](s, "versions", pay...); !versions.Shortened {
		note("versions", versions.Versions[0].Figures)
	} else if end.Sub(start) <= 24*time.Hour {
		s.t.Errorf("%q: versions are shortened", all)
	}
	dependency := askSite[statementsAnswer](s, "statements", rangeParams(start, end, "name", "bank.test", "lines", "true")...)
	note("dependency", dependency.Node.Now)
	note("caller", dependency.Callers[0].Now)
	pages["statement"] = [2]uint64{dependency.Statements[0].Now.Calls, dependency.Statements[0].Now.Errors}
	totals := askSite[totalsAnswer](s, "totals", pay...)
	pages["totals"] = [2]uint64{uint64(totals.Spans), uint64(totals.Errors)}
	pages["errors"] = [2]uint64{calls, uint64(askSite[errorsAnswer](s, "errors", pay...).Spans)}
	models := askSite[struct {
		Total struct{ Calls, Errors float64 }
	}](s, "llm", all...).Total
	pages["models"] = [2]uint64{uint64(models.Calls), uint64(models.Errors)}
	return pages
}

// checkLines checks that each point has the calls of its own time, also the shorter ones at both ends.
func (s *site) checkLines(start, end, from, to time.Time, count func(start, end time.Time) [2]uint64) {
	got := askSite[servicesAnswer](s, "services", rangeParams(start, end, "service", "pay")...)
	row, step := got.Services[0], time.Duration(got.Step)*time.Millisecond
	points := len(row.Lines.Rate)
	if got.Start != from.UnixMilli() || got.End != to.UnixMilli() || points > operationPoints+1 || points != int((to.Sub(from)+step-1)/step) {
		s.t.Fatalf("%d points in %+v, want from %v to %v", points, got.counted, from, to)
	}
	check := func(lines *servicemap.Lines, first, from, to time.Time) {
		for i, rate := range lines.Rate {
			at := first.Add(time.Duration(i) * step)
			begin, finish := slices.MaxFunc([]time.Time{at, from}, time.Time.Compare), slices.MinFunc([]time.Time{at.Add(step), to}, time.Time.Compare)
			want := float64(count(begin, finish)[0]) / finish.Sub(begin).Seconds()
			if hasRate := rate != 0 || lines.P50[i] == 0; hasRate && math.Abs(float64(rate)-want) > want/1000 {
				s.t.Errorf("%s: the rate from %v to %v is %v, want %v", fmt.Sprint(got.counted), begin, finish, rate, want)
			}
		}
	}
	check(&row.Lines, from, from, to)
	if row.LinesBefore != nil {
		check(row.LinesBefore, from.Add(-time.Duration(points)*step), from.Add(-to.Sub(from)), from)
	}
}
