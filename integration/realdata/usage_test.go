package realdata

import (
	"context"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/usage"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestRealDataUsage compares the reports from a sample and from a summary with one that reads all spans.
func TestRealDataUsage(t *testing.T) {
	all, large := corrections.MinRows, corrections.LargeRows
	corrections.MinRows, corrections.LargeRows = 1, 1
	t.Cleanup(func() { corrections.MinRows, corrections.LargeRows = all, large })
	for _, file := range realData(t) {
		if !strings.Contains(file, "capture-3") && !strings.Contains(file, "capture-bulk") { // these are off the most
			continue
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			l := lab.New(t)
			eachRequest(t, file, func(otlp []byte) {
				if l.Received.IsZero() {
					traces, _ := trace.AssembleAll(otlp)
					l.Received = time.Unix(0, int64(traces[0].Spans[0].Start))
				}
				l.PushOTLP("a", otlp, false)
			})
			l.Push("a", true)
			exact := usageOf(t, l, 1024)
			if exact.Sample.Spans != exact.Sample.OfSpans {
				t.Fatalf("not all spans were read: %+v", exact.Sample)
			}
			compareUsage(t, usageOf(t, l, 8), exact)
			l.Summarize("a")
			compareUsage(t, usageOf(t, l, 8), exact)
			compareUsage(t, usageOf(t, l, usage.DefaultConfig().SamplePages), exact)
		})
	}
}

// usageOf takes all blocks for merged ones, so that it asks for their summaries.
func usageOf(t *testing.T, l *lab.Lab, pages int) *usage.Report {
	read := func(ctx context.Context, id tenant.ID) (*manifest.State, error) {
		s, err := l.Blocks.View(ctx, id, 0)
		for i := 0; err == nil && i < len(s.Blocks); i++ {
			s.Blocks[i].Level = manifest.HourLevel
		}
		return s, err
	}
	s := usage.New(usage.Config{SamplePages: pages}, usage.Options{Store: l.Blocks.Store(), Manifest: read, Ready: func() error { return nil },
		Archive: archive.New(l.Blocks.Store(), archive.DefaultConfig(), read), Retention: func(tenant.ID) time.Duration { return 0 }})
	r, c, err := s.Report(t.Context(), "a", &usage.Request{Limit: 1000})
	if err != nil || !c.Complete() {
		t.Fatal(err, c.Failed)
	}
	return r
}

// compareUsage checks the accuracy that the manual states.
func compareUsage(t *testing.T, got, exact *usage.Report) {
	figures := func(s usage.Size) [2]float64 { return [2]float64{float64(s.StoredBytes), float64(s.ReceivedBytes)} }
	var worst [2]float64
	for d, table := range exact.By {
		rows := map[string][2]usage.Size{}
		for i, list := range [][]usage.Row{table.Rows, got.By[d].Rows} {
			for _, row := range list {
				if d == usage.ByOperation {
					row.Name += " of " + row.Service
				}
				both := rows[row.Name]
				both[i] = row.Size
				rows[row.Name] = both
			}
		}
		for name, both := range rows {
			for i, total := range figures(exact.Total) {
				want := figures(both[0])[i]
				off := math.Abs(figures(both[1])[i] - want)
				worst[i] = max(worst[i], 100*off/total)
				if off > 0.1*want+0.03*total {
					t.Errorf("%s %q: got %v, want %v of %v", d, name, both[1], both[0], exact.Total)
				}
			}
		}
	}
	t.Logf("%+v: stored and received bytes are off by up to %.1f %% of their totals", got.Sample, worst)
}
