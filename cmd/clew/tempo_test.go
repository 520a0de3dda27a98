package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestStreamingDoors asks for tags over gRPC: on the port of Tempo's HTTP API, and on
// that for gRPC alone.
func TestStreamingDoors(t *testing.T) {
	c := testConfig(t)
	out := runFor(t, c, func(addr map[string]string) {
		for _, port := range []string{"ports.tempo", "ports.tempo_grpc"} {
			conn, err := grpc.NewClient(addr[port], grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/"+tempoapi.StreamingService+"/SearchTagsV2")
			if err != nil {
				t.Fatalf("%s: %v", port, err)
			}
			var scope, names emptypb.Empty // what it does not know it keeps
			scope.ProtoReflect().SetUnknown([]byte("\x0a\x09intrinsic"))
			if err := s.SendMsg(&scope); err != nil {
				t.Fatalf("%s: %v", port, err)
			}
			s.CloseSend()
			if err := s.RecvMsg(&names); err != nil || !strings.Contains(string(names.ProtoReflect().GetUnknown()), "rootServiceName") {
				t.Errorf("%s: %v, %v", port, &names, err)
			}
			if err := s.RecvMsg(&names); !errors.Is(err, io.EOF) {
				t.Errorf("%s: the stream goes on: %v", port, err)
			}
		}
		resp, err := http.Get("http://" + addr["ports.tempo"] + "/status/services")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, _ := io.ReadAll(resp.Body); resp.StatusCode != 200 || !strings.HasPrefix(string(body), "[") {
			t.Errorf("services: %d %s", resp.StatusCode, body)
		}
	})
	if strings.Contains(out, "panic") {
		t.Error(out)
	}
}

func TestCancelQuery(t *testing.T) {
	runFor(t, testConfig(t), func(addr map[string]string) {
		url := "http://" + addr["ports.tempo"] + "/status/queries"
		if code, body := fetch(t, url); code != 200 || strings.TrimSpace(body) != "[]" {
			t.Errorf("queries: %d %s", code, body)
		}
		for form, want := range map[string]int{"id=1": 404, "id=x": 400, "": 400} {
			if code, body := send(t, "POST", url, form, "Content-Type", "application/x-www-form-urlencoded"); code != want {
				t.Errorf("cancel %q: %d %s, want %d", form, code, body, want)
			}
		}
	})
}

// TestOddRequests sends Tempo's API parameters of all kinds, good and bad, over spans of
// a load: each is answered, or refused with the name of a parameter.
func TestOddRequests(t *testing.T) {
	rounds := effort.Rounds(t, 400, 400, 50_000)
	seed := testseed.New(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	pick := func(list []string) string { return list[rnd.IntN(len(list))] }
	paths := []string{
		"/api/search", "/api/search", "/api/search", "/api/search/tags", "/api/v2/search/tags", "/api/search/tag/service.name/values", "/api/search/tag/a%20b/values",
		"/api/v2/search/tag/resource.service.name/values", "/api/v2/search/tag/status/values", "/api/v2/search/tag/%3D/values", "/api/v2/search/tag/.n%2522/values",
		"/api/metrics/query_range", "/api/metrics/query", "/api/traces/1", "/api/v2/traces/x", "/api/v2/traces/1", "/status/services",
	}
	names := []string{"q", "q", "q", "query", "start", "end", "limit", "spss", "step", "since", "tags", "minDuration", "maxDuration", "scope", "exemplars", "maxSeries", "next", "explain", "completeness", "keep_hierarchy", "match_depth", "x"}
	now := time.Now().Unix()
	values := []string{
		"", "0", "1", "-1", "x", "true", "1e9", "18446744073709551615", "99999999999999999999", "1s", "1h", "5d", "0.5", "NaN", "\x00", "\xff", "%", "a=b", `a="`, "span", "intrinsic",
		fmt.Sprint(now), fmt.Sprint(now - 3600), fmt.Sprint(now + 60), "2026-01-02T03:04:05Z", "9999-01-01T00:00:00Z", strings.Repeat("9", 5000), strings.Repeat("(", 5000),
		"{}", "{", "{} | rate()", "{ status = error }", "{ duration > 1ms } >> { kind = client }", "{ .n =~ `(a*)*b` }", "{} | by(resource.service.name) | count() > 1",
		"{} | quantile_over_time(duration, .9, 2)", "{} | histogram_over_time(duration) by (name)", "{} | rate() by (status) | topk(2)", "({} | rate()) / ({} | count_over_time())",
		"{} | compare({ status = error })", "{} | select(.a, event:name) | order by duration limit 3", "{ 1 / 0 = 1 }", "{ -.n ^ 1e308 > 0 }", "{ parent.name = name }",
	}
	runFor(t, testConfig(t), func(addr map[string]string) {
		pushSpans(t, addr["ports.otlp_http"], "", 200)
		codes := map[int]int{}
		for range rounds {
			v := url.Values{}
			for range rnd.IntN(5) {
				v.Add(pick(names), pick(values))
			}
			target := pick(paths) + "?" + v.Encode()
			code, body := fetch(t, "http://"+addr["ports.tempo"]+target)
			codes[code]++
			if code != 200 && code != 404 && (code != 400 || !strings.HasPrefix(body, "parameter ")) {
				t.Errorf("%.300s: %d %.300s", target, code, body)
			}
		}
		if codes[200] < rounds/10 || codes[400] < rounds/10 {
			t.Errorf("statuses %v: the requests are not odd, or too odd", codes)
		}
	})
}

// TestPages goes through all traces page by page, in two orders: together they are the
// whole answer.
func TestPages(t *testing.T) {
	runFor(t, testConfig(t), func(addr map[string]string) {
		var spans []string // four at the same time, each in a trace of its own
		for i := range 40 {
			start := time.Now().Truncate(time.Minute).Add(time.Duration(i/4) * time.Second).UnixNano()
			spans = append(spans, fmt.Sprintf(`{"traceId":"%032x","spanId":"%016x","name":"x","startTimeUnixNano":"%d","endTimeUnixNano":"%d"}`, 100-i, 1, start, start+int64(i%5)*1e6))
		}
		body := `{"resourceSpans":[{"scopeSpans":[{"spans":[` + strings.Join(spans, ",") + `]}]}]}`
		if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", body, "Content-Type", "application/json"); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
		page := func(query, parameters string) (ids []string, next string) {
			resp, err := http.Get("http://" + addr["ports.tempo"] + "/api/search?q=" + url.QueryEscape(query) + "&" + parameters)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			var found struct{ Traces []struct{ TraceID string } }
			if err := json.NewDecoder(resp.Body).Decode(&found); err != nil || resp.StatusCode != 200 {
				t.Fatalf("%s: %d %v", parameters, resp.StatusCode, err)
			}
			for _, tr := range found.Traces {
				ids = append(ids, tr.TraceID)
			}
			return ids, resp.Header.Get("Clew-Next")
		}
		for _, query := range []string{`{ name = "x" }`, `{ name = "x" } | order by duration`} {
			whole, next := page(query, "limit=1000")
			if len(whole) != 40 || next != "" {
				t.Fatalf("%s: %d traces, next %q", query, len(whole), next)
			}
			var joined []string
			for pages := 0; pages == 0 || next != ""; pages++ {
				var ids []string
				if ids, next = page(query, "limit=7&next="+next); pages > len(whole) {
					t.Fatalf("%s: the pages have no end", query)
				}
				joined = append(joined, ids...)
			}
			if !slices.Equal(joined, whole) {
				t.Errorf("%s: pages:\n%v\nwhole:\n%v", query, joined, whole)
			}
		}
	})
}
