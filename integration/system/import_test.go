package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestImportBesideAlertsAndRemoteWrite imports into the bucket of a running Clew that has a real Prometheus
// and a real Alertmanager. Neither notices the import. Both notice it with --include-recent.
func TestImportBesideAlertsAndRemoteWrite(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	prometheus, alertmanager := harness.StartReceiver(t), startAlertmanager(t)
	rules := yamlFile(t, `groups: [{name: g, interval: 1s, query_offset: 0s, rules: [
  {alert: Imported, expr: 'sum(increase(traces_spanmetrics_calls_total[7d])) > 30'},
  {alert: Busy, expr: 'sum(increase(traces_spanmetrics_calls_total[3d])) > 30'}]}]`)
	flags := append(harness.OnS3(s3test.Start(t)), harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write'}", time.Second)...)
	flags = append(flags, "--set", "self_tracing.enabled=false", "--set", "ruler.path="+rules, "--set", "ruler.alertmanager.urls=["+alertmanager+"]")
	p, now := harness.Start(t, t.TempDir(), flags...), time.Now()
	const calls = "traces_spanmetrics_calls_total"
	p.MustSend(t, checkouts(0, 10, now.Add(-10*time.Minute)))
	prometheus.AwaitGrowth(t, calls, 10*spansPerCheckout)

	var spans []byte
	for i, age := range []time.Duration{5 * time.Minute, 2 * time.Hour, 60 * time.Hour, 5 * 24 * time.Hour} {
		spans, _ = proto.MarshalOptions{}.MarshalAppend(spans, checkouts(100*(i+1), 20, now.Add(-age)))
	}
	file := filepath.Join(t.TempDir(), "spans.otlp")
	if err := os.WriteFile(file, spans, 0o600); err != nil {
		t.Fatal(err)
	}
	imports := func(want string, args ...string) {
		t.Helper()
		bin, err := harness.Clew()
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(bin, append(append([]string{"import", "files", file, "--data-dir", t.TempDir()}, flags...), args...)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%v, want %q in:\n%s", err, want, out)
		}
	}

	// The rule that looks back a week fires, as documented. That shows that the process has seen the import.
	imports("180 spans: too recent")
	awaitAlerts(t, alertmanager, "Imported")
	seen := float64(time.Now().Unix())
	testwait.Until(t, "remote write has gone on", func() bool { return p.Metric(t, "clew_remote_write_reached_timestamp_seconds") > seen+2 })
	awaitAlerts(t, alertmanager, "Imported")
	prometheus.AwaitGrowth(t, calls, 10*spansPerCheckout)

	imports("Imported   180 spans", "--include-recent")
	awaitAlerts(t, alertmanager, "Busy", "Imported")
	prometheus.AwaitGrowth(t, calls, (10+20)*spansPerCheckout) // the counters began less than an hour ago
}
