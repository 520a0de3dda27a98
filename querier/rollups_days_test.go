package querier_test

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/days"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

func isDay(n corrections.Name) bool {
	return n.Kind == corrections.DayOperations || n.Kind == corrections.DayEdges
}

func (s *memoryBlocks) CorrectionRange(ctx context.Context, _ tenant.ID, n corrections.Name, offset, length int64, decode func([]byte) error) bool {
	summary := s.notes[n]
	if offset+length > int64(len(summary)) {
		return false
	}
	block.Count(ctx, int(length))
	return decode(summary[offset:][:length]) == nil
}

func countSteps(steps []traceql.PlanStep, name string) (n int) {
	for _, s := range steps {
		if s.Step == name {
			n++
		}
	}
	return n
}

// longRange returns a range of some steps within the days before minutesBegin and the one after it. Most begin on an
// hour and have steps of whole hours.
func longRange(rng *rand.Rand, daysBefore int) (from time.Time, step time.Duration, steps int) {
	from = minutesBegin.Truncate(time.Hour).Add(-time.Duration(rng.IntN(24*daysBefore+12)) * time.Hour)
	step = time.Duration(pick(rng, 1, 2, 5, 6, 12, 24, 24*daysBefore+24)) * time.Hour
	if rng.IntN(4) == 0 {
		from, step = from.Add(pick(rng, 0, -7*time.Minute)), time.Duration(pick(rng, 1, 2, 4))*(24*time.Hour+30*time.Minute)
	}
	return from, step, 1 + int(time.Duration(6+rng.IntN(24*daysBefore+24))*time.Hour/step)
}

// longProbes returns questions that the summaries of days can answer.
func (f *fleet) longProbes(daysBefore int) (probes []probe) {
	rng := f.rng
	for subject := range rollups.Subject(rollups.Subjects) {
		req := rollupstest.RandomRequest(rng, minutesBegin)
		for req.Subject != subject {
			req = rollupstest.RandomRequest(rng, minutesBegin)
		}
		from, step, steps := longRange(rng, daysBefore)
		req.From, req.Step, req.Attributes = rollups.Of(from), uint32(step/time.Minute), nil
		req.To = req.From + rollups.Minute(uint32(steps)*req.Step)
		probes = append(probes, f.rollupsProbe(req))
	}
	text := pick(rng, `{ }`, `{ status = error }`, `{ resource.service.name = "a" }`) + pick(rng, ` | rate() by (name)`, ` | count_over_time() by (resource.service.name, kind)`,
		` | quantile_over_time(duration, 0.5)`, ` | quantile_over_time(duration, 0.9) by (name)`, ` | histogram_over_time(duration)`)
	from, step, steps := longRange(rng, daysBefore)
	req := &traceql.MetricsRequest{Query: parse(f.t, text+pick(rng, "", extrapolate)), Start: uint64(from.UnixNano()),
		End: uint64(from.Add(time.Duration(steps) * step).UnixNano()), Step: uint64(step), Instant: step%time.Hour != 0 || rng.IntN(4) == 0, Explain: true}
	if req.Instant { // its ends may divide minutes
		req.Start -= pick[uint64](rng, 0, 1, 20e9)
		req.End -= pick[uint64](rng, 0, 1, 20e9)
	}
	return append(probes, f.metricsProbe(req))
}

// fleetOfDays returns a fleet whose spans cover the three days before minutesBegin. Some come days late, and some
// start exactly on an hour or at midnight.
func fleetOfDays(t *testing.T, rng *rand.Rand) *fleet {
	f := newFleet(t, rng)
	f.spans = nil
	f.blocks.notes = notes{}
	for hours := 72; hours >= 0; hours -= 1 + rng.IntN(9) {
		at := minutesBegin.Truncate(time.Hour).Add(-time.Duration(pick(rng, hours, hours, hours/24*24+3)) * time.Hour)
		f.spans = append(f.spans, rollupstest.RandomSpans(rng, at.Add(-pick(rng, 0, 2*time.Minute)), 1+rng.IntN(3))...)
	}
	for i, b := range f.spans {
		if rng.IntN(12) == 0 {
			f.spans[i] = startingOnTheHour(t, b)
		}
	}
	for i := range f.spans {
		if k := rng.IntN(len(f.spans)); rng.IntN(30) == 0 {
			f.spans[i], f.spans[k] = f.spans[k], f.spans[i]
		}
	}
	withSampling(f)
	return f
}

func startingOnTheHour(t *testing.T, otlp []byte) []byte {
	td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(otlp)
	if err != nil {
		t.Fatal(err)
	}
	s := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	s.SetStartTimestamp(s.StartTimestamp() - s.StartTimestamp()%3600e9)
	otlp, err = (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return otlp
}

// TestDaysOracle compares long ranges with brute force, with and without the summaries of days, on one querier and
// on several. Spans arrive late and twice, traces are deleted, and blocks are merged, expire and are thinned.
// Outdated summaries stay in the store.
func TestDaysOracle(t *testing.T) {
	seed, used := testseed.New(t), map[string]int{}
	cases := []string{"all rules", "sharded", "deleted", "restricted", "thinned", "live"}
	for round := 0; round < minutesRounds(t)/3 || slices.ContainsFunc(cases, func(c string) bool { return used[c] == 0 }); round++ {
		if round == minutesRounds(t)+40 {
			t.Fatalf("summaries were used only in %v", used)
		}
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := fleetOfDays(t, rng)
		if round%2 == 1 { // of few spans, so that other days keep their summaries
			n := rng.IntN(len(f.spans))
			f.spans = rollupstest.WithCopies(rng, f.spans, n, n+25)
		}
		var workers []dispatch.Worker
		for n := range 3 {
			workers = append(workers, workerOf(t, n, f.querierWithout(), nil))
		}
		sharded := bothOver(workers...)[round%2]
		queriers := map[string]anyQuerier{"all rules": f.querierWithout(), "no days": f.querierWithout(plan.DaysRule), "no cache": f.querierWithout(plan.CacheRule), "sharded": sharded}
		probes := f.longProbes(3)
		check := func(w *truth) {
			for _, p := range append(f.longProbes(3), probes...) {
				for name, q := range queriers {
					diff, steps := p.ask(w, q)
					if diff != "" {
						t.Fatalf("round %d, %s, restricted %v, deleted %v: %s: %s", round, name, w.restricted, f.deleted, p.name, diff)
					}
					n := countSteps(steps, view.DayStep)
					for c, holds := range map[string]bool{name: true, "deleted": len(f.deleted) > 0, "thinned": w.unthinned != nil, "live": len(f.inLive[0]) > 0} {
						if holds {
							used[c] += n
						}
					}
				}
			}
			used["restricted"] += f.restrictedDays(w)
		}
		for len(f.spans) > 0 {
			for range 5 {
				f.change()
			}
			if all := f.traces(nil); len(all) > 1 && rng.IntN(8) == 0 {
				f.deleted = append(f.deleted, pick(rng, all...).ID)
				f.blocks.markDeleted(f.deleted[len(f.deleted)-1])
			}
			if rng.IntN(3) > 0 {
				f.note()
			}
			check(truthOf(f, pick(rng, nil, nil, nil, []string{"n1"})))
		}
		unthinned := truthOf(f, nil)
		if f.thin() > 0 {
			w := truthOf(f, nil)
			w.unthinned = unthinned
			check(w)
			f.note()
			check(w)
		}
		if n := sumOf(t, sharded.metrics, "clew_frontend_unsharded_queries_total", "manifest"); n > 0 || used["no days"] > 0 {
			t.Fatalf("round %d: %v queries were not sharded; summaries were used in %v", round, n, used)
		}
	}
}

// restrictedDays checks a question that restricted users may have answered from summaries. They get no plan, so it
// returns 1 if the answer needed fewer reads than without summaries.
func (f *fleet) restrictedDays(w *truth) int {
	if !w.restricted {
		return 0
	}
	req := &rollups.Request{To: 1 << 25 / 60 * 60, Step: 60, By: rollups.ByService | rollups.ByName}
	var gets []int64
	for _, rule := range []string{"", plan.DaysRule} {
		before := f.blockReads()
		got, err := f.querierWithout(rule).Rollups(w.ctx, tenant.Single, req)
		if err != nil {
			f.t.Fatal(err)
		}
		if how := f.differs(w.ctx, req, got, w.traces); how != "" {
			f.t.Fatal(how)
		}
		gets = append(gets, f.blockReads()-before)
	}
	if gets[0] < gets[1] {
		return 1
	}
	return 0
}

func (f *fleet) blockReads() (n int64) {
	for _, e := range f.blocks.list() {
		n += f.blocks.objects(e.ID).gets.Load()
	}
	return n
}

// steadyDays has a block for each six hours of some days before minutesBegin. Each service has a call in each hour.
// The last spans of a block are in the next one too.
func steadyDays(t *testing.T, count, services int) (f *fleet, from rollups.Minute) {
	f = newFleet(t, rand.New(rand.NewPCG(1, 0)))
	begin := minutesBegin.Truncate(24*time.Hour).AddDate(0, 0, -count)
	var inBlock [][]byte
	for hour := range 24 * count {
		var list []*oSpan
		for n := range services {
			start := uint64(begin.Add(time.Duration(hour)*time.Hour + time.Second).UnixNano())
			list = append(list, &oSpan{trace: [16]byte{byte(hour >> 8), byte(hour), byte(n), 1}, id: [8]byte{1}, service: fmt.Sprint("service-", n), name: "get",
				kind: int(ptrace.SpanKindServer), start: start, end: start + uint64(1+n*hour%97)*1e6})
		}
		inBlock = append(inBlock, encode(t, list))
		if hour%6 == 5 {
			f.blocks.writeGroups(t, f.rng, setOf(t, slices.Concat(inBlock...)), 1000, 0)
			f.inBlock[nil] = append(f.inBlock[nil], inBlock...)
			inBlock = inBlock[len(inBlock)-1:]
		}
	}
	f.blocks.buildTraceTable(t)
	f.note()
	return f, rollups.Of(begin)
}

// TestLongRangeReadsNoBlock counts what a cold querier reads for many days.
func TestLongRangeReadsNoBlock(t *testing.T) {
	const count, services = 4, 128
	f, from := steadyDays(t, count, services)
	all := f.traces(nil)
	bytesOf := func(name string, change func(*rollups.Request)) int64 {
		req := &rollups.Request{From: from, To: from + count*days.Minutes, Step: 60, By: rollups.ByService, Percentiles: true, Weighted: true, HTTPErrors: true, Explain: true}
		change(req)
		got, err := f.querierWithout().Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if how := f.differs(t.Context(), req, got, all); how != "" {
			t.Fatalf("%s: %s", name, how)
		}
		if countSteps(got.Plan, view.DayStep) != count || len(got.Plan) != count+countSteps(got.Plan, "read corrections") {
			t.Errorf("%s takes the steps %v", name, got.Plan)
		}
		return got.Completeness.Bytes - count*int64(days.HeadBytes)
	}
	for _, e := range f.blocks.list() {
		f.blocks.objects(e.ID).fail.Store(true)
	}
	hours := bytesOf("hours", func(*rollups.Request) {})
	for name, c := range map[string]struct {
		change func(*rollups.Request)
		share  int64
	}{
		"one service":    {func(r *rollups.Request) { r.Services, r.By = []string{"service-7"}, rollups.ByOperation }, 10},
		"one point":      {func(r *rollups.Request) { r.Step = uint32(r.To - r.From) }, 4},
		"no percentiles": {func(r *rollups.Request) { r.Percentiles = false }, 10},
	} {
		if got := bytesOf(name, c.change); got <= 0 || got > hours/c.share {
			t.Errorf("%s reads %d bytes, and all hours of all services %d", name, got, hours)
		}
	}
	bytesOf("edges", func(r *rollups.Request) { r.Subject, r.By = rollups.Edges, rollups.ByAll })
	bytesOf("steps across midnight", func(r *rollups.Request) { r.From, r.To, r.Step = r.From-7*60, r.To+5*60, 12*60 })
}

// TestAdjacentPeriods asks one querier for single long steps that share blocks or days. What it caches for one lacks
// the others, and must not answer them.
func TestAdjacentPeriods(t *testing.T) {
	f, from := steadyDays(t, 2, 3)
	w, q := truthOf(f, nil), f.querierWithout()
	for subject := range rollups.Subject(rollups.Subjects) {
		for _, step := range []rollups.Minute{421, 480} {
			for _, steps := range [][2]rollups.Minute{{1, 2}, {0, 1}, {2, 3}, {3, 4}, {0, 4}} {
				p := f.rollupsProbe(&rollups.Request{Subject: subject, From: from + steps[0]*step, To: from + steps[1]*step, Step: uint32(step), By: rollups.ByAll, Percentiles: true})
				if diff, _ := p.ask(w, q); diff != "" {
					t.Errorf("%s: %s", p.name, diff)
				}
			}
		}
	}
}

// TestDamagedDays checks that a summary which is missing, cut, changed or that of another day is replaced by its
// blocks, also after its head was cached.
func TestDamagedDays(t *testing.T) {
	f, from := steadyDays(t, 2, 3)
	sound, w := maps.Clone(f.blocks.notes), truthOf(f, nil)
	names := slices.DeleteFunc(slices.Collect(maps.Keys(sound)), func(n corrections.Name) bool { return n.Kind != corrections.DayOperations })
	counts := func(step uint32) probe {
		return f.rollupsProbe(&rollups.Request{From: from, To: from + 2*days.Minutes, Step: step, By: rollups.ByService, Percentiles: true})
	}
	rate := f.metricsProbe(&traceql.MetricsRequest{Query: parse(t, "{ } | rate()"), Start: uint64(from.Time().UnixNano()), End: uint64(minutesBegin.UnixNano()), Step: uint64(time.Hour), Explain: true})
	for name, damage := range map[string]func([]byte) []byte{
		"missing":      func([]byte) []byte { return nil },
		"cut":          func(b []byte) []byte { return b[:days.HeadBytes+1] },
		"another's":    func([]byte) []byte { return sound[names[1]] },
		"changed head": func(b []byte) []byte { return append([]byte{^b[0]}, b[1:]...) },
		"changed body": func(b []byte) []byte { return append(b[:days.HeadBytes:days.HeadBytes], make([]byte, len(b))...) },
	} {
		f.blocks.notes = maps.Clone(sound)
		warm := f.querierWithout()
		if _, steps := counts(days.Minutes).ask(w, warm); countSteps(steps, "count from the index") > 0 {
			t.Fatalf("sound summaries are not used: %v", steps)
		}
		f.blocks.notes[names[0]] = damage(sound[names[0]])
		for _, q := range []anyQuerier{warm, f.querierWithout()} {
			for _, p := range []probe{counts(60), rate} {
				if diff, steps := p.ask(w, q); diff != "" || q != anyQuerier(warm) && countSteps(steps, "count from the index") != 4 {
					t.Errorf("%s: %s: %s; the steps are %v", name, p.name, diff, steps)
				}
			}
		}
	}
}

var keepDays = flag.Bool("keep-days", false, "write the fixture of a new version of the summaries of days")

// renamedDay returns a summary with the checksum that it has under another digest.
func renamedDay(summary []byte, digest uint64) []byte {
	const at = days.HeadBytes - 4
	covered := append(binary.LittleEndian.AppendUint64(nil, digest), summary[:at]...)
	out := slices.Clone(summary)
	binary.LittleEndian.PutUint32(out[at:], crc32.Checksum(covered, crc32.MakeTable(crc32.Castagnoli)))
	return out
}

// TestKeptDays checks the names and the bytes of version 1, as 0.6.0 has written them. Unless the dialects cause it,
// any change of them needs new kinds.
// The operations of 0.6.0 count differing copies twice, so they must no longer be found.
func TestKeptDays(t *testing.T) {
	f, from := steadyDays(t, 2, 3)
	dir, w := filepath.Join("testdata", "days1"), truthOf(f, nil)
	for n, made := range f.blocks.notes {
		if !isDay(n) {
			continue
		}
		stored, subject := n, rollups.Edges
		if n.Kind == corrections.DayOperations {
			subject = rollups.Operations
		}
		stored.Digest -= dialectsShift(fmt.Sprintf("4.%%d/1/1/%d/%d", rollups.OutcomeGraph, subject))
		file := filepath.Join(dir, filepath.Base(stored.Key(tenant.Single)))
		if n.Kind == corrections.DayOperations {
			former := stored
			former.Digest -= corrections.CopiesRule
			if _, err := os.Stat(filepath.Join(dir, filepath.Base(former.Key(tenant.Single)))); err != nil || former == stored {
				t.Errorf("the name of 0.6.0 is not %v: %v", former, err)
			}
		}
		if *keepDays {
			os.MkdirAll(dir, 0o755)
			os.WriteFile(file, renamedDay(made, stored.Digest), 0o644)
		}
		kept, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := days.ParseHead(stored.Digest, kept[:days.HeadBytes]); err != nil {
			t.Fatal(err)
		}
		f.blocks.notes[n] = renamedDay(kept, n.Digest)
	}
	for _, req := range []rollups.Request{
		{Step: 60}, {Step: 60, Durations: true}, {Step: 60, Durations: true, By: rollups.ByName}, {Step: 60, Percentiles: true, Services: []string{"service-1"}},
		{Step: 60, Percentiles: true}, {Step: 120, Percentiles: true}, {Step: 360, Percentiles: true}, {Step: days.Minutes, Percentiles: true},
		{Step: 360, Percentiles: true, Subject: rollups.Edges, By: rollups.ByAll}, {Step: 60, By: rollups.ByFacts, ExactFacts: true},
	} {
		req.From, req.To, req.By = from, from+2*days.Minutes, req.By|rollups.ByService
		diff, steps := f.rollupsProbe(&req).ask(w, f.querierWithout())
		if diff != "" || countSteps(steps, view.DayStep) != 2 || countSteps(steps, "count from the index") > 0 {
			t.Errorf("%+v: %s; the steps are %v", req, diff, steps)
		}
	}
}

// 0.6.0 also stores the summary of a day with an old block, under the same name, but with that block's counts.
func TestDaysWithOldBlocksAreNotUsed(t *testing.T) {
	f, from := steadyDays(t, 2, 3)
	req := &rollups.Request{From: from, To: from + 2*days.Minutes, Step: 60, By: rollups.ByService}
	f.blocks.list()[0].Dialects = 0
	if diff, steps := f.rollupsProbe(req).ask(truthOf(f, nil), f.querierWithout()); diff != "" || countSteps(steps, view.DayStep) != 1 {
		t.Errorf("%s; the steps are %v", diff, steps)
	}
}
