package clewapi_test

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const wholeDay = 24 * time.Hour

// twoWeeks has a call of checkout in each minute of 14 days, each day by another user. Version 2 has replaced
// version 1 ten days before the end, and is slower.
func twoWeeks(t *testing.T) (l *lab.Lab, end time.Time) {
	l, end = lab.New(t), time.Now().Truncate(time.Hour)
	for n := range 14 * 1440 {
		s := spans.Span{Trace: spans.TraceID(uint64(n + 1)), ID: spans.ID(1), Service: "checkout", Version: "1", Name: "POST /pay", Kind: ptrace.SpanKindServer,
			Start: end.Add(-time.Second - time.Duration(n)*time.Minute), Duration: 20 * time.Millisecond, Attributes: spans.Attributes{"user": fmt.Sprint("u", n/1440)}}
		if n < 10*1440 {
			s.Version, s.Duration = "2", 200*time.Millisecond
		}
		if l.Next.Join(s); (n+1)%1440 == 0 {
			l.Received = s.Start.Add(wholeDay)
			l.AddBlock("shop", 0)
		}
	}
	return l, end
}

// askLong requests a route for the 14 days before a time. params are pairs of a name and a value.
func askLong(api shopAPI, end time.Time, route string, params ...string) (code int, answer map[string]any) {
	v := url.Values{"start": {fmt.Sprint(end.Add(-14 * wholeDay).Unix())}, "end": {fmt.Sprint(end.Unix())}}
	for i := 0; i < len(params); i += 2 {
		v.Set(params[i], params[i+1])
	}
	return api.send("GET", route+"?"+v.Encode(), "shop", "")
}

func TestQuestionsCoverTheRetention(t *testing.T) {
	l, end := twoWeeks(t)
	api := shopAPIOver(t, l.Querier, nil)
	for _, c := range []struct {
		route  string
		params []string
		want   string // in the answer
		times  int
	}{
		{"/api/metrics/query", []string{"q", "{ } | count_over_time() by (span.user)"}, `"value":1440`, 14},
		{"/api/metrics/query", []string{"q", "{ } | count_distinct_over_time(span.user)"}, `"value":14`, 1},
		{"/api/metrics/query_range", []string{"q", `{ span.user != "" } | rate()`, "exemplars", "0"}, `"timestampMs"`, 14*24 + 1}, // a point an hour
		{"/api/clew/differences", []string{"q", "{ }", "selection", "{ duration > 100ms }"}, `"rest":5760,"selected":14400}`, 1},
		{"/api/clew/deployments", nil, `"version":"2"`, 1},
		{"/api/clew/versions", []string{"service", "checkout", "check", "false"}, `"name":"1"`, 1},
		{"/api/clew/versions", []string{"service", "checkout"}, `"baseline":{`, 1},
		{"/api/clew/check", []string{"service", "checkout", "version", "2"}, `"name":"1"`, 1},
	} {
		code, answer := askLong(api, end, c.route, c.params...)
		if text := jsonOf(answer); code != http.StatusOK || strings.Count(text, c.want) < c.times || answer["shortened"] != nil || answer["incomplete"] != nil {
			t.Errorf("%s %v: %d, want %s %d times in %.1500s", c.route, c.params, code, c.want, c.times, text)
		}
	}
}

// TestBaselineBeforeANight has a service with calls from 08:00 to 18:00, whose version 2 began on a morning.
func TestBaselineBeforeANight(t *testing.T) {
	l, end := lab.New(t), time.Now().Truncate(wholeDay).Add(-18*time.Hour) // 06:00
	for _, days := range []int{1, 3} {
		service := fmt.Sprint("since", days)
		for day := 1; day <= 5; day++ {
			for minute := range 600 {
				s := spans.Span{Trace: spans.TraceID(uint64(days*100_000 + day*1000 + minute)), ID: spans.ID(1), Service: service, Version: "1", Name: "GET /", Kind: ptrace.SpanKindServer,
					Start: end.Add(2*time.Hour - time.Duration(day)*wholeDay + time.Duration(minute)*time.Minute), Duration: 20 * time.Millisecond}
				if day <= days {
					s.Version = "2"
				}
				l.Next.Join(s)
			}
		}
	}
	l.AddBlock("shop", 0)
	api := shopAPIOver(t, l.Querier, nil)
	for _, service := range []string{"since1", "since3"} {
		_, answer := askLong(api, end, "/api/clew/versions", "service", service, "start", fmt.Sprint(end.Add(-7*wholeDay).Unix()))
		if text := jsonOf(answer); !strings.Contains(text, `"baseline":{`) || strings.Contains(text, "No earlier version") {
			t.Errorf("%s: %.3000s", service, text)
		}
	}
}

// namesOfBlocks fails if names are asked for with a filter, which reads all spans.
type namesOfBlocks struct{ *querier.Querier }

func (q namesOfBlocks) TagNames(ctx context.Context, id tenant.ID, r *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	if r.Filter != nil {
		return nil, fmt.Errorf("the names of %v were asked for", r.Filter)
	}
	return q.Querier.TagNames(ctx, id, r)
}

func TestModelsExistInAnEnvironment(t *testing.T) {
	l, end := lab.New(t), time.Now().Truncate(time.Hour)
	l.Next.Join(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Service: "chat", Name: "chat", Start: end.Add(-time.Hour), Duration: time.Second,
		Resource: spans.Attributes{"deployment.environment.name": "test"}, Attributes: spans.Attributes{"gen_ai.operation.name": "chat", "gen_ai.request.model": "m"}})
	l.AddBlock("shop", 0)
	api := shopAPIOver(t, namesOfBlocks{l.Querier}, nil)
	for environment, want := range map[string]bool{"test": true, "prod": false} {
		if code, answer := askLong(api, end, "/api/clew/llm", "exists", "true", "environment", environment); code != http.StatusOK || answer["exists"] != want {
			t.Errorf("%s: %d %s", environment, code, jsonOf(answer))
		}
	}
}

// fiveDays has the budget to read the attributes of five days.
type fiveDays struct{ *querier.Querier }

func (q fiveDays) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if len(r.Attributes) > 0 && r.To.Time().Sub(r.From.Time()) > 5*wholeDay {
		return nil, &storage.RequestError{Field: "q", Reason: "would read too much", Offer: 4 * wholeDay}
	}
	return q.Querier.Rollups(ctx, id, r)
}

func TestPagesCoverWhatTheBudgetAllows(t *testing.T) {
	l, end := twoWeeks(t)
	api := shopAPIOver(t, fiveDays{l.Querier}, nil)
	for _, route := range []string{"deployments", "versions"} {
		code, answer := askLong(api, end, "/api/clew/"+route, "service", "checkout")
		if code != http.StatusOK || answer["shortened"] != true || answer["start"] != float64(end.Add(-4*wholeDay).UnixMilli()) {
			t.Errorf("%s: %d %.500s", route, code, jsonOf(answer))
		}
	}
}

// TestPagesKeepTheNewestDay has queriers refuse the whole range, by a limit that the frontend does not know or by its cost.
func TestPagesKeepTheNewestDay(t *testing.T) {
	l, end := twoWeeks(t)
	ofRelease, small := querier.DefaultConfig(), querier.DefaultConfig()
	ofRelease.MaxMetricsRange = wholeDay // the default of 0.6.0
	small.MaxReadBytes, small.CountsCacheBytes = 1, 0
	hours := limits.DefaultConfig()
	hours.Query.MaxMetricsRange = 6 * time.Hour
	own, err := limits.New(hours, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for covered, api := range map[time.Duration]shopAPI{
		wholeDay:      shopAPIOver(t, l.NewQuerier(ofRelease, querier.Options{}), nil),
		6 * time.Hour: shopAPIOver(t, l.NewQuerier(querier.DefaultConfig(), querier.Options{Limits: own}), own),
	} {
		for _, route := range []string{"deployments", "versions"} {
			code, answer := askLong(api, end, "/api/clew/"+route, "service", "checkout")
			if code != http.StatusOK || answer["shortened"] != true || answer["start"] != float64(end.Add(-covered).UnixMilli()) {
				t.Errorf("%s within %v: %d %.500s", route, covered, code, jsonOf(answer))
			}
		}
		_, answer := askLong(api, end, "/api/clew/check", "service", "checkout", "version", "2")
		if since := end.Add(2*time.Minute - covered).UTC().Format(time.RFC3339); answer["verdict"] != "unknown" || !strings.Contains(jsonOf(answer), "only the calls since "+since) {
			t.Errorf("the check within %v: %s", covered, jsonOf(answer))
		}
	}

	api := shopAPIOver(t, l.NewQuerier(small, querier.Options{}), nil)
	window := fmt.Sprintf(";start=%d;end=%d", end.Add(-14*wholeDay).Unix(), end.Unix())
	for _, request := range []string{"/api/metrics/query?q={ } | rate() by (span.user)", "/api/clew/differences?q={ };selection={ duration > 1s }"} {
		w := api.get("shop", request+window, "")
		if w.Code != http.StatusBadRequest || w.Header().Get(frontend.OfferHeader) != "1d" || !strings.Contains(w.Body.String(), "try the last 24 hours of the range") {
			t.Errorf("%s: %d %v %s", request, w.Code, w.Header(), w.Body)
		}
	}
}

// scansFourDays has the budget to scan the spans of four days.
type scansFourDays struct{ *querier.Querier }

func (q scansFourDays) QueryMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	if time.Duration(r.End-r.Start) > 4*wholeDay {
		return nil, &storage.RequestError{Field: "q", Reason: "would read too much", Offer: 4 * wholeDay}
	}
	return q.Querier.QueryMetrics(ctx, id, r)
}

func TestCustomersCoverTheRetentionAsFarAsItsCostAllows(t *testing.T) {
	l, end := twoWeeks(t)
	for days, q := range map[int]frontend.FullQuerier{14: l.Querier, 4: scansFourDays{l.Querier}} {
		code, answer := askLong(shopAPIOver(t, q, nil), end, "/api/clew/customers", "service", "checkout", "attribute", "user")
		isWhole := answer["shortened"] == nil && answer["incomplete"] == nil
		start := float64(end.Add(-time.Duration(days) * wholeDay).UnixMilli())
		if text := jsonOf(answer); code != http.StatusOK || strings.Count(text, `"requests":1440`) != days || isWhole != (days == 14) || answer["start"] != start {
			t.Errorf("with a budget for %d days: %d %.2500s", days, code, text)
		}
	}
}
