package system

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// hastyRules are the rules with seconds in place of minutes and hours.
func hastyRules(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(harness.RuleFile)
	if err != nil {
		t.Fatal(err)
	}
	text = bytes.ReplaceAll(text, []byte("[30m]"), []byte("[1800s]")) // to start thrice takes its time
	text = regexp.MustCompile(`\bfor: \d+m`).ReplaceAll(text, []byte("for: 0s"))
	text = regexp.MustCompile(`\[\d+[mh]\]`).ReplaceAll(text, []byte("[10s]"))
	text = []byte(strings.ReplaceAll(string(text), "6 * 3600", "2"))
	text = bytes.ReplaceAll(text, []byte("15 * 60"), []byte("5"))
	file := filepath.Join(t.TempDir(), "rules.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// query is a query of a dashboard panel.
type query struct{ panel, expr string }

// panelQueries returns the queries of all dashboards, for a namespace and all tenants.
func panelQueries(t *testing.T, namespace string) (out []query) {
	t.Helper()
	files, err := filepath.Glob(harness.Dashboards)
	if err != nil || len(files) < 5 {
		t.Fatalf("dashboards: %v %v", files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var d struct {
			Title  string
			Panels []struct {
				Title   string
				Targets []struct{ Expr string }
			}
		}
		if err := json.Unmarshal(text, &d); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for _, p := range d.Panels {
			for _, q := range p.Targets {
				out = append(out, query{d.Title + " / " + p.Title, strings.NewReplacer("$__rate_interval", "10s", "$namespace", namespace, "$tenant", ".*").Replace(q.Expr)})
			}
		}
	}
	// The chart has two more queries, for KEDA.
	chart, err := os.ReadFile("../chart/testdata/observed.yaml")
	if err != nil {
		t.Fatal(err)
	}
	triggers := regexp.MustCompile(`(?m)^ +query: (.*clew_.*)$`).FindAllStringSubmatch(string(chart), -1)
	if len(triggers) != 2 {
		t.Fatalf("%d queries of KEDA", len(triggers))
	}
	for _, m := range triggers {
		// Remove the fallback value for missing data.
		out = append(out, query{"KEDA", strings.NewReplacer("[2m]", "[10s]", `"observability"`, fmt.Sprintf("%q", namespace), " > 0 or vector(0)", "").Replace(m[1])})
	}
	return out
}

// observed is a cluster of three processes, with every feature that has metrics enabled.
type observed struct {
	t       *testing.T
	all     []*harness.Process
	store   *s3test.Proxy
	gateway string
	tenants string // file of the gateway
}

func startObserved(t *testing.T, settings ...string) *observed {
	t.Helper()
	o := &observed{t: t, store: s3test.Start(t).Proxy(t)}
	dir := t.TempDir()
	write := func(name, text string) string {
		t.Helper()
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	backend := func(status int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(s.Close)
		return s.URL + "/v1/traces"
	}
	copies := write("forward.yaml", fmt.Sprintf("targets:\n- {name: good, endpoint: %q, tenants: [acme]}\n- {name: bad, endpoint: %q, tenants: [acme]}\n", backend(http.StatusOK), backend(http.StatusBadRequest)))
	tenants := write("tenants.yaml", fmt.Sprintf("tenants:\n- {name: acme, id: acme, tokens: [{subject: reader, sha256: %x}]}\n", sha256.Sum256([]byte("secret"))))
	o.tenants = tenants
	roles := write("rbac.yaml", "roles:\n- {name: read, resources: [traces], tenants: [acme], permissions: [read]}\nroleBindings:\n- {name: readers, roles: [read], subjects: [{kind: user, name: reader}]}\n")
	common := append(harness.OnS3(&o.store.Server), "--set", "multitenancy=true", "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "compactor.interval=1s",
		"--set", "ingester.log.max_bytes=8MiB", "--set", "ingester.log.segment_bytes=512KiB", "--set", "storage.s3.max_attempts=2", "--set", "self_tracing.push_ratio=1")
	common = append(common, settings...)
	join := ""
	for _, name := range []string{"a", "b", "c"} {
		args := append(common[:len(common):len(common)], "--set", "ring.name="+name, "--set", "ring.zone="+name, "--set", "ring.join=["+join+"]")
		if name != "c" { // without it nobody merges
			args = append(args, "--target", "distributor,ingester,querier,frontend,gateway")
		}
		if name == "a" {
			args = append(args, "--set", "distributor.packet_tenant=acme", "--set", "distributor.forward_file="+copies, "--set", "gateway.tenants_file="+tenants, "--set", "gateway.rbac_file="+roles,
				"--set", "ports.gateway=0", "--set", "ports.gateway_grpc=0", "--set", "ports.gateway_internal=0")
		}
		p := harness.Start(t, t.TempDir(), args...)
		o.all = append(o.all, p)
		address, _ := p.RingOf(t)
		join = strings.TrimPrefix(join+", "+address, ", ")
	}
	o.gateway = o.all[0].Address(t, "Gateway")
	return o
}

// watched starts a Prometheus that scrapes the processes.
func (o *observed) watched(by *harness.Prometheus) *harness.Prometheus {
	o.t.Helper()
	var addresses []string
	for _, p := range o.all {
		addresses = append(addresses, p.Tempo)
	}
	return by.Watch(o.t, "cluster", addresses...)
}

// load sends spans to the first process until ctx ends.
func (o *observed) load(ctx context.Context, args ...string) {
	bin, _ := harness.Clew()
	cmd := exec.CommandContext(ctx, bin, append([]string{"load", "--quiet", "--tenant", "acme", "--url", o.all[0].OTLPGRPC}, args...)...)
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { cmd.Wait() })
}

// push sends spans for a tenant, and retries refusals, because a busy machine may not reach a quorum in
// time.
func (o *observed) push(tenant string, r *collectortrace.ExportTraceServiceRequest) {
	o.t.Helper()
	ctx := metadata.AppendToOutgoingContext(o.t.Context(), "x-scope-orgid", tenant)
	testwait.NoError(o.t, "spans are taken", func() error {
		_, err := o.all[0].Export(ctx, r)
		return err
	})
}

// blocksUntil writes small blocks, which compactors merge 16 at a time. It gives up after thousands of
// blocks instead of after a timeout, because each can take seconds on a busy machine.
func (o *observed) blocksUntil(what string, done func() bool) {
	o.t.Helper()
	tr := harness.NewTraffic()
	for n := 0; !done(); {
		if n >= 2000 {
			o.t.Fatalf("%s: not after %d requests", what, n)
		}
		for range 5 { // for the builders of all processes
			o.push("acme", tr.Request(n))
			n++
		}
		for _, p := range o.all {
			p.Flush(o.t)
		}
	}
}

// noID has a span that is refused.
var noID = &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{ScopeSpans: []*tracepb.ScopeSpans{{Spans: []*tracepb.Span{{Name: "no ID"}}}}}}}

// mistakes sends invalid requests that increase the error counters.
func (o *observed) mistakes() {
	t, p := o.t, o.all[0]
	t.Helper()
	if _, err := p.Export(metadata.AppendToOutgoingContext(t.Context(), "x-scope-orgid", "acme"), noID); err != nil {
		t.Error(err)
	}
	if _, err := p.Export(t.Context(), noID); err == nil {
		t.Error("spans without a tenant are taken")
	}
	post := func(path, body string) error {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+p.OTLPHTTP+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("X-Scope-OrgID", "acme")
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return errors.New(res.Status)
		}
		return nil
	}
	testwait.NoError(t, "a span with an unknown kind is accepted", func() error {
		now := time.Now().UnixNano()
		return post("/v1/traces", fmt.Sprintf(`{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"%032x","spanId":"%016x","name":"odd","kind":"rpc",`+
			`"startTimeUnixNano":"%d","endTimeUnixNano":"%d"}]}]}]}`, now, now, now, now))
	})
	testwait.NoError(t, "a log record without a trace is answered", func() error {
		return post("/v1/logs", `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"severityNumber":17}]}]}]}`)
	})
	conn, err := net.Dial("udp", p.Address(t, "Jaeger spans, UDP compact"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "no spans")
	for _, token := range []string{"secret", "wrong"} {
		harness.Get(t, "http://"+o.gateway+"/api/traces/v1/acme/api/services", "Authorization", "Bearer "+token)
	}
	harness.Get(t, "http://"+p.Tempo+"/api/traces/0af7651916cd43dd8448eb211c80319c", "X-Scope-OrgID", "acme") // there is none
	// A bad file: the old one stays in force.
	if err := os.WriteFile(o.tenants, []byte("tenants: none"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// look sends typical queries, and a span that is refused.
func (o *observed) look(ctx context.Context) {
	for ctx.Err() == nil {
		_, _ = o.all[0].Export(metadata.AppendToOutgoingContext(ctx, "x-scope-orgid", "acme"), noID)
		for _, address := range []string{
			o.all[0].Tempo + "/api/search?q=%7B%7D&limit=20", o.all[0].Tempo + "/api/metrics/query_range?since=1h&q=%7B%7D%7Crate()",
			o.all[0].Tempo + "/api/search/tags", o.gateway + "/api/traces/v1/acme/api/services",
		} {
			ask(ctx, address, "acme")
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// ask sends a request for a tenant, and ignores the result.
func ask(ctx context.Context, address, tenant string) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
	if err != nil {
		return
	}
	r.Header.Set("X-Scope-OrgID", tenant)
	r.Header.Set("Authorization", "Bearer secret") // for the gateway
	if res, err := http.DefaultClient.Do(r); err == nil {
		_, _ = io.Copy(io.Discard, res.Body)
		res.Body.Close()
	}
}

// TestObserved scrapes real processes with a real Prometheus, first under load and then with faults. Every
// dashboard query must return data, exemplars must lead to traces, and every alert must fire for some
// fault.
func TestObserved(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	harness.Tool(t, "prometheus")
	p := harness.StartPrometheus(t, hastyRules(t))
	stalled := stallDetection(t)      // it takes three minutes to show, which pass during the other faults
	t.Run("all", func(t *testing.T) { // which returns when all have ended
		t.Run("cluster", func(t *testing.T) { t.Parallel(); clusterInTrouble(t, p) })
		t.Run("machine", func(t *testing.T) { t.Parallel(); machineInTrouble(t, p) })
		t.Run("disk", func(t *testing.T) { t.Parallel(); diskInTrouble(t, p) })
		t.Run("deletion", func(t *testing.T) { t.Parallel(); deletionInTrouble(t, p) })
		t.Run("retention", func(t *testing.T) { t.Parallel(); retentionInTrouble(t, p) })
	})
	if t.Failed() {
		return
	}
	p.Watch(t, "detection", stalled...).Await(t, "ClewDetectionStalled", "ClewIncidentsNotStored")
	nobody, _ := porttest.Closed(t) // others may have got the ports of those that have ended
	for _, namespace := range []string{"cluster", "machine", "disk", "deletion", "retention", "detection"} {
		p.Watch(t, namespace, nobody)
	}
	p.Await(t, "ClewAbsent")
	text, err := os.ReadFile(harness.RuleFile)
	if err != nil {
		t.Fatal(err)
	}
	rules := regexp.MustCompile(`- alert: (\w+)`).FindAllSubmatch(text, -1)
	if len(rules) < 20 {
		t.Fatalf("%s has %d alerts", harness.RuleFile, len(rules))
	}
	for _, rule := range rules {
		if !p.Fired(t, string(rule[1])) {
			t.Errorf("no fault makes %s fire: add one here", rule[1])
		}
	}
}

// stallDetection starts a process with notifications and one without, and returns the addresses of their metrics. Their
// incidents are stored in a format that they do not know, so no round finishes.
func stallDetection(t *testing.T) (addresses []string) {
	nobody, _ := porttest.Closed(t)
	for _, notify := range []string{"true", "false"} {
		dir := t.TempDir()
		store, err := local.Open(vfs.OS{}, filepath.Join(dir, "store"))
		if err != nil {
			t.Fatal(err)
		}
		const laterVersion = 99
		err = duty.NewState(store, tenant.Single, "findings").Save(t.Context(), laterVersion, []byte("{}"))
		if err := errors.Join(err, store.Close()); err != nil {
			t.Fatal(err)
		}
		c := harness.Start(t, dir, "--set", "limits.findings.notify="+notify, "--set", "ruler.alertmanager.urls=[http://"+nobody+"]",
			"--set", "findings.interval=10s", "--set", "findings.history_interval=10s", "--set", "self_tracing.enabled=false")
		addresses = append(addresses, c.Tempo)
	}
	return addresses
}

// retentionInTrouble starts a process without its retention and with a rule that shortens it, and then breaks the rule file.
func retentionInTrouble(t *testing.T, all *harness.Prometheus) {
	file := filepath.Join(t.TempDir(), "retention.yaml")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("rules: [{query: '{}', retention: 1h}]")
	dir := t.TempDir()
	lost := harness.Start(t, dir, "--set", "compactor.retention=90d", "--set", "self_tracing.enabled=false")
	testwait.Until(t, "the retention is recorded", func() bool {
		_, err := os.Stat(filepath.Join(dir, "store", retention.LastSetKey))
		return err == nil
	})
	lost.Stop(t, syscall.SIGTERM)
	c := harness.Start(t, dir, "--set", "compactor.retention_rules_file="+file, "--set", "compactor.interval=1s", "--set", "self_tracing.enabled=false")
	harness.SendRange(t, c, harness.NewTraffic(), 0, 1)
	c.Flush(t)
	p := all.Watch(t, "retention", c.Tempo)
	p.Await(t, "ClewRetentionRulesPending", "ClewRetentionHeld")
	write("rules: [{query: '{', retention: 1h}]")
	p.Await(t, "ClewRetentionRulesNotApplied")
}

// clusterInTrouble makes the store fail, and makes ingesters hang and die.
func clusterInTrouble(t *testing.T, all *harness.Prometheus) {
	began := time.Now()
	step := func(what string) { t.Logf("%5.1f s: %s", time.Since(began).Seconds(), what) }
	// With its default timeout, the circuit breaker would end the slow queries that ClewQueriesSlow needs.
	o := startObserved(t, append(troubledDuties(t), "--set", "storage.breaker.timeout=20s")...)
	p := o.watched(all)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	open := panelQueries(t, p.Namespace)
	total := len(open)
	// again repeats the queries that have returned no data yet.
	again := func() {
		t.Helper()
		var left []query
		for _, q := range open {
			if ok, err := p.Has(q.expr); err != nil {
				t.Errorf("%s: %v", q.panel, err)
			} else if !ok {
				left = append(left, q)
			}
		}
		open = left
	}
	// rises reports whether a counter of this cluster is rising. Other tests share the Prometheus.
	rises := func(counter string) bool {
		ok, err := p.Has(fmt.Sprintf(`sum(rate(%s{namespace=%q}[10s])) > 0`, counter, p.Namespace))
		return ok && err == nil
	}

	step("started")
	harness.AwaitRing(t, "a ACTIVE, b ACTIVE, c ACTIVE", o.all...)
	o.load(ctx, "--rate", "1000")
	go o.look(ctx)
	o.mistakes()
	// These spans are in a minute that has ended, for remote write.
	o.push("acme", checkouts(0, 1, time.Now().Add(-2*time.Minute)))
	other := harness.NewTraffic() // a trace each of tenants that nobody asks for yet
	for _, tenant := range []string{"slow", "lost"} {
		o.push(tenant, other.Request(0))
	}
	o.blocksUntil("a merge", func() bool { return rises("clew_compactor_merges_total") })
	again() // at once, while that rate is there
	o.exemplar(p)
	step(fmt.Sprintf("all is well, and %d of %d queries have data", total-len(open), total))
	for name := range p.Firing(t) {
		switch name {
		case "ClewIngesterDead", "ClewRoleMissing", "ClewStoreFailing", "ClewBlocksNotStored", "ClewLogNearlyFull", "ClewBug", "ClewAbsent":
			t.Errorf("%s fires while all is well", name)
		}
	}

	p.Await(t, "ClewSpansDiscarded", "ClewCopiesDropped", "ClewGatewayFilesStale", "ClewRemoteWriteBehind", "ClewRemoteWriteRefused", "ClewRulesFailing", "ClewAlertsNotSent",
		"ClewNotificationsNotDelivered")

	// Two of three ingesters are paused repeatedly, so that spans wait for a quorum.
	b, c := o.all[1], o.all[2]
	for n := 0; !p.Fired(t, "ClewWritesSlow"); n++ {
		if n >= 40 { // each takes three seconds or more
			t.Fatal("ClewWritesSlow does not fire")
		}
		for _, sig := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGCONT} {
			if err := errors.Join(b.Cmd.Process.Signal(sig), c.Cmd.Process.Signal(sig)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(1500 * time.Millisecond)
		}
	}
	step("ingesters stand still")

	// This loads the manifest without reading any block, because there are no spans from 1970.
	ask(ctx, o.all[0].Tempo+"/api/search?q=%7B%7D&start=1&end=2", "slow")

	// For one tenant, every store request fails after twelve seconds. Queries count as slow from ten
	// seconds, whenever they begin, and later ones reach the store too. The blocks of the other tenants
	// cannot be read, so merges fail, and so do lookups of traces that are only in those blocks.
	o.store.Hook(func(op, key string) s3test.Fault {
		switch {
		case op == "get" && strings.HasPrefix(key, "slow/"):
			return s3test.Fault{Delay: 12 * time.Second, Status: http.StatusInternalServerError, Code: "InternalError"}
		case op == "get" && strings.HasSuffix(key, "/data.parquet"):
			return s3test.Fault{Status: http.StatusInternalServerError, Code: "InternalError"}
		}
		return s3test.Fault{}
	})
	slow, quick := context.WithCancel(ctx)
	defer quick()
	for range 20 {
		go func() {
			for slow.Err() == nil {
				ask(slow, o.all[0].Tempo+"/api/search?q=%7B%7D&limit=20", "slow")
			}
		}()
	}
	go func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			ask(ctx, o.all[0].Tempo+"/api/traces/"+other.ID(0).String(), "lost")
		}
	}()
	o.blocksUntil("ClewCompactionBehind", func() bool { return p.Firing(t)["ClewCompactionBehind"] })
	p.Await(t, "ClewQueriesFailing")
	// Only one process has this series, and it may be the one that is stopped next.
	o.blocksUntil("a failed merge", func() bool { return rises("clew_compactor_merge_failures_total") })
	again()
	step("merges fail")

	// An ingester hangs, and then it is gone.
	if err := c.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	p.Await(t, "ClewIngesterDead", "ClewRoleMissing")
	again()
	step("an ingester hangs")
	c.Stop(t, syscall.SIGKILL)
	testwait.Until(t, "ClewQueriesSlow has fired", func() bool { return p.Fired(t, "ClewQueriesSlow") })
	quick()

	// Without the store, the WALs fill up until pushes are refused.
	o.store.Down()
	o.load(ctx, "--replay", "--spans", "400000", "--ahead-mib", "32")
	p.Await(t, "ClewStoreFailing", "ClewStoreUnavailable", "ClewBlocksNotStored", "ClewLogNearlyFull", "ClewWritesRefused", "ClewNoWrites", "ClewWritesFailing", "ClewAnswersIncomplete")
	step("the store is away")
	for n := 0; len(open) > 0 && n < 60; n++ {
		time.Sleep(500 * time.Millisecond)
		again()
	}
	for _, q := range open {
		t.Errorf("%s: no data: %s", q.panel, q.expr)
	}
}

// TestCalm runs the unmodified alerts against a healthy cluster under load for 20 minutes. None may fire.
func TestCalm(t *testing.T) {
	effort.Require(t, effort.Soak)
	const calm = 20 * time.Minute
	rules, err := filepath.Abs(harness.RuleFile)
	if err != nil {
		t.Fatal(err)
	}
	o := startObserved(t, "--set", "ingester.log.max_bytes=1GiB", "--set", "ingester.log.segment_bytes=64MiB")
	p := o.watched(harness.StartPrometheus(t, rules))
	harness.AwaitRing(t, "a ACTIVE, b ACTIVE, c ACTIVE", o.all...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.load(ctx, "--rate", "200")
	go o.look(ctx)
	for begin := time.Now(); time.Since(begin) < calm; time.Sleep(time.Second) {
		for name := range p.Firing(t) {
			if name != "ClewCopiesDropped" { // one of its backends takes none
				t.Fatalf("%s fires after %v", name, time.Since(begin).Round(time.Second))
			}
		}
	}
}

// exemplar follows an exemplar from a metric to its trace.
func (o *observed) exemplar(p *harness.Prometheus) {
	t := o.t
	t.Helper()
	for _, metric := range []string{"clew_frontend_request_seconds_bucket", "clew_distributor_push_seconds_bucket"} {
		testwait.NoError(t, metric+" has an example that leads to a trace", func() error {
			var data []struct {
				Exemplars []struct{ Labels map[string]string }
			}
			now := time.Now()
			if err := p.Ask("query_exemplars", url.Values{"query": {metric}, "start": {fmt.Sprint(now.Add(-time.Hour).Unix())}, "end": {fmt.Sprint(now.Unix() + 1)}}, &data); err != nil {
				t.Fatal(err)
			}
			for _, series := range data {
				for _, e := range series.Exemplars { // traces of the first seconds may be lost
					if code, _ := harness.Get(t, "http://"+o.all[0].Tempo+"/api/traces/"+e.Labels["trace_id"], "X-Scope-OrgID", "clew"); code == http.StatusOK {
						return nil
					}
				}
			}
			return fmt.Errorf("%v", data)
		})
	}
}
