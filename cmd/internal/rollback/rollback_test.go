package rollback

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"

	routing "github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

const day = 24 * time.Hour

// lab is a store whose tenant a has a block of format 3.
type lab struct {
	*Checker
	t        *testing.T
	settings Settings
}

func newLab(t *testing.T) *lab {
	store := &backendtest.Memory{}
	at.Must(backend.Claim(t.Context(), store, backend.NewIdentity("lab")))
	l := &lab{t: t, Checker: &Checker{Release: releases[1], Store: store, Backend: "s3", Manifests: at.Must(manifest.Open(store, manifest.Options{})),
		Retention: func(tenant.ID) time.Duration { return 14 * day }}}
	l.Settings = func() Settings { return l.settings }
	l.addBlock(manifest.Entry{MinReader: 2})
	return l
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) addBlock(e manifest.Entry) {
	e.ID, e.Committed = ulid.Make(), time.Now().UnixNano()
	at.Must(l.Manifests.Commit(l.t.Context(), "a", manifest.Add{Block: &e}))
}

// removeBlock leaves a block that awaits its deletion.
func (l *lab) removeBlock(data string) {
	id := ulid.Make()
	l.put(backend.BlockPrefix("a", id)+block.DataObject, data)
	at.Must(l.Manifests.Commit(l.t.Context(), "a", manifest.Add{Block: &manifest.Entry{ID: id}}))
	at.Must(l.Manifests.Commit(l.t.Context(), "a", manifest.Expire{Blocks: []ulid.ULID{id}}))
}

func (l *lab) delete(state deletion.State, add manifest.AddTombstone) {
	ctx := l.t.Context()
	add.ID = ulid.Make()
	l.must(deletion.Create(ctx, l.Store, &deletion.Record{ID: add.ID, Tenant: "a"}))
	if state != deletion.Matching {
		at.Must(l.Manifests.AddTombstone(ctx, "a", add))
		at.Must(deletion.Update(ctx, l.Store, "a", add.ID, func(r *deletion.Record) error { r.State = state; return nil }))
		l.must(deletion.MarkMatched(ctx, l.Store, "a", add.ID))
	}
}

func (l *lab) put(key, data string) { l.must(l.Store.Put(l.t.Context(), key, []byte(data))) }

func (l *lab) setRules(rules retention.Rules) {
	l.must(retention.Write(l.t.Context(), l.Store, "a", &retention.History{Current: rules}))
}

func (l *lab) saveCounters(version uint32) {
	l.must(duty.NewState(l.Store, "a", "remote_write.mimir").Save(l.t.Context(), version, nil))
}

// verdict names the kinds of the findings. A warning is in parentheses.
func (l *lab) verdict() string {
	report := l.Report(at.Must(l.Check(l.t.Context())))
	var kinds []string
	for _, f := range report.Findings {
		if f.Prevents {
			kinds = append(kinds, string(f.Kind))
		} else {
			kinds = append(kinds, "("+string(f.Kind)+")")
		}
	}
	text := strings.Join(kinds, " ")
	if report.Possible != (text == "" || text[0] == '(') {
		l.t.Errorf("possible is %t with %s", report.Possible, text)
	}
	return text
}

func TestFindings(t *testing.T) {
	finished := func(add manifest.AddTombstone) func(*lab) { return func(l *lab) { l.delete(deletion.Finished, add) } }
	few := manifest.AddTombstone{Traces: []trace.ID{{1}}}
	slips := []error{errors.New("a slip")}
	diskExceededBy := func(bytes int64) func(*lab) {
		return func(l *lab) {
			l.addBlock(manifest.Entry{MinReader: 2, DataBytes: 1000})
			l.settings.DiskExcess = func() (int64, error) { return bytes, nil }
		}
	}
	routes := func(all ...routing.Route) func(*lab) {
		return func(l *lab) {
			l.settings.RoutePatterns = func() ([]string, error) { return (&routing.File{Routes: all}).Patterns(), nil }
		}
	}
	before030 := func(kinds string) [5]string { return [5]string{kinds, kinds, "", "", ""} }
	// The previous release has every feature, so little stands in its way.
	forPrevious := map[string]string{"later overrides": "overrides", "later counters": "remote_write", "unfinished copy": "unfinished_copy"}
	for name, c := range map[string]struct {
		change func(*lab)
		want   [5]string // by release, before the previous one
	}{
		"nothing":  {func(*lab) {}, before030("")},
		"format 4": {func(l *lab) { l.addBlock(manifest.Entry{MinReader: 4}) }, before030("block_format")},
		"format 5": {func(l *lab) { l.addBlock(manifest.Entry{MinReader: 5}) }, [5]string{"block_format", "block_format", "block_format", "", ""}},
		"format 6": {func(l *lab) { l.addBlock(manifest.Entry{MinReader: 6}) }, [5]string{"block_format", "block_format", "block_format", "block_format", ""}},
		"format 7": {func(l *lab) { l.addBlock(manifest.Entry{MinReader: 7}) }, [5]string{"block_format", "block_format", "block_format", "block_format", "block_format"}},
		"rollups of format 5": {func(l *lab) {
			l.addBlock(manifest.Entry{MinReader: 5, Normal: manifest.Part{MaxEnd: 1}})
		}, [5]string{"thinned_blocks", "thinned_blocks", "block_format", "", ""}},
		"sampled": {func(l *lab) {
			l.addBlock(manifest.Entry{MinReader: 4, Thinning: &block.Thinning{Share: 1000, Weight: 1000}})
		}, before030("thinned_blocks")},
		"only rollups":      {func(l *lab) { l.addBlock(manifest.Entry{MinReader: 4, Normal: manifest.Part{MaxEnd: 1}}) }, before030("thinned_blocks")},
		"small deletion":    {finished(few), before030("")},
		"redaction":         {finished(manifest.AddTombstone{Attribute: "span.token", StartedBefore: 1}), before030("manifest_format")},
		"large deletion":    {finished(manifest.AddTombstone{Runs: []manifest.Run{{Name: ulid.Make(), Count: 2000}}}), before030("manifest_format")},
		"deleted tenant":    {finished(manifest.AddTombstone{StoredBefore: 1}), before030("manifest_format")},
		"deleted rollups":   {finished(manifest.AddTombstone{Rollups: deletion.NewRollupSelection(0, 0, 1, 1)}), before030("manifest_format")},
		"matching deletion": {func(l *lab) { l.delete(deletion.Matching, few) }, before030("open_deletion")},
		"purging deletion":  {func(l *lab) { l.delete(deletion.Purging, few) }, before030("open_deletion")},
		"longer rule": {func(l *lab) {
			l.setRules(retention.Rules{List: []retention.Rule{{Query: "{}", Retention: 15 * day, Share: retention.All}}})
		}, before030("retention_rules")},
		"shorter rule": {func(l *lab) {
			l.setRules(retention.Rules{List: []retention.Rule{{Query: "{}", Retention: day, Share: retention.All}}})
		}, before030("(retention_rules)")},
		"longer rollups":       {func(l *lab) { l.setRules(retention.Rules{Rollups: 99 * day}) }, before030("retention_rules")},
		"removed rules":        {func(l *lab) { l.setRules(retention.Rules{}) }, before030("")},
		"old overrides":        {func(l *lab) { l.put("a/overrides.json", `{"ingest":{"rate_bytes":1},"query":{}} `+"\n") }, before030("")},
		"overrides of 0.2.0":   {func(l *lab) { l.put("a/overrides.json", `{"links":{"span":[]}}`) }, [5]string{"overrides", "", "", "", ""}},
		"overrides of 0.3.0":   {func(l *lab) { l.put("a/overrides.json", `{"metrics":{"weighted":true}}`) }, before030("overrides")},
		"overrides of 0.4.0":   {func(l *lab) { l.put("a/overrides.json", `{"logs":{"mode":"enabled"}}`) }, [5]string{"overrides", "overrides", "overrides", "", ""}},
		"overrides of 0.5.0":   {func(l *lab) { l.put("a/overrides.json", `{"metrics":{"roles":[]}}`) }, [5]string{"overrides", "overrides", "overrides", "overrides", ""}},
		"overruled outcomes":   {func(l *lab) { l.put("a/overrides.json", `{"metrics":{"outcomes":[]}}`) }, [5]string{"overrides", "overrides", "overrides", "overrides", "overrides"}},
		"later overrides":      {func(l *lab) { l.put("a/overrides.json", `{"logs":{"later":1}}`) }, [5]string{"overrides", "overrides", "overrides", "overrides", "overrides"}},
		"doubtful overrides":   {func(l *lab) { l.put("a/overrides.json", `{"ingest":{"max_attribute_bytes":4}}`+" \t\n") }, [5]string{"slip", "slip", "slip", "", ""}},
		"doubtful setting":     {func(l *lab) { l.settings.Slips = slips }, [5]string{"slip", "slip", "slip", "", ""}},
		"doubtful rule":        {func(l *lab) { l.settings.RuleSlips = slips }, [5]string{"", "", "slip", "", ""}},
		"limit without unit":   {func(l *lab) { l.settings.SizeSlips = slips }, [5]string{"", "", "slip", "", ""}},
		"blocks fill the disk": {diskExceededBy(1000), before030("")},
		"others fill the disk": {diskExceededBy(1001), [5]string{"", "", "disk_limit", "", ""}},
		"removed blocks fill the disk": {func(l *lab) {
			diskExceededBy(1004)(l)
			l.removeBlock("four")
		}, before030("")},
		"pinned blocks fill the disk": {func(l *lab) {
			diskExceededBy(1004)(l)
			at.Must(l.Manifests.Commit(l.t.Context(), "a", manifest.AddPin{Name: "backup"}))
			l.removeBlock("four")
		}, [5]string{"", "", "disk_limit", "", ""}},
		"old counters": {func(l *lab) { l.saveCounters(1) }, [5]string{"(remote_write)", "", "", "", ""}},
		"new counters": {func(l *lab) { l.saveCounters(2) }, [5]string{"(remote_write)", "remote_write", "", "", ""}},
		"azure":        {func(l *lab) { l.Backend = "azure" }, before030("backend")},
		"segments":     {func(l *lab) { l.put(segments.RootKey("a"), "") }, before030("(trace_index)")},
		"archive": {func(l *lab) {
			current := func(ctx context.Context, id tenant.ID) (*manifest.State, error) { return l.Manifests.Read(ctx, id, 0) }
			fetch := func(context.Context) (*trace.Trace, error) {
				return trace.Assemble(at.OTLP(at.Span{Trace: 1, N: 1, Start: time.Now()}))
			}
			at.Must(archive.New(l.Store, archive.DefaultConfig(), current).Add(t.Context(), "a", at.ID(1), archive.Note{}, fetch))
		}, before030("(archive)")},
		"stored rules, in a tenant without blocks": {func(l *lab) {
			rule := &stored.Rule{Name: "slow", Alert: &stored.Alert{Query: "up", Op: ">", Threshold: new(1.0)}}
			at.Must(stored.Change(t.Context(), l.Store, "b", func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil }))
		}, before030("(stored_rules)")},
		"review of an incident": {func(l *lab) {
			l.must(duty.NewState(l.Store, "a", "reviews").Save(t.Context(), 1, []byte(`{"reviews":[{"id":"1","status":"dismissed"}]}`)))
		}, [5]string{"(reviews)", "(reviews)", "(reviews)", "", ""}},
		"open notification": {func(l *lab) {
			l.must(duty.NewState(l.Store, "a", "notifications").Save(t.Context(), 1, []byte(`{"entries":[{"key":"k","to":{"pager":{"opened":true}}}]}`)))
		}, [5]string{"(notifications)", "(notifications)", "(notifications)", "", ""}},
		"mute with a wildcard": {func(l *lab) {
			l.must(duty.NewState(l.Store, "a", "notifications").Save(t.Context(), 1, []byte(`{"mutes":[{"name":"noisy*","until":9000000000000}]}`)))
		}, [5]string{"", "", "", "(notifications)", ""}},
		"mute of a service namespace": {func(l *lab) {
			l.must(duty.NewState(l.Store, "a", "notifications").Save(t.Context(), 1, []byte(`{"mutes":[{"service":"api\nshop\n","until":9000000000000}]}`)))
		}, [5]string{"", "", "", "(notifications)", "(notifications)"}},
		"route with a wildcard": {routes(routing.Route{Environments: []string{"prod*"}}), [5]string{"", "", "", "notifications", ""}},
		"route for all tenants": {routes(routing.Route{Tenants: []string{"*"}, Services: []string{"cart"}}), before030("")},
		"stored rule with an environment": {func(l *lab) {
			rule := &stored.Rule{Name: "shop", Environment: "prod", Objective: &stored.Objective{Service: "shop", Target: 0.9}}
			at.Must(stored.Change(t.Context(), l.Store, "a", func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil }))
		}, [5]string{"(stored_rules)", "(stored_rules)", "stored_rules", "", ""}},
		"stored query with an environment": {func(l *lab) {
			rule := &stored.Rule{Name: "shop", ReadsEnvironments: true, Alert: &stored.Alert{Query: `{ span:environment = "prod" } | rate()`, Op: ">", Threshold: new(1.0)}}
			at.Must(stored.Change(t.Context(), l.Store, "a", func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil }))
		}, [5]string{"(stored_rules)", "(stored_rules)", "stored_rules", "", ""}},
		"stored rule with a former name": {func(l *lab) {
			rule := &stored.Rule{Name: "shop", Objective: &stored.Objective{Service: "shop", NormalizedOperation: "graphql.execute", Target: 0.9}}
			at.Must(stored.Change(t.Context(), l.Store, "a", func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil }))
		}, [5]string{"(stored_rules)", "(stored_rules)", "", "", "(stored_rules)"}},
		"stored rule that counts requests": {func(l *lab) {
			rule := &stored.Rule{Name: "shop", Requests: true, Objective: &stored.Objective{Service: "shop", Target: 0.9}}
			at.Must(stored.Change(t.Context(), l.Store, "a", func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil }))
		}, [5]string{"(stored_rules)", "(stored_rules)", "stored_rules", "stored_rules", ""}},
		"stored query with an outcome": {func(l *lab) {
			rule := &stored.Rule{Name: "shop", Alert: &stored.Alert{Query: `{ span:outcome = "refused" } | rate()`, Op: ">", Threshold: new(1.0)}}
			at.Must(stored.Change(t.Context(), l.Store, "a", func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil }))
		}, [5]string{"(stored_rules)", "(stored_rules)", "stored_rules", "stored_rules", "stored_rules"}},
		"stored query that joins texts": {func(l *lab) {
			rule := &stored.Rule{Name: "shop", Alert: &stored.Alert{Query: `{ .a + "=" = "x=" } | rate()`, Op: ">", Threshold: new(1.0)}}
			at.Must(stored.Change(t.Context(), l.Store, "a", func([]*stored.Rule) ([]*stored.Rule, error) { return []*stored.Rule{rule}, nil }))
		}, [5]string{"(stored_rules)", "(stored_rules)", "stored_rules", "stored_rules", "stored_rules"}},
		"retention of a code": {func(l *lab) {
			l.setRules(retention.Rules{List: []retention.Rule{{Query: `{ span:code = 404 }`, Retention: day, Share: retention.All}}})
		}, [5]string{"(retention_rules)", "(retention_rules)", "retention_rules", "retention_rules", "retention_rules"}},
		"retention of an environment": {func(l *lab) {
			l.setRules(retention.Rules{List: []retention.Rule{{Query: `{ span:environment = "test" }`, Retention: day, Share: retention.All}}})
		}, [5]string{"(retention_rules)", "(retention_rules)", "retention_rules", "", ""}},
		"retention of a class": {func(l *lab) {
			l.setRules(retention.Rules{List: []retention.Rule{{Query: `{ span:class = "probe" }`, Retention: day, Share: retention.All}}})
		}, [5]string{"(retention_rules)", "(retention_rules)", "retention_rules", "retention_rules", ""}},
		"counters by environment": {func(l *lab) { l.saveCounters(3) }, [5]string{"(remote_write)", "remote_write", "remote_write", "", ""}},
		"later counters":          {func(l *lab) { l.saveCounters(4) }, [5]string{"(remote_write)", "remote_write", "remote_write", "remote_write", "remote_write"}},
		"log records": {func(l *lab) {
			companion := tenant.ID("a").Logs()
			e := manifest.Entry{ID: ulid.Make(), MinReader: 5}
			at.Must(l.Manifests.Commit(t.Context(), companion, manifest.Add{Block: &e}))
			l.put(backend.BlockPrefix(companion, e.ID)+block.DataObject, "records")
		}, [5]string{"(log_records)", "(log_records)", "(log_records)", "", ""}},
		"unfinished copy": {func(l *lab) {
			id, tag, err := backend.ReadIdentity(t.Context(), l.Store)
			l.must(err)
			id.SetCopying(true)
			l.must(backend.WriteIdentity(t.Context(), l.Store, id, tag))
		}, [5]string{"unfinished_copy", "unfinished_copy", "unfinished_copy", "unfinished_copy", "unfinished_copy"}},
	} {
		l := newLab(t)
		c.change(l)
		for i, want := range append(c.want[:], forPrevious[name]) {
			l.Release = releases[i]
			if got := l.verdict(); got != want {
				t.Errorf("%s, %s: found %q, want %q", name, l.Release, got, want)
			}
		}
	}
}

func TestRedactionEndsWithItsTombstone(t *testing.T) {
	l := newLab(t)
	l.delete(deletion.Finished, manifest.AddTombstone{Attribute: "span.token", StartedBefore: 1})
	id := at.Must(l.Manifests.Read(t.Context(), "a", 0)).Tombstones[0].ID
	f := at.Must(l.Check(t.Context()))[0]
	if !f.Until.Equal(id.Timestamp().Add(21*day).Truncate(time.Second)) || !strings.Contains(f.Problem, id.String()+", a redaction") {
		t.Errorf("with a retention of 14 days: %+v", f)
	}
	l.Retention = func(tenant.ID) time.Duration { return 0 }
	if f = at.Must(l.Check(t.Context()))[0]; !f.Until.IsZero() || !strings.Contains(f.Remedy, "never ends") {
		t.Errorf("without a retention: %+v", f)
	}
	at.Must(l.Manifests.Commit(t.Context(), "a", manifest.DropTombstone{Seq: 1}))
	if got := l.verdict(); got != "" {
		t.Errorf("after the tombstone: %s", got)
	}
}

// TestNoVerdictWithoutReading fails each request in turn.
func TestNoVerdictWithoutReading(t *testing.T) {
	l, errDown := newLab(t), errors.New("down")
	l.delete(deletion.Finished, manifest.AddTombstone{Traces: []trace.ID{{1}}})
	l.saveCounters(1)
	store := l.Store.(*backendtest.Memory)
	for failing, requests := 1, 1; failing <= requests; failing++ {
		requests = 0
		l.Store = store.Client(func(_, _ string, do func() error) error {
			if requests++; requests == failing {
				return errDown
			}
			return do()
		})
		l.Manifests = at.Must(manifest.Open(l.Store, manifest.Options{}))
		_, err := l.Check(t.Context())
		if err == nil && requests >= failing {
			t.Errorf("the failure of request %d is not reported", failing)
		}
		if err != nil {
			requests++ // there may be more
		}
	}
	l.Store = &backendtest.Memory{}
	if _, err := l.Check(t.Context()); err == nil {
		t.Error("an empty prefix passes")
	}
}

func TestWarn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		l.addBlock(manifest.Entry{MinReader: 4})
		var log bytes.Buffer
		go l.Warn(t.Context(), slog.New(slog.NewTextHandler(&log, nil)))
		synctest.Wait()
		if log.Len() > 0 {
			t.Errorf("a block that is being converted causes\n%s", &log)
		}
		l.delete(deletion.Finished, manifest.AddTombstone{Attribute: "span.token", StartedBefore: 1})
		time.Sleep(firstPause)
		synctest.Wait()
		if !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), "kind=manifest_format") {
			t.Errorf("a redaction causes\n%s", &log)
		}
	})
}

func TestWarnForgetsACorrectedSlip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		var corrected atomic.Bool
		l.Settings = func() Settings {
			if corrected.Swap(true) {
				return Settings{}
			}
			return Settings{Slips: []error{errors.New("no unit")}}
		}
		var log bytes.Buffer
		go l.Warn(t.Context(), slog.New(slog.NewTextHandler(&log, nil)))
		time.Sleep(day)
		synctest.Wait()
		if strings.Count(log.String(), "kind=slip") != 1 {
			t.Errorf("want one warning:\n%s", &log)
		}
	})
}

func TestWarnChecksOnceADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		var requests atomic.Int64
		l.Store = l.Store.(*backendtest.Memory).Client(func(_, _ string, do func() error) error {
			requests.Add(1)
			return do()
		})
		go l.Warn(t.Context(), slog.New(slog.DiscardHandler))
		synctest.Wait()
		perCheck := requests.Load()
		time.Sleep(2 * day)
		synctest.Wait()
		requests.Store(0)
		time.Sleep(day)
		synctest.Wait()
		if perCheck == 0 || requests.Load() != perCheck {
			t.Errorf("%d requests in a day, and %d in one check", requests.Load(), perCheck)
		}
	})
}

func TestFind(t *testing.T) {
	for name, want := range map[string]string{
		"0.1.0": "f494173", "v0.2.0": "bf2859b0", " V0.3 ": "1f598f6c", "f494173": "f494173", "BF2859B": "bf2859b0", "1f598f6c0123456789": "1f598f6c",
		"0.4.0": "5d311dea", "5d311de": "5d311dea", "0.5.0": "03fa2427", "03fa242": "03fa2427", "0.6.0": "4d53d9ba",
		"": "", "0": "", "0.2.1": "", "bf": "", "3": "",
	} {
		r, err := Find(name)
		if want == "" && (err == nil || !strings.Contains(err.Error(), "0.2.0 (bf2859b0)")) || want != "" && (err != nil || r.Commit != want) {
			t.Errorf("%q: %v, %v, want %q", name, r, err, want)
		}
	}
	for format, want := range []*Release{nil, releases[0], releases[0], releases[1], releases[2], releases[3], releases[4], nil} {
		if got := ForBlockFormat(format); got != want {
			t.Errorf("format %d leads to %v, want %v", format, got, want)
		}
	}
}

// TestPreviousAgreesWithItsRecord compares with the names that the release has recorded of itself.
func TestPreviousAgreesWithItsRecord(t *testing.T) {
	r := Previous()
	if newest := versions.Newest(); r.reads.Log < newest.Log || r.reads.RPC < newest.RPC {
		t.Errorf("%s cannot read the newest WAL or messages, and nothing checks that", r)
	}
	names := string(at.Must(os.ReadFile("../../clew/testdata/" + r.Commit + ".txt")))
	var limits []string
	for _, m := range regexp.MustCompile(`(?m)^key limits\.(\w+\.\w+)\t`).FindAllStringSubmatch(names, -1) {
		limits = append(limits, m[1])
	}
	slices.Sort(limits)
	if got := slices.Sorted(slices.Values(r.limits)); !slices.Equal(got, limits) {
		t.Errorf("%s has the limits %v, want %v", r, got, limits)
	}
	backends := regexp.MustCompile(`(?m)^key storage\.backend\t.*; (.*)$`).FindStringSubmatch(names)[1]
	if want := regexp.MustCompile(`, | or `).Split(backends, -1); !slices.Equal(r.backends, want) {
		t.Errorf("%s has the backends %v, want %v", r, r.backends, want)
	}
}

func TestHeldRetentionPreventsRollback(t *testing.T) {
	l := newLab(t)
	l.addBlock(manifest.Entry{MinReader: 2, DataBytes: 1000})
	var kept retention.Limit
	for _, step := range []struct {
		setting retention.Setting
		want    string
	}{
		{retention.Setting{Value: retention.Unlimited, From: retention.General}, ""},
		{retention.Setting{Value: int64(time.Hour), From: retention.Unset}, string(RetentionRules)},
	} {
		kept = kept.With(step.setting, time.Now(), 0)
		l.must(retention.Write(t.Context(), l.Store, "a", &retention.History{Limits: map[retention.Name]retention.Limit{retention.Spans: kept}}))
		if got := l.verdict(); got != step.want {
			t.Errorf("%+v: got %q, want %q", step.setting, got, step.want)
		}
	}
}
