package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// bothReleases returns the released program and the present one, for a test that runs beside others.
func bothReleases(t *testing.T) (old, present string) {
	t.Helper()
	t.Parallel()
	old, err := harness.Released()
	if err != nil {
		t.Fatal(err)
	}
	if present, err = harness.Clew(); err != nil {
		t.Fatal(err)
	}
	return old, present
}

// bothReleasesWithFailpoints is like bothReleases. These programs trust the store's clock after seconds, so they
// soon apply retention rules.
func bothReleasesWithFailpoints(t *testing.T) (old, present string) {
	t.Helper()
	bothReleases(t) // so that the release is compiled only once
	old, err := harness.ReleasedToCrash()
	if err != nil {
		t.Fatal(err)
	}
	if present, err = harness.ClewToCrash(); err != nil {
		t.Fatal(err)
	}
	return old, present
}

// TestReleased lets the previous release and this version take turns on one data directory. Each must find everything that
// the other stored in blocks and in the WAL, and must merge its blocks. A halted upgrade of a cluster depends on that.
func TestReleased(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	dir, tr, pushed := t.TempDir(), harness.NewTraffic(), 0
	queries := 0
	for round, of := range []struct {
		bin    string
		blocks int
		merges bool // from 16 blocks on
	}{
		{old, 6, false}, {present, 8, false}, {old, 9, true}, {present, 18, true}, {old, 1, false},
	} {
		args := []string{"--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false"}
		p, err := harness.Launch(t, of.bin, nil, dir, args...)
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		check := func() {
			t.Helper()
			for k := range max(0, pushed-harness.Parts) {
				if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
					t.Fatalf("round %d: trace %d: %v", round, k, v)
				}
			}
			if got := callsToDatabase(t, p); got != queries { // a wait for a connection is no call
				t.Fatalf("round %d: %d calls to the database, want %d", round, got, queries)
			}
		}
		p.MustSend(t, pooledQueries(t, round, time.Now().Add(-5*time.Minute)))
		queries += len(environments)
		check()
		for i := range of.blocks + 1 {
			if err := p.Send(t.Context(), tr.Request(pushed)); err != nil {
				t.Fatal(err)
			}
			if pushed++; i < of.blocks { // the last stays in the log
				p.Flush(t)
			}
		}
		if of.merges {
			testwait.Until(t, "blocks of both releases are merged", func() bool { return p.Metric(t, "clew_compactor_merged_blocks_total") >= 16 })
		}
		check()
		p.Stop(t, syscall.SIGTERM)
	}
}

var environments = []string{"production", "staging", ""}

// pooledQueries returns a trace for each environment, in which the service orders takes a connection from a pool and
// sends a query. Each n gives other traces.
func pooledQueries(t *testing.T, n int, at time.Time) *collectortrace.ExportTraceServiceRequest {
	batch := spans.New()
	for k, environment := range environments {
		s := spans.Span{Trace: spans.TraceID(uint64(0xee0000 + n<<8 + k)), ID: spans.ID(1), Name: "checkout", Kind: ptrace.SpanKindServer, Start: at, Duration: time.Second,
			Service: "orders", Resource: spans.Attributes{"deployment.environment.name": environment}}
		batch.Join(s)
		s.Parent, s.Kind, s.Attributes = s.ID, ptrace.SpanKindClient, spans.Attributes{"db.system": "postgresql", "peer.service": "ledger"}
		for i, name := range []string{"pg-pool.connect", "pg.query:SELECT"} {
			s.ID, s.Name = spans.ID(uint64(2+i)), name
			batch.Join(s)
		}
	}
	request := new(collectortrace.ExportTraceServiceRequest)
	if err := proto.Unmarshal(batch.OTLP(), request); err != nil {
		t.Fatal(err)
	}
	return request
}

// callsToDatabase returns what the service graph of the last day has counted of pooledQueries.
func callsToDatabase(t *testing.T, p *harness.Process) (calls int) {
	t.Helper()
	status, body := harness.Get(t, fmt.Sprintf("http://%s/api/dependencies?links=graph&endTs=%d&lookback=%d", p.Jaeger, time.Now().UnixMilli(), (24*time.Hour).Milliseconds()))
	var answer struct {
		Data []struct {
			Parent, Child string
			CallCount     int
		}
	}
	if err := json.Unmarshal(body, &answer); err != nil || status != http.StatusOK {
		t.Fatalf("dependencies: %d %s: %v", status, body, err)
	}
	for _, link := range answer.Data {
		if link.Parent == "orders" && link.Child == "ledger" {
			calls += link.CallCount
		}
	}
	return calls
}

// TestReleasedThinned has the release and this version each remove spans and keep their rollups, and then goes back
// and forward again. Each removed call must count once throughout.
func TestReleasedThinned(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleasesWithFailpoints(t)
	dir, rules := t.TempDir(), filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(rules, []byte("rules: [{query: '{}', retention: 1d}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func(bin string) *harness.Process {
		args := []string{"--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false", "--set", "compactor.retention_rules_file=" + rules,
			"--set", "compactor.retention_rules_delay=0s", "--set", "compactor.rollup_retention=720h"}
		p, err := harness.Launch(t, bin, nil, dir, args...)
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		return p
	}
	want := 0
	check := func(when string, p *harness.Process) {
		t.Helper()
		if got := callsToDatabase(t, p); got != want {
			t.Errorf("%s: %d calls to the database, want %d", when, got, want)
		}
		p.Stop(t, syscall.SIGTERM)
	}
	for round, bin := range []string{old, present} {
		p := start(bin)
		p.MustSend(t, pooledQueries(t, round, time.Now().Add(-5*time.Minute)))
		p.Flush(t)
		want += len(environments)
		check("before thinning", p)
		ageBlocks(t, dir)
		p = start(bin)
		testwait.Until(t, "the spans are removed", func() bool { return p.Metric(t, "clew_compactor_thinned_spans_total") > 0 })
		check("thinned", p)
	}
	check("rolled back", start(old))
	check("upgraded again", start(present))
}

// ageBlocks makes the blocks of a stopped process as old as ageOfBlocks.
func ageBlocks(t *testing.T, dir string) {
	disk, err := local.Open(vfs.OS{}, filepath.Join(dir, "store"))
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	manifests, err := manifest.Open(disk, manifest.Options{Cluster: "test"})
	if err == nil {
		_, err = manifests.Commit(t.Context(), tenant.Single, backdate{time.Now().Add(-ageOfBlocks).UnixNano()})
	}
	if err != nil {
		t.Fatal(err)
	}
}
