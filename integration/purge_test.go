package integration

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// markedTrace names a trace whose every text contains that name, except for the attribute password, whose value
// is the name's secret.
type markedTrace string

func (m markedTrace) id() trace.ID {
	sum := sha256.Sum256([]byte(m))
	return trace.ID(sum[:16])
}

func (m markedTrace) secret() string {
	return fmt.Sprintf("pw%x", sha256.Sum256([]byte("secret of "+m)))[:24]
}

// request returns a failed call from one service to another, which started three minutes ago.
func (m markedTrace) request(part byte) *collectortrace.ExportTraceServiceRequest {
	text := func(key, value string) *commonpb.KeyValue {
		return &commonpb.KeyValue{Key: key, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}}}
	}
	name, id, start := string(m), m.id(), uint64(time.Now().Add(-3*time.Minute).UnixNano())
	r := &collectortrace.ExportTraceServiceRequest{}
	var parent []byte
	for n, kind := range []tracepb.Span_SpanKind{tracepb.Span_SPAN_KIND_CLIENT, tracepb.Span_SPAN_KIND_SERVER} {
		s := &tracepb.Span{TraceId: id[:], SpanId: []byte{1, 0, 0, 0, 0, 0, part, byte(n)}, ParentSpanId: parent, Name: "GET " + name, Kind: kind, TraceState: "k=" + name,
			StartTimeUnixNano: start, EndTimeUnixNano: start + 1e6, Status: &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR, Message: name},
			Attributes: []*commonpb.KeyValue{text("user", name), text("key."+name, "x"), text("password", m.secret())},
			Events:     []*tracepb.Span_Event{{Name: name, TimeUnixNano: start, Attributes: []*commonpb.KeyValue{text("exception.message", name)}}},
			Links:      []*tracepb.Span_Link{{TraceId: id[:], SpanId: []byte("12345678"), Attributes: []*commonpb.KeyValue{text("why", name)}}}}
		parent = s.SpanId
		r.ResourceSpans = append(r.ResourceSpans, &tracepb.ResourceSpans{SchemaUrl: name,
			Resource:   &resourcepb.Resource{Attributes: []*commonpb.KeyValue{text("service.name", fmt.Sprint(name, n)), text("host.name", name)}},
			ScopeSpans: []*tracepb.ScopeSpans{{Scope: &commonpb.InstrumentationScope{Name: name, Version: name}, Spans: []*tracepb.Span{s}}}})
	}
	return r
}

// records returns a log record of the trace as OTLP JSON, with the same markers.
func (m markedTrace) records(part byte) string {
	return fmt.Sprintf(`{"resourceLogs":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":%[1]q}}]},"scopeLogs":[{"scope":{"name":%[1]q},"logRecords":[
		{"traceId":%[2]q,"spanId":"010000000000%02[3]x00","timeUnixNano":"%[4]d","eventName":%[1]q,"severityText":%[1]q,"body":{"stringValue":%[1]q},
		"attributes":[{"key":"key.%[1]s","value":{"stringValue":"x"}},{"key":"password","value":{"stringValue":%[5]q}}]}]}]}]}`,
		string(m), m.id().String(), part, time.Now().Add(-3*time.Minute).UnixNano(), m.secret())
}

// purgeSite is a data directory, its store, and the process that runs on them.
type purgeSite struct {
	*testing.T
	dir    string
	bucket backend.Store // nil for a local store
	args   []string
	p      *harness.Process
	logs   []*harness.Process
}

func newPurgeSite(t *testing.T, onS3 bool, settings ...string) *purgeSite {
	s := &purgeSite{T: t, dir: t.TempDir()}
	for _, setting := range append(settings, "deletion.enabled=true", "multitenancy=true", "log_level=debug",
		"frontend.query_timeout=3s", "compactor.grace=3s", "compactor.interval=1s") {
		s.args = append(s.args, "--set", setting)
	}
	if onS3 {
		server := s3test.Start(t)
		s.args = append(s.args, harness.OnS3(server)...)
		bucket, err := s3.Open(server.Config(), "", nil)
		s.must(err)
		t.Cleanup(func() { bucket.Close() })
		s.bucket = bucket
	}
	return s
}

func (s *purgeSite) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// start uses the binary with failpoints, which also accepts a short grace period.
func (s *purgeSite) start(env ...string) {
	bin, err := harness.ClewToCrash()
	s.must(err)
	s.p, err = harness.Launch(s.T, bin, env, s.dir, s.args...)
	s.must(err)
	s.logs = append(s.logs, s.p)
}

func (s *purgeSite) api(tenant string) harness.API {
	return harness.API{Address: s.p.Tempo, Tenant: tenant}
}

func (s *purgeSite) push(tenant string, part byte, traces ...markedTrace) {
	s.Helper()
	for _, m := range traces {
		r := m.request(part)
		testwait.NoError(s.T, "a push is accepted", func() error {
			return s.p.Send(metadata.AppendToOutgoingContext(s.Context(), "x-scope-orgid", tenant), r)
		})
		s.log(tenant, part, m)
	}
}

func (s *purgeSite) log(tenant string, part byte, m markedTrace) {
	s.Helper()
	records := json.RawMessage(m.records(part))
	testwait.NoError(s.T, "log records are accepted", func() error {
		return harness.API{Address: s.p.OTLPHTTP, Tenant: tenant}.Call(http.MethodPost, "/v1/logs", records, nil)
	})
}

// spans returns how many spans a trace has.
func (s *purgeSite) spans(tenant string, m markedTrace) (n int) {
	s.Helper()
	testwait.Until(s.T, "the answer is complete", func() bool {
		var answer struct {
			Status string
			Trace  struct {
				ResourceSpans []struct{ ScopeSpans []struct{ Spans []any } }
			}
		}
		err := s.api(tenant).Call(http.MethodGet, "/api/v2/traces/"+m.id().String(), nil, &answer)
		n = 0
		for _, r := range answer.Trace.ResourceSpans {
			for _, scope := range r.ScopeSpans {
				n += len(scope.Spans)
			}
		}
		return err == nil && answer.Status != "PARTIAL"
	})
	return n
}

// files reads all files and objects, and the logs.
func (s *purgeSite) files() harness.Files {
	files := harness.ReadFiles(s.T, s.bucket, s.dir)
	for _, p := range s.logs {
		files["log"] = append(files["log"], []byte(p.Log()))
	}
	return files
}

// wantNowhere also checks that the receipt does not show the markers.
func (s *purgeSite) wantNowhere(r harness.Receipt, markers ...string) {
	s.Helper()
	files := s.files()
	for _, marker := range markers {
		if names := files.With(marker); len(names) > 0 || strings.Contains(fmt.Sprint(r), marker) {
			s.Errorf("%s is in %v; the receipt is %+v", marker, names, r)
		}
	}
}

// TestPurgeLeavesNoByte plants markers in every place that stores data, deletes them in each possible way, and
// searches all decoded files and objects at the moment when each receipt is finished.
func TestPurgeLeavesNoByte(t *testing.T) {
	t.Parallel()
	for where, onS3 := range map[string]bool{"folder": false, "S3": true} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
			t.Cleanup(receiver.Close)
			config := t.TempDir()
			s := newPurgeSite(t, onS3, "remote_write.file="+config+"/targets.yaml", "remote_write.interval=5s", "limits.metrics.attributes=[span.password]",
				"ruler.path="+config+"/rules", "ruler.evaluation_interval=2s", "ingester.log.segment_bytes=65536")
			const rules = `groups: [{name: all, rules: [{alert: Calls, expr: 'sum by (span_name, password) (increase(traces_spanmetrics_calls_total[30m])) > 0'}]}]`
			for name, text := range map[string]string{"rules/acme/rules.yaml": rules, "rules/leaver/rules.yaml": rules,
				"targets.yaml": fmt.Sprintf("targets: [{name: main, endpoint: %q, version: 1, tenants: [acme, leaver]}]", receiver.URL)} {
				s.must(os.MkdirAll(filepath.Dir(filepath.Join(config, name)), 0o700))
				s.must(os.WriteFile(filepath.Join(config, name), []byte(text), 0o600))
			}
			s.start()
			const byID, byQuery, redacted, ofLeaver, kept markedTrace = "plum-by-id", "plum-by-query", "plum-redacted", "plum-of-leaver", "plum-kept"
			for part := range byte(3) { // two blocks, and live spans
				s.push("acme", part, byID, byQuery, redacted, kept)
				s.push("leaver", part, ofLeaver)
				s.log("leaver", part, markedTrace(fmt.Sprint(ofLeaver, "-without-spans-", part)))
				if part < 2 {
					s.p.Flush(t)
				}
			}
			for m, tenant := range map[markedTrace]string{byID: "acme", byQuery: "acme", redacted: "acme", ofLeaver: "leaver"} {
				s.must(harness.API{Address: s.p.Jaeger, Tenant: tenant}.Call(http.MethodPut, "/api/clew/archive/"+m.id().String(), nil, nil))
			}
			// A query fills the disk cache once the ingester no longer serves its own copy of the blocks.
			places := []string{"/ingester/log/", "/blocks/", "/archive/", "~logs/blocks/", "~logs/archive/", "/state/remote_write.main", "/state/rules"}
			if onS3 {
				places = append(places, "/stage/", "/cache/")
			}
			unseen := map[[2]string]bool{}
			for _, marker := range []string{string(byID), string(byQuery), redacted.secret(), string(ofLeaver)} {
				for _, place := range places {
					unseen[[2]string{marker, place}] = true
				}
			}
			testwait.NoError(t, "the markers have been in all places", func() error {
				files := s.files()
				maps.DeleteFunc(unseen, func(k [2]string, _ bool) bool {
					return slices.ContainsFunc(files.With(k[0]), func(name string) bool { return strings.Contains(name, k[1]) })
				})
				if len(unseen) == 0 {
					return nil
				}
				s.spans("acme", byID)
				s.spans("leaver", ofLeaver)
				_ = s.api("acme").Call(http.MethodGet, "/api/search?q="+url.QueryEscape(`{span.user=~".*" && span.password!=""}`), nil, nil) // it is repeated
				time.Sleep(time.Second)
				return fmt.Errorf("not found: %v", unseen)
			})

			deletions := []struct {
				tenant  string
				request map[string]any
				markers []string
				id      string
			}{
				{tenant: "acme", request: map[string]any{"traceIds": []string{byID.id().String()}}, markers: []string{string(byID), byID.secret()}},
				{tenant: "acme", request: map[string]any{"query": fmt.Sprintf("{ span.password = %q }", byQuery.secret())}, markers: []string{string(byQuery), byQuery.secret()}},
				{tenant: "acme", request: map[string]any{"query": fmt.Sprintf("{ span.password = %q }", redacted.secret()), "attribute": "span.password"}, markers: []string{redacted.secret()}},
				{tenant: "leaver", request: map[string]any{"all": true}, markers: []string{string(ofLeaver), ofLeaver.secret()}},
			}
			for i := range deletions {
				r, err := s.api(deletions[i].tenant).Submit(deletions[i].request)
				s.must(err)
				deletions[i].id = r.ID
			}
			var receipt struct{ Removed struct{ LogRecords int } }
			for _, d := range deletions {
				r := s.api(d.tenant).AwaitFinished(t, d.id)
				if s.wantNowhere(r, d.markers...); strings.Contains(fmt.Sprint(r.Unreachable), "versioning") != onS3 || !strings.Contains(fmt.Sprint(r.Unreachable), "remote write") {
					t.Errorf("Clew cannot reach %q", r.Unreachable)
				}
			}
			s.must(s.api("acme").Call(http.MethodGet, "/api/clew/deletions/"+deletions[0].id, nil, &receipt))
			if receipt.Removed.LogRecords != 3 {
				t.Errorf("the receipt counts %d log records, want 3", receipt.Removed.LogRecords)
			}
			if s.spans("acme", kept) != 6 || s.spans("acme", redacted) != 6 || len(s.files().With(kept.secret())) == 0 {
				t.Error("data is gone that was not deleted")
			}

			s.push("acme", 3, byID, redacted)
			s.p.Flush(t)
			testwait.NoError(t, "late spans are purged", func() error {
				time.Sleep(time.Second)
				files := s.files()
				if names := slices.Concat(files.With(string(byID)), files.With(redacted.secret())); len(names) > 0 {
					return fmt.Errorf("they are in %v", names)
				}
				return nil
			})
			if s.spans("acme", byID) != 0 || s.spans("acme", redacted) != 8 {
				t.Error("a late span of a deleted trace is found, or one of a redacted trace is not")
			}
		})
	}
}

// purgeSteps are the failpoints that a deletion reaches once it is accepted.
var purgeSteps = []string{"deletion-created", "deletion-matched", "tombstone-backed-up", "deletion-committed", "deletion-hidden", "purge-flushed",
	"purge-counted", "merge-commit", "merge-committed", "purge-rewritten", "purge-indexed", "purge-wal",
	"truncate", "remove-segment", "purge-processes", "delete-metas", "delete-objects", "deleted", "purge-blocks", "purge-erased", "purge-finish", "purge-finished"}

// TestPurgeSurvivesKills kills the process at a step of a deletion. The next process must finish the deletion
// without being asked again. The soak tier tries all steps, and the full tier a few.
func TestPurgeSurvivesKills(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	order := rand.New(rand.NewPCG(testseed.New(t), 0)).Perm(2 * len(purgeSteps))
	if !effort.AtLeast(t, effort.Soak) {
		order = order[:3]
	}
	for _, n := range order {
		step, onS3 := purgeSteps[n/2], n%2 == 1
		t.Run(fmt.Sprintf("%s/S3=%t", step, onS3), func(t *testing.T) {
			t.Parallel()
			s := newPurgeSite(t, onS3)
			s.start("CLEW_KILL_AT=" + step + ":1")
			const gone, kept markedTrace = "plum-gone", "plum-kept"
			s.push("acme", 0, gone, kept)
			s.p.Flush(t)
			s.push("acme", 1, gone, kept)
			_ = s.api("acme").Call(http.MethodPost, "/api/clew/deletions", map[string]any{"query": fmt.Sprintf("{ span.user = %q }", gone), "now": true}, nil) // the process may die first
			select {
			case <-s.p.Done():
			case <-time.After(3 * time.Minute):
				t.Fatal("the step is not reached")
			}
			if status := s.p.Cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
				t.Fatalf("the process has ended with %v", s.p.Cmd.ProcessState)
			}
			s.start()
			var list struct{ Deletions []harness.Receipt }
			testwait.NoError(t, "the deletions are listed", func() error { return s.api("acme").Call(http.MethodGet, "/api/clew/deletions", nil, &list) })
			if len(list.Deletions) != 1 {
				t.Fatalf("deletions: %+v", list)
			}
			s.wantNowhere(s.api("acme").AwaitFinished(t, list.Deletions[0].ID), string(gone), gone.secret())
			if s.spans("acme", gone) != 0 || s.spans("acme", kept) != 4 {
				t.Error("the deleted trace is found, or the other one is not whole")
			}
		})
	}
}
