package remotewrite

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

type onlyBlocks struct{}

func (onlyBlocks) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}

// callsNow returns 40 traces in which web calls shop. round makes their IDs unique.
func callsNow(round byte) []byte {
	td := ptrace.NewTraces()
	for k, service := range []string{"web", "shop"} {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", service)
		spans := rs.ScopeSpans().AppendEmpty().Spans()
		for n := range byte(40) {
			s := spans.AppendEmpty()
			s.SetTraceID(pcommon.TraceID{round, n, 15: 1})
			s.SetSpanID(pcommon.SpanID{byte(k + 1)})
			s.SetParentSpanID(pcommon.SpanID{byte(k)})
			s.SetName("get")
			s.Attributes().PutStr("plan", []string{"free", "paid"}[n%2])
			s.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now()))
			s.SetEndTimestamp(s.StartTimestamp() + 1e6)
		}
	}
	otlp, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // it cannot fail
	return otlp
}

// TestTotalsAfterThinning runs remote write beside a compactor that keeps a quarter of the traces after an hour.
// The counters must count every span once: from the rollups of the removed spans, or, with an attribute that
// those lack, because remote write stops counting a minute again before it is thinned.
func TestTotalsAfterThinning(t *testing.T) {
	for _, byAttribute := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			w, cfg := newWorld(t, "", v2), compactor.DefaultConfig()
			cfg.Interval, cfg.RetentionRulesDelay, cfg.RetentionRulesFile = 20*time.Minute, 0, filepath.Join(t.TempDir(), "rules.yaml")
			must(t, os.WriteFile(cfg.RetentionRulesFile, []byte("rules: [{query: '{}', share: 25%, retention: 30d}, {query: '{}', retention: 1h}]"), 0o600))
			store, err := local.Open(vfs.NewMemory(), "store")
			must(t, err)
			defer store.Close()
			manifests, err := manifest.Open(store, manifest.Options{})
			must(t, err)
			list, log := blocklist.New(store, manifests, blocklist.Options{}), slog.New(slog.NewTextHandler(w, nil))
			c, err := compactor.New(manifests, store, cfg, compactor.Options{Judge: thin.New})
			must(t, err)
			o := Options{Source: querier.New(querier.DefaultConfig(), onlyBlocks{}, list, querier.Options{}), Duties: duty.New(duty.Options{Store: &w.store, Logger: log}),
				Limits: func(tenant.ID) *limits.Limits { return w.limits.Load() }, Logger: log, Transport: w.to, reread: time.Minute}
			if byAttribute {
				w.limits.Store(&limits.Limits{Metrics: limits.Metrics{Attributes: []string{"span.plan"}}})
				o.Retention = func(tenant.ID) time.Duration { return time.Hour }
			}
			writer, err := New(w.cfg, o)
			must(t, err)
			ctx, stop := context.WithCancel(t.Context())
			var running sync.WaitGroup
			defer running.Wait()
			defer stop()
			running.Go(func() { writer.Run(ctx) })
			running.Go(func() { c.Run(ctx) })

			const rounds = 4
			for round := range byte(rounds) {
				time.Sleep(25 * time.Minute)
				set := columns.New("test", columns.DefaultOptions())
				_, err := set.Append(callsNow(round), uint64(time.Now().UnixNano()))
				must(t, err)
				set.Seal()
				version, err := list.BeginBlock(ctx, tenant.Single)
				must(t, err)
				m, err := list.Build(ctx, store, set, block.WriteOptions{Tenant: tenant.Single})
				must(t, err)
				_, err = list.Add(ctx, m, version)
				must(t, err)
			}
			time.Sleep(4 * time.Hour)
			s, err := manifests.Read(ctx, tenant.Single, 0)
			must(t, err)
			rows := uint64(0)
			for _, e := range s.Blocks {
				rows += e.Rows()
			}
			if rows == 0 || rows > rounds*40 {
				t.Fatalf("%d of %d spans are left", rows, rounds*80)
			}
			w.wantIncrease(rounds*80, calls)
			w.wantIncrease(rounds*40, `"traces_service_graph_request_total"`)
			if byAttribute {
				w.wantIncrease(rounds*40, calls, `"paid"`)
			}
		})
	}
}
