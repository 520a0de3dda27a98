package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/usage"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestArchiveAndUsageInACluster uses a frontend that has neither a querier nor a compactor. It archives traces,
// lets their blocks expire, and then deletes from what only the archive has.
func TestArchiveAndUsageInACluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	bucket := s3test.Start(t)
	settings, join, dirs := harness.OnS3(bucket), "", []string{}
	start := func(name, target string, more ...string) *harness.Process {
		args := append([]string{"--target", target}, settings...)
		for _, s := range append(more, "self_tracing.enabled=false", "deletion.enabled=true", "ring.enabled=true", "ring.port=0", "ring.replication_factor=1", "ring.name="+name, "ring.join=["+join+"]") {
			args = append(args, "--set", s)
		}
		dirs = append(dirs, t.TempDir())
		p := harness.Start(t, dirs[len(dirs)-1], args...)
		join, _ = p.RingOf(t)
		return p
	}
	back, front := start("back", "distributor,ingester,querier"), start("front", "frontend")
	clew := func(args ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), front.Cmd.Path, append(args, "--url", front.Jaeger)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
		return string(out)
	}
	// Span s of trace n has the card "card-n-s".
	push := func(s int) {
		var req collectortrace.ExportTraceServiceRequest
		var spans []at.Span
		for n := 1; n <= 4; n++ {
			spans = append(spans, at.Span{Trace: n, N: s, Service: "cart", Name: "pay", Start: time.Now(), Attributes: map[string]any{"card": fmt.Sprintf("card-%d-%d", n, s)}})
		}
		if err := proto.Unmarshal(at.OTLP(spans...), &req); err != nil {
			t.Fatal(err)
		}
		back.MustSend(t, &req)
		back.Flush(t)
	}
	awaitUsage := func(spans int64, archived int) {
		t.Helper()
		testwait.NoError(t, "the Usage page", func() error {
			var r usage.Report
			_, body := harness.Get(t, "http://"+front.Jaeger+"/api/clew/usage")
			if err := json.Unmarshal(body, &r); err != nil || r.Total.Spans != spans || r.Sample.Spans != uint64(spans) || r.Total.StoredBytes != r.Blocks.Bytes || r.Archive.Traces != archived {
				return fmt.Errorf("%s", body)
			}
			return nil
		})
	}
	// cards returns the number of spans and of cards in each trace.
	cards := func() (counts []string) {
		for n := 1; n <= 4; n++ {
			_, body := harness.Get(t, "http://"+front.Jaeger+"/api/v3/traces/"+at.ID(n).String())
			counts = append(counts, fmt.Sprint(strings.Count(string(body), `"pay"`), "/", strings.Count(string(body), "card-")))
		}
		return counts
	}

	push(1)
	testwait.Until(t, "the frontend finds the traces", func() bool {
		code, _ := harness.Get(t, "http://"+front.Jaeger+"/api/traces/"+at.ID(1).String())
		return code == http.StatusOK
	})
	for n := 1; n <= 3; n++ {
		clew("archive", at.ID(n).String(), "--reason", fmt.Sprintf("reason-%d", n))
	}
	push(2)
	awaitUsage(8, 3)
	start("compactor", "compactor", "compactor.retention_bytes=1B", "compactor.min_retention=0", "compactor.retention_rules_delay=0s", "compactor.interval=1s", "frontend.query_timeout=1s")
	awaitUsage(0, 3)
	testwait.Until(t, "only the archived traces are left, with their late spans", func() bool { return fmt.Sprint(cards()) == "[2/2 2/2 2/2 0/0]" })

	var deletions []*exec.Cmd
	for _, args := range [][]string{{"--query", `{ span.card = "card-1-2" }`}, {"--query", `{ span.card = "card-2-1" }`, "--attribute", "span.card"}} {
		cmd := exec.CommandContext(t.Context(), front.Cmd.Path, append([]string{"delete", "--yes", "--now", "--wait", "--url", front.Jaeger}, args...)...)
		cmd.Stderr = t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		deletions = append(deletions, cmd)
	}
	for _, cmd := range deletions {
		if err := cmd.Wait(); err != nil {
			t.Fatal(err)
		}
	}
	if got, list := fmt.Sprint(cards()), clew("archive", "list"); got != "[0/0 2/0 2/2 0/0]" || strings.Contains(list, "reason-1") || !strings.Contains(list, "reason-2") {
		t.Errorf("after the deletions: %s\n%s", got, list)
	}
	store := at.Must(s3.Open(bucket.Config(), "", nil))
	defer store.Close()
	files := harness.ReadFiles(t, store, dirs...)
	for marker, kept := range map[string]bool{"card-1-": false, "reason-1": false, "card-2-": false, "reason-2": true, "card-3-2": true} {
		if in := files.With(marker); len(in) > 0 != kept {
			t.Errorf("%s is in %q", marker, in)
		}
	}
}
