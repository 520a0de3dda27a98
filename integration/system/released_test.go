package system

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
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

// The commits of the releases.
const (
	release010 = "f494173"
	release020 = "bf2859b0"
	release030 = "1f598f6c"
	release040 = "5d311dea"
	release050 = "03fa2427"
	release060 = "4d53d9ba"
)

// releasedCommit is the release to upgrade from and roll back to: the commit in CLEW_RELEASED, or else the
// newest release.
var releasedCommit = cmp.Or(os.Getenv("CLEW_RELEASED"), release060)

// releasedBefore reports whether releasedCommit is older than a release. A commit that is no release counts as
// newer than all of them.
func releasedBefore(release string) bool {
	inOrder := []string{release010, release020, release030, release040, release050, release060}
	return slices.Contains(inOrder[:slices.Index(inOrder, release)], releasedCommit)
}

// releasedFormat is the storage.block_format that keeps the way back to that release open. It is 0 if the
// release reads the newest format.
var releasedFormat = map[string]int{release010: 3, release020: 3, release030: 4, release040: 5, release050: 6}[releasedCommit]

// errNoHistory means that the released program cannot be built, because the git history is missing.
var errNoHistory = fmt.Errorf("git does not have %s here", releasedCommit)

// releasedSource extracts the source of that release from the history.
var releasedSource = sync.OnceValues(func() (string, error) {
	dir, err := harness.BinDir()
	if err != nil {
		return "", err
	}
	source := filepath.Join(dir, "released")
	if err := os.MkdirAll(source, 0o755); err != nil {
		return "", err
	}
	archive := exec.Command("git", "archive", "--format=tar", "-o", source+".tar", releasedCommit)
	archive.Dir = "../.." // git archives only what is below its working directory
	if out, err := archive.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", errNoHistory, out)
	}
	if out, err := exec.Command("tar", "-xf", source+".tar", "-C", source).CombinedOutput(); err != nil {
		return "", fmt.Errorf("tar: %w\n%s", err, out)
	}
	return source, nil
})

// released builds the program of that release.
var released = sync.OnceValues(func() (string, error) { return buildReleased("clew-released") })

// buildReleased inherits GOFLAGS, as harness.Build does. With the Makefile's flags, the release therefore takes
// every package that has not changed since from the build cache.
func buildReleased(name string, flags ...string) (string, error) {
	source, err := releasedSource()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(filepath.Dir(source), name)
	build := exec.Command("go", slices.Concat([]string{"build", "-o", bin}, flags, []string{"./cmd/clew"})...)
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build %s: %w\n%s", releasedCommit, err, out)
	}
	return bin, nil
}

// bothReleases returns the released program and the present one, for a test that runs beside others.
func bothReleases(t *testing.T) (old, present string) {
	t.Helper()
	t.Parallel()
	old, err := released()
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

	// The linker ignores a variable that does not exist, so a wrong path would leave the failpoints off.
	failpoints := "internal/failpoint"
	if releasedBefore(release040) {
		failpoints = "storage/base/failpoint"
	}
	old, err := buildReleased("clew-released-to-crash", "-ldflags", "-s -X "+harness.Module+failpoints+".armed=yes")
	if err != nil {
		t.Fatal(err)
	}
	if present, err = harness.ClewToCrash(); err != nil {
		t.Fatal(err)
	}
	return old, present
}

// TestReleased upgrades from a released program, rolls back, and upgrades again, on one data directory.
// Each version must find everything that the others stored in blocks and in the WAL, and must merge their
// blocks. storage.block_format keeps the way back open, and opens it again after the blocks were upgraded.
func TestReleased(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	dir, tr, pushed := t.TempDir(), harness.NewTraffic(), 0
	queries := 0
	for round, of := range []struct {
		bin      string
		blocks   int
		merges   bool // from 16 blocks on
		format   int  // storage.block_format
		rewrites bool // of outdated blocks
	}{
		{old, 6, false, 0, false}, {present, 8, false, releasedFormat, false}, {old, 9, true, 0, false},
		{present, 18, true, 0, true}, {present, 0, false, releasedFormat, true}, {old, 1, false, 0, false},
	} {
		args := []string{"--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false"}
		if of.format != 0 {
			args = append(args, "--set", fmt.Sprint("storage.block_format=", of.format))
		}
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
			if of.bin == old && releasedBefore(release020) { // it has no edges to peers
				return
			}
			want := queries * callsOfReleasedQuery()
			if of.bin == present && of.format == 0 {
				want = queries // a wait for a connection is no call
			}
			if got := callsToDatabase(t, p); got != want {
				t.Fatalf("round %d: %d calls to the database, want %d", round, got, want)
			}
		}
		p.MustSend(t, pooledQueries(t, round, time.Now().Add(-5*time.Minute)))
		queries += len(environments)
		check()
		if of.rewrites && releasedFormat != 0 {
			testwait.Until(t, "the outdated blocks are rewritten", func() bool {
				return p.Metric(t, "clew_compactor_upgraded_blocks_total") > 0 && p.Metric(t, "clew_compactor_outdated_blocks") == 0
			})
		}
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

// callsOfReleasedQuery returns how many calls the release counts for a trace of pooledQueries. Up to 0.3.0, the
// wait for a connection is a call too.
func callsOfReleasedQuery() int {
	if releasedBefore(release040) {
		return 2
	}
	return 1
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
// and forward again. Each removed call must count once throughout, by the rules under which it was removed.
func TestReleasedThinned(t *testing.T) {
	effort.Require(t, effort.Full)
	if releasedBefore(release030) {
		return // they have no retention rules, and clew check-rollback refuses the way back to them
	}
	old, present := bothReleasesWithFailpoints(t)
	dir, rules := t.TempDir(), filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(rules, []byte("rules: [{query: '{}', retention: 1d}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	start := func(bin string, format int) *harness.Process {
		args := []string{"--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false", "--set", "compactor.retention_rules_file=" + rules,
			"--set", "compactor.retention_rules_delay=0s", "--set", "compactor.rollup_retention=720h"}
		p, err := harness.Launch(t, bin, nil, dir, append(args, "--set", fmt.Sprint("storage.block_format=", format))...)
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
		p := start(bin, 0)
		p.MustSend(t, pooledQueries(t, round, time.Now().Add(-5*time.Minute)))
		p.Flush(t)
		want += len(environments) * map[string]int{old: callsOfReleasedQuery(), present: 1}[bin]
		check("before thinning", p)
		ageBlocks(t, dir)
		p = start(bin, 0)
		testwait.Until(t, "the spans are removed", func() bool { return p.Metric(t, "clew_compactor_thinned_spans_total") > 0 })
		check("thinned", p)
	}
	p := start(present, releasedFormat)
	testwait.NoError(t, "the way back is open", func() error {
		return exec.CommandContext(t.Context(), present, "check-rollback", releasedCommit, "--data-dir", dir).Run()
	})
	check("converted", p)
	check("rolled back", start(old, 0))
	check("upgraded again", start(present, 0))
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
