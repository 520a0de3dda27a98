package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestDuplicateIndexReachesQueriers checks that the duplicate index from one process's compactor saves the next
// process from comparing blocks. The count stays the same if the index is damaged or lost.
func TestDuplicateIndexReachesQueriers(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	const blocks, pushes, retried = 10, 20, 10
	dir, tr, sent := t.TempDir(), harness.NewTraffic(), 0
	p := harness.Start(t, dir, "--set", "self_tracing.enabled=false", "--set", "compactor.interval=1s", "--set", "compactor.block_bytes=1MiB")
	for b := range blocks {
		for n := max(0, b*pushes-retried); n < (b+1)*pushes; n++ {
			tr.Weights[n] = 60 << 10 // full blocks are not merged, which would remove the duplicates
			r := tr.Request(n)
			if err := p.Send(t.Context(), r); err != nil {
				t.Fatal(err)
			}
			if n >= b*pushes {
				sent += len(r.ResourceSpans[0].ScopeSpans[0].Spans)
			}
		}
		resp, err := http.Post("http://"+p.Tempo+"/flush", "", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
	}
	testwait.Until(t, "the compactor has compared the blocks", func() bool { return p.Metric(t, "clew_compactor_compared_blocks_total") >= blocks-1 })
	p.Stop(t, syscall.SIGTERM)

	firstCount := func(table string) (readBytes float64) {
		p := harness.Start(t, dir, "--set", "self_tracing.enabled=false", "--set", "compactor.interval=24h", "--set", "compactor.block_bytes=1MiB")
		defer p.Stop(t, syscall.SIGTERM)
		now := time.Now().Unix()
		_, body := harness.Get(t, fmt.Sprintf("http://%s/api/metrics/query?start=%d&end=%d&q=%s", p.Tempo, now-3600, now, url.QueryEscape("{} | count_over_time()")))
		var answer struct{ Series []struct{ Value float64 } }
		if err := json.Unmarshal(body, &answer); err != nil || len(answer.Series) != 1 || answer.Series[0].Value != float64(sent) {
			t.Fatalf("%s table: %d spans were sent, and the answer is %s", table, sent, body)
		}
		return p.Metric(t, "clew_querier_read_bytes_sum")
	}
	indexed, file := firstCount("a sound"), filepath.Join(dir, "store", duplicates.TableKey(tenant.Single))
	if err := os.Truncate(file, 20); err != nil {
		t.Fatal(err)
	}
	damaged := firstCount("a damaged")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if lost := firstCount("no"); 3*indexed > min(damaged, lost) {
		t.Errorf("the first count reads %.0f bytes with the table, %.0f with a damaged one, %.0f without", indexed, damaged, lost)
	}
}
