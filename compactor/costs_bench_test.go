package compactor

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/retentionfile"
	judge "github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
)

// BenchmarkCosts measures the CPU time for each span of clew load that integration/atscale charges for the work
// of a compactor. Run it with -benchtime 1x.
func BenchmarkCosts(b *testing.B) {
	ctx, requests := b.Context(), blocktest.TrafficOf(b, "synthetic").Requests
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	file, err := retentionfile.Parse([]byte("rules: [{query: '{ status = error }', retention: 90d}, {query: '{}', share: 5%, retention: 90d}]"))
	must(nil, err)
	policy := &retention.Policy{Default: day, Lists: []retention.Rules{{List: file.Of("a")}}}
	for b.Loop() {
		l := newLab(b, new(backendtest.Memory), 1)
		l.now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) // when the traffic was generated
		var halves [2][][]byte
		for n, r := range requests { // every 50th request is in the other half, which splits traces
			half := (2*n/len(requests) + n%50/49) % 2
			halves[half] = append(halves[half], r)
		}
		l.addRequests("a", halves[0]...)
		l.addRequests("a", halves[1]...)
		c := l.compactor(DefaultConfig())
		c.env.Judge = judge.New
		measure := func(unit string, work func(*manifest.State, plan.Job)) {
			s, err := l.manifests.Read(ctx, "a", 0)
			must(nil, err)
			j, began := plan.JobOf(s.Blocks, manifest.HourLevel, uint64(c.env.Config.BlockBytes)), blocktest.CPUSeconds(b)
			work(s, j)
			b.ReportMetric((blocktest.CPUSeconds(b)-began)*1e9/float64(j.Spans), unit)
		}
		measure("compare-ns/span", func(*manifest.State, plan.Job) { must(nil, c.tenant("a").duplicates.Update(ctx)) })
		measure("merge-ns/span", func(s *manifest.State, j plan.Job) {
			must(c.tenant("a").merger.Merge(ctx, s, &j, job.NewID(time.Now())))
		})
		measure("thin-ns/span", func(s *manifest.State, j plan.Job) {
			must(c.tenant("a").thinner.Thin(ctx, s, retention.Job{Policy: policy, Now: retention.HourOf(j.Inputs[0]).Add(day), Blocks: j.Inputs, LinkBytes: 768 << 20}))
		})
	}
}
