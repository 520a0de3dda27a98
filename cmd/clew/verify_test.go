package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/cmd/internal/verify"
	"github.com/clewtrace/clew/internal/cluster/rpc/porttest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestVerify corrupts the responses of a real process in transit, once for each kind of check.
func TestVerify(t *testing.T) {
	inTrace := func(change func(*tracepb.TracesData)) func([]byte) []byte {
		return func(b []byte) []byte {
			var m tracepb.TracesData
			if err := proto.Unmarshal(b, &m); err != nil {
				t.Error(err)
			}
			change(&m)
			out, _ := proto.Marshal(&m)
			return out
		}
	}
	first := func(m *tracepb.TracesData) *tracepb.ScopeSpans { return m.ResourceSpans[0].ScopeSpans[0] }
	replace := func(pattern, by string) func([]byte) []byte {
		return func(b []byte) []byte { return regexp.MustCompile(pattern).ReplaceAll(b, []byte(by)) }
	}
	runFor(t, testConfig(t), func(addr map[string]string) {
		verified := func(spoil func(*http.Response), args ...string) (*verify.Report, string, error) {
			to, _ := url.Parse("http://" + addr["ports.tempo"])
			p := &httputil.ReverseProxy{
				Rewrite: func(r *httputil.ProxyRequest) {
					r.SetURL(to)
					r.Out.Header.Del("Accept-Encoding") // or there is nothing readable to spoil
				},
				ModifyResponse: func(r *http.Response) error { spoil(r); return nil },
			}
			s := httptest.NewServer(p)
			defer s.Close()
			cmd := newRootCommand()
			var out bytes.Buffer
			cmd.SetOut(&out)
			cmd.SetErr(io.Discard)
			cmd.SetArgs(append([]string{"verify", "--otlp-url", addr["ports.otlp_grpc"], "--url", s.URL + "/", "--wait", "0"}, args...))
			err := cmd.ExecuteContext(t.Context())
			var report verify.Report
			_ = json.Unmarshal(out.Bytes(), &report)
			return &report, out.String(), err
		}
		if _, text, err := verified(func(*http.Response) {}); err != nil || !strings.Contains(text, "trace       3 of 3 right") || strings.Contains(text, "late") {
			t.Errorf("%v\n%s", err, text)
		}
		if report, _, err := verified(func(*http.Response) {}, "--retried", "--output", "json"); err != nil || !report.Good() {
			t.Errorf("all was sent twice: %v, %+v", err, report)
		}
		for _, c := range []struct {
			path, check string
			result      verify.Result
			spoil       func([]byte) []byte
			says        string
		}{
			{"/api/traces/", "trace", verify.Wrong, inTrace(func(m *tracepb.TracesData) { first(m).Spans = first(m).Spans[1:] }), "it is missing"},
			{"/api/traces/", "trace", verify.Wrong, inTrace(func(m *tracepb.TracesData) { first(m).Spans = append(first(m).Spans, first(m).Spans[0]) }), "appears twice"},
			{"/api/traces/", "trace", verify.Wrong, inTrace(func(m *tracepb.TracesData) { first(m).Spans[0].SpanId = []byte("12345678") }), "never written"},
			{"/api/traces/", "trace", verify.Wrong, inTrace(func(m *tracepb.TracesData) { first(m).Spans[0].Attributes[1].Value = nil }), "attributes[1].value: wrote"},
			{"/api/traces/", "trace", verify.Wrong, inTrace(func(m *tracepb.TracesData) { first(m).Scope.Version = "2" }), `scope.scope.version: wrote 1, read 2`},
			{"/api/traces/", "trace", verify.Wrong, inTrace(func(m *tracepb.TracesData) { m.ResourceSpans[0].Resource.Attributes = nil }), "resource.resource.attributes: wrote 2, read 0"},
			{"/api/search", "search", verify.Wrong, replace(`"rootTraceName":"[^"]*"`, `"rootTraceName":"x"`), "root name"},
			{"/api/search", "traceql", verify.Wrong, replace(`"spanID":"[^"]*"`, `"spanID":"x"`), "instead of"},
			{"/api/search", "search", verify.Wrong, replace(`(?s).*`, `{}`), "not found"},
			{"/api/metrics/query", "metrics", verify.Wrong, replace(`"value":\d+`, `"value":77`), "77 instead of"},
			{"/api/v2/search/tag/", "tag_values", verify.Wrong, replace("clew-verify-edge", "edge"), "edge: 1 instead of none"},
			{"/api/v2/search/tag/", "tag_values", verify.Incomplete, replace("clew-verify-edge", "edge"), "edge"},
			{"/api/metrics/query", "metrics", verify.Failed, replace(`^`, "<"), "invalid character"},
		} {
			report, text, err := verified(func(r *http.Response) {
				if !strings.HasPrefix(r.Request.URL.Path, c.path) {
					return
				}
				b, _ := io.ReadAll(r.Body)
				b = c.spoil(b)
				r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(b)), int64(len(b))
				r.Header.Del("Content-Length")
				if c.result == verify.Incomplete {
					r.Header.Set("Clew-Completeness", "incomplete")
				}
			}, "--output", "json")
			found := false
			for _, k := range report.Checks {
				spoilt := strings.HasPrefix(c.path, "/api/search") && (k.Check == "search" || k.Check == "traceql") || k.Check == c.check
				if !spoilt && k.Result != verify.Right {
					t.Errorf("%s: %s is %s: %s", c.says, k.Check, k.Result, k.Differs)
				}
				found = found || k.Check == c.check && k.Result == c.result && strings.Contains(strings.Join(k.Differs, "\n"), c.says)
			}
			if err == nil || !found {
				t.Errorf("%s: %v\n%s", c.says, err, text)
			}
		}
		_, text, err := verified(func(r *http.Response) {
			if strings.HasPrefix(r.Request.URL.Path, "/api/traces/") {
				r.StatusCode = http.StatusServiceUnavailable
				r.Header.Set("Clew-Completeness", "incomplete")
			}
		})
		if err == nil || !strings.Contains(text, ": incomplete after 1 tries") || strings.Contains(text, "failed") {
			t.Errorf("traces that may be in what could not be read: %v\n%s", err, text)
		}
		var asked atomic.Int32
		report, _, err := verified(func(r *http.Response) {
			if strings.HasPrefix(r.Request.URL.Path, "/api/traces/") && asked.Add(1) == 1 {
				r.StatusCode = http.StatusNotFound
			}
		}, "--wait", "10s", "--output", "json")
		if err != nil || report.Checks[0].Result != verify.Late || report.Checks[0].Tries != 2 {
			t.Errorf("one that is right the second time: %v, %+v", err, report)
		}
	})
}

// TestVerifyGoesOn runs clew verify until it is stopped, and reads its metrics.
func TestVerifyGoesOn(t *testing.T) {
	runFor(t, testConfig(t), func(addr map[string]string) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cmd := newRootCommand()
		var log lockedBuffer
		cmd.SetErr(&log)
		cmd.SetArgs([]string{"verify", "--otlp-url", addr["ports.otlp_grpc"], "--url", "http://ann:secret@" + addr["ports.tempo"], "--every", "50ms", "--listen", "127.0.0.1:0"})
		done := make(chan error, 1)
		go func() { done <- cmd.ExecuteContext(ctx) }()
		testwait.Until(t, "rounds are read again", func() bool {
			at := regexp.MustCompile(` metrics=(\S+)`).FindStringSubmatch(log.String())
			if at == nil {
				return false
			}
			res, err := http.Get("http://" + at[1] + "/metrics")
			if err != nil {
				return false
			}
			defer res.Body.Close()
			b, _ := io.ReadAll(res.Body)
			return regexp.MustCompile(`clew_verify_checks_total\{check="trace",result="right"\} \d\d`).Match(b)
		})
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(time.Minute):
			t.Fatal("does not stop")
		}
		if s := log.String(); strings.Contains(s, "ERROR") || strings.Contains(s, "secret") || strings.Count(s, "\n") != 2 {
			t.Errorf("log:\n%s", s)
		}
	})
}

func TestVerifyReportsNoPassword(t *testing.T) {
	runFor(t, testConfig(t), func(addr map[string]string) {
		out, err := clew(t, "verify", "--otlp-url", addr["ports.otlp_grpc"], "--url", "http://ann:secret@"+addr["ports.tempo"]+"/wrong", "--wait", "0")
		if err == nil || !strings.Contains(out, "/wrong/api/") || strings.Contains(out, "secret") {
			t.Errorf("%v\n%s", err, out)
		}
	})
}

func TestVerifyFlags(t *testing.T) {
	nobody, _ := porttest.Closed(t)
	for _, c := range []struct{ args, want string }{
		{"--output xml", "want text or json"}, {"--traces 0", "--traces 0"}, {"--wait -1s", "negative"}, {"--url ftp://none", "--url: want a URL"},
		{"--url " + nobody + " --otlp-url " + nobody + " --retry-for 0s", nobody},
	} {
		cmd := newRootCommand()
		cmd.SetArgs(append([]string{"verify"}, strings.Fields(c.args)...))
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}
