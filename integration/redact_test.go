package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

var attributeScopes = []string{"span", "resource", "event", "link", "instrumentation"}

// token is the value of the attribute token in one scope of a trace.
func (m markedTrace) token(scope string) string { return "tk" + scope + "X" + m.secret()[2:10] }

// withTokens returns the request of a trace with the attribute token in every scope. Its spans are named GET, so
// their operation comes from http.route, which has a token too.
func (m markedTrace) withTokens(part byte) *collectortrace.ExportTraceServiceRequest {
	r := m.request(part)
	add := func(to *[]*commonpb.KeyValue, key, value string) {
		*to = append(*to, &commonpb.KeyValue{Key: key, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: value}}})
	}
	for _, resource := range r.ResourceSpans {
		scope := resource.ScopeSpans[0]
		span := scope.Spans[0]
		for i, to := range []*[]*commonpb.KeyValue{&span.Attributes, &resource.Resource.Attributes, &span.Events[0].Attributes, &span.Links[0].Attributes, &scope.Scope.Attributes} {
			add(to, "token", m.token(attributeScopes[i]))
		}
		span.Name = "GET"
		add(&span.Attributes, "http.route", "/zebraroute")
	}
	return r
}

// TestRedactCommand removes attributes with clew delete, in each way of selecting traces. It looks for planted
// values in the answers of all APIs when the command ends, and in all decoded files when the receipt is finished.
// Then it sends every span again.
func TestRedactCommand(t *testing.T) {
	t.Parallel()
	s := newPurgeSite(t, false)
	s.start()
	const byID, byQuery, other, newer markedTrace = "plum-by-id", "plum-by-query", "plum-other", "plum-newer"
	send := func(requests ...*collectortrace.ExportTraceServiceRequest) {
		for _, r := range requests {
			testwait.NoError(t, "a push is accepted", func() error {
				return s.p.Send(metadata.AppendToOutgoingContext(t.Context(), "x-scope-orgid", "acme"), r)
			})
		}
	}
	var sent []*collectortrace.ExportTraceServiceRequest
	for part := range byte(2) { // a block, and live spans
		requests := []*collectortrace.ExportTraceServiceRequest{byID.withTokens(part), byQuery.withTokens(part), other.withTokens(part)}
		sent = append(sent, requests...)
		if send(requests...); part == 0 {
			s.p.Flush(t)
		}
	}

	clewDelete := func(args ...string) string {
		bin, err := harness.ClewToCrash()
		s.must(err)
		cmd := exec.CommandContext(t.Context(), bin, append([]string{"delete", "--url", "http://" + s.p.Tempo, "--tenant", "acme"}, args...)...)
		cmd.Stdin = strings.NewReader("y\n")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("clew delete %q: %v\n%s", args, err, out)
		}
		return string(out)
	}
	get := func(address, path string) (text json.RawMessage) {
		testwait.NoError(t, path, func() error {
			err := harness.API{Address: address, Tenant: "acme"}.Call(http.MethodGet, path, nil, &text)
			if lower := strings.ToLower(string(text)); err == nil && (strings.Contains(lower, "partial") || strings.Contains(lower, "incomplete")) {
				err = fmt.Errorf("a partial answer: %s", text)
			}
			return err
		})
		return text
	}
	metrics := func(query string) string { return "/api/metrics/query?since=1h&q=" + url.QueryEscape(query) }
	// wantShown checks which of the planted values are in any answer.
	wantShown := func(when string, shown func(m markedTrace, scope string) bool, route bool) {
		t.Helper()
		paths := []string{"/api/search?q=" + url.QueryEscape("{} | select(span.token, resource.token, event.token, link.token, instrumentation.token, span:operation)") + "&spss=10",
			metrics("{} | count_over_time() by (span:operation)"), metrics("{} | compare({ kind = server })")}
		for _, scope := range attributeScopes {
			paths = append(paths, "/api/v2/search/tag/"+scope+".token/values", metrics("{} | count_over_time() by ("+scope+".token)"))
		}
		var all []byte
		for _, path := range paths {
			all = append(all, get(s.p.Tempo, path)...)
		}
		for _, path := range []string{"/api/clew/errors", "/api/clew/operations?service=" + string(other) + "1", "/api/traces/" + byID.id().String(),
			"/api/traces/" + byQuery.id().String(), "/zipkin/api/v2/trace/" + other.id().String()} {
			all = append(all, get(s.p.Jaeger, path)...)
		}
		for _, m := range []markedTrace{byID, byQuery, other} {
			for _, scope := range attributeScopes {
				found := strings.Contains(string(get(s.p.Tempo, "/api/search?q="+url.QueryEscape(fmt.Sprintf("{ has(%q) }", m.token(scope))))), "traceID")
				if in, want := strings.Contains(string(all), m.token(scope)), shown(m, scope); in != want || found != want {
					t.Errorf("%s: %s.token of %s is in an answer: %t, and found: %t", when, scope, m, in, found)
				}
			}
			if n := s.spans("acme", m); n != 4 {
				t.Errorf("%s: %s has %d spans, want 4", when, m, n)
			}
		}
		if strings.Contains(string(all), "zebraroute") != route {
			t.Errorf("%s: the route is in an answer: %t", when, !route)
		}
		if count := get(s.p.Tempo, metrics("{} | count_over_time()")); !strings.Contains(string(count), `"value":12`) {
			t.Errorf("%s: the spans count as %s, want 12", when, count)
		}
	}
	wantShown("at first", func(markedTrace, string) bool { return true }, true)

	out := clewDelete("--trace-id", byID.id().String(), "--attribute", "token")
	if !strings.Contains(out, `Remove the attribute "token" of spans, resources, events, links`) {
		t.Errorf("the question does not name the scopes:\n%s", out)
	}
	clewDelete("--query", fmt.Sprintf("{ span.user = %q }", byQuery), "--start", "now-1h", "--attribute", "event.token", "--yes")
	wantShown("by ID and by query", func(m markedTrace, scope string) bool { return m == other || m == byQuery && scope != "event" }, true)

	clewDelete("--all", "--attribute", "span.http.route", "--yes")
	clewDelete("--all", "--attribute", "token", "--yes", "--now", "--wait")
	none := func(markedTrace, string) bool { return false }
	wantShown("for all traces", none, false)
	planted := func() (names []string) {
		files := s.files()
		for _, m := range []markedTrace{byID, byQuery, other} {
			for _, scope := range attributeScopes {
				names = append(names, files.With(m.token(scope))...)
			}
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
	if names := planted(); len(names) > 0 || len(s.files().With(other.secret())) == 0 {
		t.Errorf("tokens are in %v, or another attribute is gone", names)
	}

	send(sent...)
	wantShown("with duplicates", none, false)
	s.p.Flush(t)
	testwait.NoError(t, "the duplicates are purged", func() error {
		if names := planted(); len(names) > 0 {
			time.Sleep(time.Second)
			return fmt.Errorf("tokens are in %v", names)
		}
		return nil
	})
	wantShown("after the duplicates were purged", none, false)

	fresh := newer.withTokens(0)
	for _, r := range fresh.ResourceSpans {
		r.ScopeSpans[0].Spans[0].StartTimeUnixNano = uint64(time.Now().UnixNano())
	}
	if send(fresh); !strings.Contains(string(get(s.p.Tempo, "/api/v2/traces/"+newer.id().String())), newer.token("span")) {
		t.Error("a trace that began after the redaction has lost the attribute")
	}
	if out := clewDelete("--all", "--attribute", "tokken", "--yes", "--now", "--wait"); !strings.Contains(out, "No block had this attribute") {
		t.Errorf("the receipt for a wrong key:\n%s", out)
	}
}
