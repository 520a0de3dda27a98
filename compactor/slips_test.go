package compactor

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/setting"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// restartWith continues with the default configuration and some changes to it, of which rules are the file's text.
func (l *rulesLab) restartWith(rules string, change func(*Config)) {
	time.Sleep(time.Second)
	file := l.t.TempDir() + "/rules.yaml"
	l.cfg = DefaultConfig()
	if rules != "" {
		l.cfg.RetentionRulesFile = file
		l.setRules(rules)
	}
	if change != nil {
		change(&l.cfg)
	}
	l.logged.Reset()
	l.start()
}

// expectReports checks that the metrics, the status and the log agree on whether something is pending or held.
func (l *rulesLab) expectReports(pending, held bool) {
	l.t.Helper()
	s := l.c.Status().Tenants[0]
	log := l.logged.String()
	gotPending := [3]bool{l.metric("retention_rules_pending_timestamp_seconds") > 0, len(s.Pending) > 0, strings.Contains(log, "may delete traces earlier")}
	gotHeld := [3]bool{l.metric("retention_held_settings") > 0, len(s.Held) > 0, strings.Contains(log, "is missing now")}
	if gotPending != [3]bool{pending, pending, pending} || gotHeld != [3]bool{held, held, held} {
		l.t.Errorf("after %v: pending %v, want %t; held %v, want %t: %+v\n%s", time.Since(l.began), gotPending, pending, gotHeld, held, s, log)
	}
	l.logged.Reset()
}

func setKeys(c *Config, keys ...string) {
	c.SetOrigins(func(key string) string {
		for _, set := range keys {
			if key == "compactor."+set {
				return "--set"
			}
		}
		return ""
	})
}

// TestMissingSettingRemovesNothing loses a setting that keeps a block for 90 days, runs so for weeks, and then sets the
// value to which it would have fallen back.
func TestMissingSettingRemovesNothing(t *testing.T) {
	type settings struct {
		rules  string
		change func(*Config)
	}
	ofTenant := func(name string, d time.Duration) settings {
		return settings{change: func(c *Config) {
			c.Retention = 20 * day
			c.TenantRetention = map[string]time.Duration{name: d}
		}}
	}
	const keepErrors = "[{query: '{ status = error }', retention: 90d}]"
	for name, c := range map[string]struct{ first, slip, wanted settings }{
		"retention":       {first: settings{change: func(c *Config) { c.Retention = 90 * day }}, wanted: settings{change: func(c *Config) { setKeys(c, "retention") }}},
		"forever":         {first: settings{change: func(c *Config) { c.Retention = 0 }}, wanted: settings{change: func(c *Config) { c.Retention = 7 * day }}},
		"misspelt tenant": {ofTenant("a", 90*day), ofTenant("A", 90*day), ofTenant("a", 20*day)},
		"rollups":         {first: settings{change: func(c *Config) { c.RollupRetention = 90 * day }}, wanted: settings{change: func(c *Config) { setKeys(c, "rollup_retention") }}},
		"file of rules":   {first: settings{rules: "rules: " + keepErrors}, wanted: settings{rules: "rules: []"}},
		"rules of tenant": {settings{rules: "tenants: {a: " + keepErrors + "}"}, settings{rules: "tenants: {A: " + keepErrors + "}"}, settings{rules: "tenants: {a: []}"}},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newRulesLab(t, 1, "", nil)
				l.restartWith(c.first.rules, c.first.change)
				l.push(spanOf(1, 1, "get", ptrace.StatusCodeError))
				l.at(time.Hour)
				l.expectReports(false, false)
				for _, days := range []time.Duration{2, 30, 60} {
					l.restartWith(c.slip.rules, c.slip.change)
					l.at(days * day)
					l.expectReports(false, true)
					l.checkAllRollups(l.all())
				}
				if name != "rollups" {
					l.expect(map[int]int{1: 1})
				}
				l.restartWith(c.wanted.rules, c.wanted.change)
				l.at(61 * day)
				l.restartWith(c.wanted.rules, c.wanted.change)
				l.at(62*day - time.Hour)
				l.expectReports(true, false)
				l.checkAllRollups(l.all())
				l.at(62*day + time.Hour)
				if len(l.blocks(thinned)) > 0 {
					t.Error("the value that is set does not apply")
				}
				l.expectReports(false, false)
			})
		})
	}
}

func TestStricterSizeLimitWaits(t *testing.T) {
	for name, c := range map[string]struct {
		first, then func(*Config)
		isHeld      bool
	}{
		"bytes": {then: func(c *Config) { c.RetentionBytes = 1 }},
		"disk":  {func(c *Config) { c.RetentionDiskPercent = 80 }, func(c *Config) { c.RetentionDiskPercent = 8 }, false},
		"entry": {func(c *Config) {
			c.RetentionBytes = 1
			c.TenantRetentionBytes = map[string]setting.SizeLimit{"a": 0}
		}, func(c *Config) { c.RetentionBytes = 1 }, true},
		"min_retention": {func(c *Config) {
			c.RetentionBytes = 1
			c.MinRetention = 9 * day
		}, func(c *Config) { c.RetentionBytes = 1 }, true},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newRulesLab(t, 1, "", nil)
				l.push(spanOf(1, 1, "get", ptrace.StatusCodeOk))
				size := int64(l.blocks(thinned)[0].Bytes())
				for _, step := range []struct {
					change func(*Config)
					hours  time.Duration
					isKept bool
				}{{c.first, 2, true}, {c.then, 3, true}, {c.then, 26, true}, {c.then, 28, c.isHeld}} {
					l.restartWith("", step.change)
					l.c.env.Disk = func() (Disk, error) { return Disk{Used: size, Free: 3 * size}, nil }
					l.at(step.hours * time.Hour)
					if (len(l.blocks(thinned)) > 0) != step.isKept {
						t.Fatalf("after %d hours, want the block: %t\n%s", step.hours, step.isKept, &l.logged)
					}
				}
			})
		})
	}
}

// TestStoreWithoutRecord has the stores that releases up to 0.6.0 leave, also when they rewrite a History. Their
// first block was stored on day 0, and their last on another day.
func TestStoreWithoutRecord(t *testing.T) {
	keepErrors := retention.Rules{List: []retention.Rule{{Query: "{ status = error }", Retention: 90 * day, Share: retention.All}}}
	for name, c := range map[string]struct {
		last, upgrade   time.Duration
		isIdle          bool // the release ran until the upgrade
		history         retention.History
		lastSet         retention.LastSet
		change          func(*Config)
		pending, isHeld bool
	}{
		"defaults":            {last: 14 * day, upgrade: 14*day + 2*time.Hour},
		"defaults, and off":   {last: 10 * day, upgrade: 20 * day, pending: true},
		"a longer retention":  {last: 15 * day, upgrade: 15 * day, isHeld: true},
		"an idle tenant":      {last: day, upgrade: 20 * day, isIdle: true, isHeld: true},
		"a shorter one now":   {last: 15 * day, upgrade: 15 * day, change: func(c *Config) { c.Retention = 7 * day }, pending: true},
		"rules":               {last: 10 * day, upgrade: 10 * day, history: retention.History{Current: keepErrors}, isHeld: true},
		"rollups":             {last: 10 * day, upgrade: 10 * day, history: retention.History{Current: retention.Rules{Rollups: 90 * day}}, isHeld: true},
		"rewritten, or new":   {last: day, upgrade: day, lastSet: retention.LastSet{General: 90 * day}, isHeld: true},
		"rewritten, a tenant": {last: day, upgrade: day, lastSet: retention.LastSet{Tenants: map[tenant.ID]time.Duration{thinned: 90 * day}}, change: func(c *Config) { c.Retention = 7 * day }, isHeld: true},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newRulesLab(t, 1, "", nil)
				l.push(spanOf(1, 1, "get", ptrace.StatusCodeError))
				time.Sleep(c.last)
				l.push(spanOf(2, 1, "get", ptrace.StatusCodeError))
				time.Sleep(c.upgrade - c.last)
				if c.isIdle {
					at.Must(l.c.env.Clock.Read(t.Context()))
				}
				if err := retention.Write(t.Context(), l.store, thinned, &c.history); err != nil {
					t.Fatal(err)
				}
				if _, err := retention.UpdateLastSet(t.Context(), l.store, func(retention.LastSet) retention.LastSet { return c.lastSet }); err != nil {
					t.Fatal(err)
				}
				l.restartWith("", c.change)
				l.at(c.upgrade)
				l.expectReports(c.pending, c.isHeld)
				if isKept := l.spansOf(numbered(1))[0] > 0; isKept != (c.pending || c.isHeld) {
					t.Errorf("the first trace is kept: %t", isKept)
				}
				l.at(40 * day)
				if (len(l.blocks(thinned)) > 0) != c.isHeld {
					t.Errorf("%d blocks are left in the end", len(l.blocks(thinned)))
				}
			})
		})
	}
}

// TestSizeLimitOfStoreWithoutRecord has two blocks of an earlier release, which ran until it wrote the second. The limit
// has room for some part of one block. If the first did not fit, that release cannot have had the limit.
func TestSizeLimitOfStoreWithoutRecord(t *testing.T) {
	for name, c := range map[string]struct {
		percent       int
		ofDisk, isNew bool
	}{
		"new bytes": {50, false, true}, "new share of the disk": {50, true, true},
		"old bytes": {150, false, false}, "old share of the disk": {150, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newRulesLab(t, 1, "", nil)
				l.push(spanOf(1, 1, "get", ptrace.StatusCodeOk))
				size := int64(l.blocks(thinned)[0].Bytes())
				time.Sleep(day)
				l.push(spanOf(2, 1, "get", ptrace.StatusCodeOk))
				l.restartWith("", func(cfg *Config) {
					if c.ofDisk {
						cfg.RetentionDiskPercent = c.percent / 10
					} else {
						cfg.RetentionBytes = setting.SizeLimit(size * int64(c.percent) / 100)
					}
				})
				l.c.env.Disk = func() (Disk, error) { return Disk{Used: 2 * size, Free: 8 * size}, nil }
				l.at(day + time.Hour)
				if isKept := l.spansOf(numbered(1))[0] > 0; isKept != c.isNew {
					t.Errorf("the first trace is kept: %t\n%s", isKept, &l.logged)
				}
				l.at(2*day + 2*time.Hour)
				l.expect(map[int]int{1: 0})
			})
		})
	}
}

// TestCompactorsWithDifferentRetentions has two compactors that both take themselves for the owner, as during a rollout.
func TestCompactorsWithDifferentRetentions(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "", nil)
		l.restartWith("", nil)
		l.push(spanOf(1, 1, "get", ptrace.StatusCodeOk))
		l.at(time.Hour)
		unset := l.c
		l.restartWith("", func(c *Config) { c.Retention = 90 * day })
		set := l.c
		var settled retention.History
		for days := time.Duration(13); days < 20; days++ {
			for _, l.c = range []*Compactor{set, unset} {
				l.at(days * day)
			}
			h, err := retention.Read(t.Context(), l.store, thinned)
			if err != nil || h.Policy(0).Default != 90*day || days > 16 && !reflect.DeepEqual(h, settled) {
				t.Fatalf("day %d: %v, %+v after %+v", days, err, h, settled)
			}
			settled = h
		}
		l.expect(map[int]int{1: 1})
	})
}

// TestChangedMeaningWaits changes what a rule's field means for a stored trace, just before that is judged.
func TestChangedMeaningWaits(t *testing.T) {
	patterns, err := derived.Compile(derived.Config{OperationPatterns: []string{"^job .* => job"}})
	if err != nil {
		t.Fatal(err)
	}
	withoutPatterns := func(o *Options) { o.Rules = func(tenant.ID) *derived.Rules { return nil } }
	for name, c := range map[string]struct {
		query   string
		change  func(*Options)
		pending bool
	}{
		"patterns":            {`{ span:operation = "job" }`, withoutPatterns, true},
		"patterns and class":  {`{ span:class = "http" }`, withoutPatterns, false},
		"patterns and a name": {`{ name = "job" }`, withoutPatterns, false},
	} {
		t.Run(name, func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				l := newRulesLab(t, 1, "rules: [{query: '"+c.query+"', retention: 90d}]", func(c *Config) { c.RetentionRulesDelay = day })
				l.c.env.Rules = func(tenant.ID) *derived.Rules { return patterns }
				l.push(spanOf(1, 1, "job seven", ptrace.StatusCodeOk))
				l.at(time.Hour)
				l.expectReports(false, false)
				l.at(14 * day)
				c.change(&l.c.env.Options)
				l.at(14*day + 2*time.Hour)
				l.expectReports(c.pending, false)
				if isKept := l.spansOf(numbered(1))[0] > 0; isKept != c.pending {
					t.Errorf("the trace is kept: %t", isKept)
				}
				l.at(15*day + 3*time.Hour)
				l.expectReports(false, false)
				l.expect(map[int]int{1: 0})
			})
		})
	}
}
