package compactor

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// named returns one span for each of some traces.
func named(name string, traces ...int) []byte {
	var list []at.Span
	for _, n := range traces {
		list = append(list, at.Span{Trace: n, N: 1, Name: name, Start: time.Now()})
	}
	return at.OTLP(list...)
}

// log stores a block with a log record of each of some traces.
func (l *rulesLab) log(traces ...int) {
	l.now = time.Now()
	l.addRequests(thinned.Logs(), named("exception", traces...))
}

// storedOf returns which of the traces below 200 a tenant's blocks have.
func (l *rulesLab) storedOf(id tenant.ID) (traces []int) {
	stored := map[trace.ID]bool{}
	for _, e := range l.blocks(id) {
		l.each(id, e, func(_ storage.Source, t trace.ID) { stored[t] = true })
	}
	for n := range 200 {
		if stored[at.ID(n)] {
			traces = append(traces, n)
		}
	}
	return traces
}

func (l *rulesLab) expectRecords(traces ...int) {
	l.t.Helper()
	if got := l.storedOf(thinned.Logs()); !slices.Equal(got, traces) {
		l.t.Fatalf("after %v the traces %v have records, want %v", time.Since(l.began), got, traces)
	}
}

// hourly has the compactor work every hour of a period.
func (l *rulesLab) hourly(from, to time.Duration) {
	l.t.Helper()
	for d := from; d <= to; d += time.Hour {
		l.at(d)
	}
}

func (l *rulesLab) openArchive() *archive.Store {
	l.c.env.Archive = archive.New(l.store, archive.DefaultConfig(), func(ctx context.Context, id tenant.ID) (*manifest.State, error) {
		return l.manifests.Read(ctx, id, 0)
	})
	return l.c.env.Archive
}

func TestRecordsFollowRetentionRules(t *testing.T) {
	const rules = `rules: [{query: '{ name = "error" }', retention: 30d}, {query: '{ name = "health" }', retention: 1h}, {query: '{ name = "sampled" }', share: 50%, retention: 10d}]`
	for _, large := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newRulesLab(t, 1, rules, func(c *Config) { c.Retention = 3 * day })
			l.large = large
			l.start()
			var sampled []int
			for n := range 40 {
				sampled = append(sampled, 100+n)
			}
			l.log(append([]int{1, 2, 3, 4, 5}, sampled...)...) // 4 never gets spans
			l.push(named("error", 1), named("health", 2), named("other", 3), named("sampled", sampled...))
			l.hourly(time.Hour, 5*time.Hour)
			l.push(named("error", 5)) // long after its records, and after the first rule has ended
			l.hourly(6*time.Hour, 9*time.Hour)
			l.expectRecords(append([]int{1, 2, 3, 4, 5}, sampled...)...)
			l.hourly(day, day+3*time.Hour)
			l.expectRecords(append([]int{1, 3, 5}, sampled...)...)
			l.hourly(3*day, 3*day+9*time.Hour)
			left := l.storedOf(thinned)
			if len(left) < 10 || len(left) > 35 {
				t.Fatalf("the rules have kept %v", left)
			}
			l.expectRecords(left...)
			l.hourly(10*day, 10*day+9*time.Hour)
			l.expectRecords(1, 5)
			l.at(29 * day)
			l.expectRecords(1, 5)
			if slices.ContainsFunc(l.blocks(thinned.Logs()), func(e *manifest.Entry) bool { return e.RollupsOnly() || e.Weight() != 1 }) {
				t.Error("removed records are still counted")
			}
			if spans, records := l.metric("block_spans"), l.metric("log_records"); spans != 2 || records != 2 {
				t.Errorf("the gauges have %v spans and %v records", spans, records)
			}
			l.at(31 * day)
			l.expectRecords()
		})
	}
}

func TestRecordsWaitForTheDelayOfRules(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		rules := func(ofOld string) string {
			return fmt.Sprintf(`rules: [{query: '{ name = "keep" }', retention: 30d}, {query: '{ name = "old" }', retention: %s}]`, ofOld)
		}
		l := newRulesLab(t, 1, rules("30d"), func(c *Config) { c.Retention, c.RetentionRulesDelay = 2*day, day })
		l.log(1, 2)
		l.push(named("keep", 1), named("old", 2))
		l.at(time.Hour)
		l.hourly(5*day, 5*day+3*time.Hour)
		l.setRules(rules("3d"))
		l.start()
		l.hourly(6*day, 6*day+3*time.Hour)
		l.expectRecords(1, 2)
		l.hourly(7*day, 7*day+5*time.Hour)
		l.expectRecords(1)
	})
}

func TestRecordsGoWithSpansAtASizeLimit(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: []", func(c *Config) { c.RetentionBytes = 1 << 30 })
		for n := range 3 {
			l.push(named("span", n))
			l.log(n)
			time.Sleep(2 * day)
		}
		l.at(6 * day)
		l.expectRecords(0, 1, 2)
		oldest := slices.MinFunc(l.blocks(thinned), func(a, b *manifest.Entry) int { return int(a.Committed - b.Committed) })
		if err := l.commit(thinned, manifest.Expire{Job: ulid.Make(), Blocks: []ulid.ULID{oldest.ID}}); err != nil { // as the limit does
			t.Fatal(err)
		}
		l.at(6*day + time.Hour)
		l.expectRecords(1, 2)
	})
}

// TestArchiveKeepsLateRecords archives a trace before it has records, and releases it as an earlier release does.
func TestArchiveKeepsLateRecords(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: []", func(c *Config) { c.Retention = day })
		kept, span := l.openArchive(), named("span", 1)
		l.push(span)
		at.Must(kept.Add(t.Context(), thinned, at.ID(1), archive.Note{}, func(context.Context) (*trace.Trace, error) { return trace.Assemble(span) }))
		l.log(1, 2)
		l.at(2 * day)
		l.expectRecords()
		if list := at.Must(kept.List(t.Context(), thinned.Logs())); len(list) != 1 || list[0].TraceID != at.ID(1).String() {
			t.Fatalf("archived records: %+v", list)
		}
		if err := l.store.Delete(t.Context(), string(thinned)+"/archive/index"); err != nil {
			t.Fatal(err)
		}
		l.at(3 * day)
		if list := at.Must(kept.List(t.Context(), thinned.Logs())); len(list) != 0 {
			t.Errorf("the records of a released trace stay: %+v", list)
		}
	})
}

// TestRecordsCatchUpWithDeletions adds tombstones as an earlier release does, which ignores the companion.
func TestRecordsCatchUpWithDeletions(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l, ctx := newRulesLab(t, 1, "rules: []", nil), t.Context()
		l.c.env.Purge = &PurgeOptions{Places: new(deletion.Places), Unreachable: func(tenant.ID) []string { return nil },
			Ask: func(context.Context, deletion.Step, tenant.ID, []*deletion.Record) []string { return nil }}
		l.push(named("span", 1))
		l.log(1)
		time.Sleep(day)
		whole := manifest.AddTombstone{ID: ulid.Make(), StoredBefore: time.Now().UnixNano()}
		time.Sleep(day)
		l.log(2, 3)
		many := manifest.AddTombstone{ID: ulid.Make()}
		ids := at.Must(deletion.NewBuilder(ctx, l.store, thinned, many.ID, deletion.IDs{}))
		for n := range 2 * deletion.MaxInline {
			if err := ids.Add(ctx, []trace.ID{at.ID(3 + n)}); err != nil {
				t.Fatal(err)
			}
		}
		many.Runs = at.Must(ids.Save(ctx)).Runs
		at.Must(l.manifests.AddTombstone(ctx, thinned, whole))
		at.Must(l.manifests.AddTombstone(ctx, thinned, many))
		for range 6 {
			if err := l.c.purgeAll(ctx); err != nil {
				t.Fatal(err)
			}
			l.at(time.Since(l.began) + 10*time.Minute)
		}
		l.expectRecords(2)
		for _, id := range []ulid.ULID{whole.ID, many.ID} {
			if twin := at.Must(deletion.Get(ctx, l.store, thinned.Logs(), id)); twin.State != deletion.Finished {
				t.Errorf("%+v", twin)
			}
		}
		l.at(30 * day)
		l.at(31 * day)
		if s := at.Must(l.manifests.Read(ctx, thinned.Logs(), 0)); len(s.Tombstones) > 0 {
			t.Errorf("tombstones outlive those of the tenant: %v", s.Tombstones)
		}
	})
}
