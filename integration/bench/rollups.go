package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/clewtrace/clew/loadgen"
)

// timeRange is a period of traffic that is stored in a given number of unmerged blocks.
type timeRange struct {
	name         string
	length, step time.Duration // step is the resolution of graphs
	blocks       int64
}

var timeRanges = []timeRange{{"hour", time.Hour, time.Minute, 4}, {"weeks", 14 * 24 * time.Hour, time.Hour, 1000}}

// stretchSpans is the number of spans per timeRange if -spans is not set.
const stretchSpans = 4_000_000

// rollupsPart measures dashboard queries that use rollups, first in a newly started process and then warm.
func rollupsPart(l *lab, out io.Writer) error {
	fmt.Fprintf(out, "\nMachine: %s. Answers are compared with what was sent.\n\n| data | query | first (CPU) | warm (CPU) | answers |\n|---|---|---|---|---|\n", describeMachine(l.dir))
	for _, of := range timeRanges {
		d := &day{l: l, dir: filepath.Join(cmp.Or(l.data, l.dir), of.name), length: of.length}
		err := d.findOrMake(of)
		if err == nil {
			err = d.askMinutes(of, out)
		}
		if d.close(); err != nil {
			return err
		}
	}
	return nil
}

func (d *day) findOrMake(of timeRange) (err error) {
	if d.truth, err = readTruth(d.dir); err == nil && d.truth == nil {
		err = d.makeStretch(of)
	}
	if err == nil {
		d.to = d.truth.To
	}
	return err
}

// makeStretch sends the traffic of a fleet, with late spans, retries and pauses.
func (d *day) makeStretch(of timeRange) error {
	to, spans := d.l.began.Truncate(of.step), cmp.Or(d.l.dataSize, stretchSpans)
	d.truth = newDayTruth(d.l.seed, to, of.length)
	gen, err := loadgen.New(d.l.config(&traffic{seed: d.l.seed, spans: spans, watch: d.truth.watch, window: of.length - 2*time.Minute, end: to.Add(-time.Minute), fleet: true}))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d.dir, 0o755); err != nil {
		return err
	}
	s, err := d.l.newServer(d.dir, noMerges...)
	if err != nil {
		return err
	}
	defer s.kill()
	sent, blocks := int64(0), int64(1)
	for req, ok := gen.Next(nil); ok; req, ok = gen.Next(req.Body) {
		if err := s.post(req.Body); err != nil {
			return err
		}
		if !req.Retry {
			sent += int64(req.Spans)
		}
		if blocks < of.blocks && sent >= blocks*spans/of.blocks {
			if err := s.build(d.l.ctx); err != nil {
				return err
			}
			blocks++
		}
	}
	if d.truth.Outside > 0 {
		return fmt.Errorf("%d spans lie outside of the time", d.truth.Outside)
	}
	if err := s.flush(d.l.ctx); err != nil {
		return err
	}
	if _, err := s.stop(); err != nil {
		return err
	}
	return d.truth.save(d.dir)
}

// post pushes an OTLP request.
func (s *server) post(body []byte) error {
	resp, err := s.client.Post(s.url(portOTLPHTTP, "/v1/traces"), "application/x-protobuf", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = &statusError{resp.StatusCode, "/v1/traces", answer}
	}
	return err
}

func (d *day) askMinutes(of timeRange, out io.Writer) error {
	if err := d.restart(); err != nil {
		return err
	}
	t, in := &scaleTable{day: d}, interval{to: d.to, length: of.length, step: of.step}
	var failed error
	for _, q := range minuteQuestions() {
		q.times = 1
		first, firstCPU, err := t.cell(d, q, in)
		q.times = 51
		warm, warmCPU, again := t.cell(d, q, in)
		verdict := "right"
		if err = errors.Join(err, again); err != nil {
			verdict, failed = firstLine(err.Error()), errors.Join(failed, err)
		}
		fmt.Fprintf(out, "| %s, %.3g M spans, %d blocks | %s | %s (%s) | %s (%s) | %s |\n", shortTime(of.length), float64(d.truth.last(of.length).Spans)/1e6, of.blocks,
			q.what, seconds(first), seconds(firstCPU), seconds(warm), seconds(warmCPU), verdict)
	}
	return failed
}

func minuteQuestions() []question {
	calls := func(m *minuteTruth) int64 { return m.Spans }
	return []question{
		{what: "rate by service, a graph", port: portTempo, path: promGraph(`sum by (service) (rate(traces_spanmetrics_calls_total[%s]))`), check: checkRates(calls)},
		{what: "errors by service, a graph", port: portTempo, path: promGraph(`sum by (service) (rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[%s]))`),
			check: checkRates(func(m *minuteTruth) int64 { return m.Errors })},
		{what: "p95 by service, a graph", port: portTempo, path: promGraph(`histogram_quantile(0.95, sum by (service, le) (rate(traces_spanmetrics_latency_bucket[%s])))`), check: checkQuantiles},
		{what: "p95 by service, of all the time", port: portTempo, path: promInstant(`histogram_quantile(0.95, sum by (service, le) (rate(traces_spanmetrics_latency_bucket[%s])))`), check: checkQuantiles},
		{what: "the service graph, with latencies", port: portJaeger, path: graphPath, check: checkCalls},
		{what: "… as Grafana asks for it", port: portTempo, path: promInstant(`sum by (client, server) (rate(traces_service_graph_request_total{connection_type=""}[%s]))`), check: checkDirectCalls},
	}
}

// promGraph returns a PromQL range query whose range selector is one step.
func promGraph(query string) func(interval) string {
	return func(in interval) string {
		return "/prometheus/api/v1/query_range?" + url.Values{"query": {fmt.Sprintf(query, promDuration(in.step))}, "step": {promDuration(in.step)},
			"start": {strconv.FormatInt(in.to.Add(in.step-in.length).Unix(), 10)}, "end": {strconv.FormatInt(in.to.Unix(), 10)}}.Encode()
	}
}

// promInstant returns a PromQL instant query whose range selector covers the whole interval.
func promInstant(query string) func(interval) string {
	return func(in interval) string {
		return "/prometheus/api/v1/query?" + url.Values{"query": {fmt.Sprintf(query, promDuration(in.length))}, "time": {strconv.FormatInt(in.to.Unix(), 10)}}.Encode()
	}
}

func promDuration(d time.Duration) string { return fmt.Sprintf("%.0fs", d.Seconds()) }

// promSum returns the number of series in a Prometheus API response, and the sum of their values.
func promSum(body []byte) (series int, sum float64, err error) {
	var answer struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  []any
				Values [][]any
			}
		}
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return 0, 0, err
	}
	for _, s := range answer.Data.Result {
		if client := s.Metric["client"]; client != "" && client == s.Metric["server"] {
			continue // the expected counts exclude a service's calls to itself
		}
		for _, sample := range append(s.Values, s.Value) {
			if len(sample) == 2 {
				v, _ := strconv.ParseFloat(fmt.Sprint(sample[1]), 64)
				sum += v
			}
		}
	}
	return len(answer.Data.Result), sum, nil
}

func checkRates(want func(*minuteTruth) int64) func([]byte, interval, *dayTruth) error {
	return func(body []byte, in interval, truth *dayTruth) error {
		_, sum, err := promSum(body)
		return errors.Join(err, about("spans", sum*in.step.Seconds(), want(truth.last(in.length))))
	}
}

func checkQuantiles(body []byte, in interval, truth *dayTruth) error {
	n, _, err := promSum(body)
	return errors.Join(err, about("services", float64(n), int64(len(truth.last(in.length).Services))))
}

func checkDirectCalls(body []byte, in interval, truth *dayTruth) error {
	_, sum, err := promSum(body)
	return errors.Join(err, about("calls", sum*in.length.Seconds(), truth.last(in.length).Calls))
}
