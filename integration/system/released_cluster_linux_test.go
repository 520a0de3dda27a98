package system

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/versions"
)

// TestReleasedCluster upgrades a cluster from the previous release one process at a time, under pushes and queries. It halts
// before the last process, goes back, and then upgrades all in the opposite order. While queriers and ingesters run different
// releases, results for the shop's traffic must equal those of a single process of the queriers' release. Log records are sent
// throughout, and must be kept.
func TestReleasedCluster(t *testing.T) {
	effort.Require(t, effort.Full)
	old, present := bothReleases(t)
	c := planFleet(t)
	for _, m := range c.members {
		m.bin = old
	}
	c.begin()
	r := &rollingUpdate{witness: c.watch(testseed.New(t)), present: present, at: time.Now().Add(-time.Hour).Truncate(time.Hour)}
	r.logs()
	r.recovers()
	readers, ingesters := slices.Concat(c.of("querier"), c.of("frontend")), c.of("ingester")
	others := slices.Concat(c.of("distributor"), c.of("compactor"))
	for _, bin := range []string{present, old} {
		r.roll(bin, readers...)
		r.compare(bin)
		r.roll(bin, ingesters[0], others[0], others[2])
		r.compare(bin)
		r.roll(bin, ingesters[1], ingesters[2], others[1])
		r.compare(bin)
		r.awaitRecords()
		r.wantNoMigrations()
	}
	r.roll(present, slices.Concat(others, ingesters, c.of("frontend"))...)
	r.compare(old)
	r.roll(present, c.of("querier")...)
	c.awaitWrites(versions.Newest())
	r.awaitRecords()
	testwait.NoError(t, "all blocks are upgraded", func() error { // 0.6.0 begins by writing format 1
		if blocks := c.blocks(); len(blocks) != 1 || blocks[versions.Newest().Block] == 0 {
			return fmt.Errorf("blocks by format: %v", blocks)
		}
		return nil
	})
	r.compare(present)
	r.ends()
}

// rollingUpdate is a cluster whose processes change their release.
type rollingUpdate struct {
	*witness
	present string    // the program that makes traffic
	at      time.Time // where the next traffic ends, far from that of the witness
}

// shopWindow is how long each traffic is.
const shopWindow = 10 * time.Minute

// roll restarts members with a program, one at a time. Some requests may be refused, because the released
// program stops without a delay, and reports ready before other members know of it.
func (r *rollingUpdate) roll(bin string, members ...*member) {
	r.t.Helper()
	for _, m := range members {
		m.bin = bin
		r.restart(m)
	}
	r.t.Logf("%d processes have changed their release: %v", len(members), r.since())
	r.recovers()
}

// wantNoMigrations checks that no process would migrate stored data.
func (r *rollingUpdate) wantNoMigrations() {
	r.t.Helper()
	for _, m := range r.members {
		testwait.NoError(r.t, m.name+" holds migrations back", func() error {
			var ring struct{ Versions struct{ Writes versions.Set } }
			if err := m.ask("/status/ring.json", &ring); err != nil {
				return err
			}
			if ring.Versions.Writes.MayMigrate() {
				r.t.Errorf("%s migrates while a process of the previous release is a member", m.name)
			}
			return nil
		})
	}
}

// compare sends the same spans to the cluster and to a single process of a program, and queries both while
// the spans are live and while they move into blocks. Some spans are pushed twice.
func (r *rollingUpdate) compare(bin string) {
	t := r.t
	t.Helper()
	// The frontends decide whether dependencies count weights, and 0.6.0 does not by default.
	weighted := fmt.Sprint("limits.metrics.weighted=", r.of("frontend")[0].bin == r.present)
	alone, err := harness.Launch(t, bin, nil, t.TempDir(), "--set", "self_tracing.enabled=false", "--set", weighted)
	if err != nil {
		t.Fatal(err)
	}
	alone.AwaitReady(t)
	end := r.at
	r.at = end.Add(-2 * shopWindow)
	cluster := r.of("distributor")[0].host.addr + ":4317"
	for _, to := range []string{alone.OTLPGRPC, cluster} {
		load := exec.CommandContext(t.Context(), r.present, "load", "--replay", "--quiet", "--url", to, "--spans=5000", "--sample=0.5", "--retried=0.3", "--retry-for=2m",
			"--window="+shopWindow.String(), "--at="+end.UTC().Format(time.RFC3339), "--seed", strconv.FormatInt(end.Unix(), 10))
		if out, err := load.CombinedOutput(); err != nil {
			t.Fatalf("clew load: %v\n%s", err, out)
		}
	}
	pooled, err := proto.Marshal(pooledQueries(t, int(end.Unix()/60), end.Add(-time.Minute)))
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range []string{alone.OTLPHTTP, r.of("distributor")[0].host.addr + ":4318"} {
		testwait.NoError(t, "spans with environments and pools are accepted", func() error {
			res, err := client.Post("http://"+to+"/v1/traces", "application/x-protobuf", bytes.NewReader(pooled))
			if err != nil {
				return err
			}
			if res.Body.Close(); res.StatusCode != http.StatusOK {
				return errors.New(res.Status)
			}
			return nil
		})
	}
	for _, path := range shopQuestions(end.Add(-shopWindow-time.Minute), end.Add(shopWindow/2)) {
		port, own := ":3200", alone.Tempo
		if strings.HasPrefix(path, "/api/dependencies") {
			port, own = ":16686", alone.Jaeger
		}
		want := r.wholeAnswer("http://" + own + path)
		if len(want) < 100 {
			t.Fatalf("%s has nothing to compare: %s", path, want)
		}
		for _, f := range r.of("frontend") {
			if got := r.wholeAnswer("http://" + f.host.addr + port + path); got != want {
				at := 0
				for at < min(len(got), len(want)) && got[at] == want[at] {
					at++
				}
				at = max(0, at-200)
				t.Errorf("%s answers %s with\n…%.500s\nwant\n…%.500s", f.name, path, got[at:], want[at:])
			}
		}
	}
}

// shopQuestions returns queries that cover every request that queriers can send to ingesters.
func shopQuestions(from, to time.Time) (paths []string) {
	ask := func(path, q string, more ...string) {
		v := url.Values{"q": {q}, "start": {fmt.Sprint(from.Unix())}, "end": {fmt.Sprint(to.Unix())}}
		paths = append(paths, path+"?"+strings.Join(append(more, v.Encode()), "&"))
	}
	for _, q := range []string{
		`{ } | rate() by (resource.service.name)`,
		`{ kind = server } | quantile_over_time(duration, .9) by (name)`,
		`{ nestedSetParent < 0 } | histogram_over_time(duration)`,
		`{ kind = server } >> { span.db.system != nil } | count_over_time() by (rootServiceName)`,
		`{ } | rate() by (span:operation) with (extrapolate=true)`,
		`{ } | rate() by (span:class)`,
		`{ } | rate() by (span:outcome)`,
	} {
		ask("/api/metrics/query_range", q, "step=60", "exemplars=0")
	}
	ask("/api/metrics/query", `{ kind = server } | compare({ status = error })`)
	ask("/api/search", `{ status = error } | select(resource.k8s.pod.name)`, "limit=50")
	ask("/api/search", `{ kind = client } > { kind = server } | count() > 3`, "limit=50")
	ask("/api/v2/search/tags", `{ status = error }`)
	ask("/api/v2/search/tag/span.http.route/values", `{ kind = server }`)
	return append(paths, fmt.Sprintf("/api/dependencies?links=graph&endTs=%d&lookback=%d", to.UnixMilli(), to.Sub(from).Milliseconds()))
}

// wholeAnswer returns a complete response, without its timings and counters.
func (r *rollingUpdate) wholeAnswer(url string) string {
	r.t.Helper()
	var body []byte
	for try := 1; ; try++ { // a process that got no processor for seconds is taken for dead, and the answer says so
		res, err := client.Get(url)
		if err == nil {
			var answer map[string]json.RawMessage
			err = json.NewDecoder(res.Body).Decode(&answer)
			res.Body.Close()
			delete(answer, "metrics")
			body, _ = json.Marshal(answer)
			if err == nil && res.StatusCode == http.StatusOK && res.Header.Get("Clew-Completeness") == "" {
				return string(body)
			}
			err = errors.Join(fmt.Errorf("%s, %s: %.300s", res.Status, res.Header.Get("Clew-Completeness"), body), err)
		}
		if try == 3 {
			r.t.Fatalf("%s: %v", url, err)
		}
		r.recovers()
	}
}
