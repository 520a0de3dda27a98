package integration

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// Of ten requests, three are refused with the error status, and one fails without it. Only what counts requests goes by
// the outcome. The names that other programs use go by the status.
func TestStatusKeepsItsMeaning(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, t.TempDir(), "--set", "limits.metrics.collector_names=true")
	end := time.Now().Truncate(time.Minute)
	batch := spans.New()
	for i, code := range []int{404, 404, 404, 500, 200, 200, 200, 200, 200, 200} {
		batch.Add(spans.Span{
			Trace: spans.TraceID(uint64(1 + i)), ID: spans.ID(1), Service: "shop", Name: "GET /cart", Kind: ptrace.SpanKindServer,
			Start: end.Add(-150 * time.Second), Duration: time.Millisecond, Status: spans.ErrorIf(code == 404),
			Attributes: spans.Attributes{"http.request.method": "GET", "http.response.status_code": code},
		})
	}
	res, err := http.Post("http://"+p.OTLPHTTP+"/v1/traces", "application/x-protobuf", bytes.NewReader(batch.OTLP()))
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	seconds := fmt.Sprintf("&start=%d&end=%d", end.Unix()-600, end.Unix())
	micros := fmt.Sprintf("&start=%d&end=%d", end.Add(-10*time.Minute).UnixMicro(), end.UnixMicro())
	traceQL := func(filter string) string {
		return p.Tempo + "/api/metrics/query?q=" + url.QueryEscape(filter+" | count_over_time()") + seconds
	}
	increase := func(series string) string {
		return fmt.Sprintf("%s/prometheus/api/v1/query?time=%d&query=%s", p.Tempo, end.Unix(), url.QueryEscape("sum(increase("+series+"[10m]))"))
	}
	const errorStatus = `{status_code="STATUS_CODE_ERROR"}`
	const refusedTraces = `^\{"data":\[(\{"traceID":"0*[123]".*){3}"total":[03],`
	for address, want := range map[string]string{
		p.Jaeger + "/api/clew/services?" + micros: `"calls":10,"errors":1,"refused":3,`,
		traceQL(`{ span:outcome = "failed" }`):    `"value":1\b`,

		traceQL("{ status = error }"):                             `"value":3\b`,
		increase("traces_spanmetrics_calls_total" + errorStatus):  `,"3"\]`,
		increase("traces_span_metrics_calls_total" + errorStatus): `,"3"\]`,
		increase("traces_service_graph_request_failed_total"):     `,"3"\]`,

		p.Jaeger + "/api/traces?service=shop&tags=" + url.QueryEscape(`{"error":"true"}`) + micros:                         refusedTraces,
		p.Jaeger + fmt.Sprintf("/api/metrics/errors?service=shop&ratePer=600000&lookback=60000&endTs=%d", end.UnixMilli()): `"doubleValue":0\.3\b`,
	} {
		if _, body := harness.Get(t, "http://"+address); !regexp.MustCompile(want).Match(body) {
			t.Errorf("%s lacks %s: %.600s", address, want, body)
		}
	}
}
