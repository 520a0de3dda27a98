package compactor

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/archive"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestArchiveOutlivesRetention archives a trace before its second span arrives.
func TestArchiveOutlivesRetention(t *testing.T) {
	for name, limit := range map[string]func(*Config){
		"by age":  func(c *Config) { c.Retention = 3 * time.Hour },
		"by size": func(c *Config) { c.RetentionBytes = 1 },
	} {
		store := &backendtest.Memory{}
		l, cfg, down := newLab(t, store, 1), DefaultConfig(), true
		store.Now = func() time.Time { return l.now }
		l.age = 5 * time.Hour
		cfg.RetentionRulesDelay = 0
		limit(&cfg)
		span := func(n int) []byte { return at.OTLP(at.Span{Trace: 1, N: n, Start: l.now}) }
		l.addRequests(at.Tenant, span(1))
		kept := archive.New(store.Client(func(_, key string, do func() error) error {
			if down && strings.Contains(key, "/blocks/") {
				return backend.ErrUnavailable
			}
			return do()
		}), archive.DefaultConfig(), func(ctx context.Context, id tenant.ID) (*manifest.State, error) { return l.manifests.Read(ctx, id, 0) })
		at.Must(kept.Add(t.Context(), at.Tenant, at.ID(1), archive.Note{}, func(context.Context) (*trace.Trace, error) { return trace.Assemble(span(1)) }))
		l.addRequests(at.Tenant, span(2))

		c := l.compactor(cfg)
		c.env.Archive = kept
		for _, down = range []bool{true, false} {
			var err error
			for range 3 { // the compactor trusts the store's clock after several readings
				l.now = l.now.Add(storeclock.Interval)
				err = c.retireAll(t.Context())
			}
			if left := len(at.Must(l.manifests.Read(t.Context(), at.Tenant, 0)).Blocks); (err != nil) != down || (left == 2) != down || (left == 0) == down {
				t.Errorf("%s, the copy fails: %t: %d blocks are left, %v", name, down, left, err)
			}
		}
		if data, _, err := kept.Read(t.Context(), at.Tenant, at.ID(1)); err != nil || len(at.Must(trace.Assemble(data)).Spans) != 2 {
			t.Errorf("%s: the archive lacks a span: %v", name, err)
		}
	}
}

func TestArchiveOutlivesRules(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, `rules: [{query: '{ name = "keep" }', retention: 9d}, {query: '{}', retention: 1h}]`, nil)
		kept := archive.New(l.store, archive.DefaultConfig(), func(ctx context.Context, id tenant.ID) (*manifest.State, error) { return l.manifests.Read(ctx, id, 0) })
		l.c.env.Archive = kept
		span := func(n int) []byte { return at.OTLP(at.Span{Trace: 1, N: n, Start: l.began}) }
		l.push(span(1))
		at.Must(kept.Add(t.Context(), thinned, at.ID(1), archive.Note{}, func(context.Context) (*trace.Trace, error) { return trace.Assemble(span(1)) }))
		l.push(span(2), at.OTLP(at.Span{Trace: 2, N: 1, Name: "keep", Start: l.began}))
		l.at(day)
		l.at(2 * day)
		if inBlocks, _, err := l.q.Trace(t.Context(), thinned, at.ID(1), storage.TimeRange{}); inBlocks != nil || err != nil {
			t.Fatalf("the rule has not removed the trace: %v", err)
		}
		if data, _, err := kept.Read(t.Context(), thinned, at.ID(1)); err != nil || len(at.Must(trace.Assemble(data)).Spans) != 2 {
			t.Errorf("the archive lacks a span: %v", err)
		}
	})
}
