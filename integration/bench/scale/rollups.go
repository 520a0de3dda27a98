package scale

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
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

// RollupsPart measures dashboard queries that use rollups, first in a newly started process and then warm.
func RollupsPart(l *harness.Rig, out io.Writer) error {
	fmt.Fprintf(out, "\nMachine: %s. Answers are compared with what was sent.\n\n| data | query | first (CPU) | warm (CPU) | answers |\n|---|---|---|---|---|\n", host.Describe(l.Dir))
	for _, of := range timeRanges {
		d := &Day{l: l, dir: filepath.Join(cmp.Or(l.Data, l.Dir), of.name), Length: of.length}
		err := d.findOrMake(of)
		if err == nil {
			err = d.askMinutes(of, out)
		}
		if d.Close(); err != nil {
			return err
		}
	}
	return nil
}

func (d *Day) findOrMake(of timeRange) (err error) {
	if d.Truth, err = readTruth(d.dir); err == nil && d.Truth == nil {
		err = d.makeStretch(of)
	}
	if err == nil {
		d.to = d.Truth.To
	}
	return err
}

// makeStretch sends the traffic of a fleet, with late spans, retries and pauses.
func (d *Day) makeStretch(of timeRange) error {
	to, spans := d.l.Began.Truncate(of.step), cmp.Or(d.l.DataSize, stretchSpans)
	d.Truth = newDayTruth(d.l.Seed, to, of.length)
	gen, err := loadgen.New(d.l.Config(&harness.Traffic{Seed: d.l.Seed, Spans: spans, Watch: d.Truth.watch, Window: of.length - 2*time.Minute, End: to.Add(-time.Minute), Fleet: true}))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d.dir, 0o755); err != nil {
		return err
	}
	s, err := d.l.NewServer(d.dir, harness.NoMerges...)
	if err != nil {
		return err
	}
	defer s.Kill()
	sent, blocks := int64(0), int64(1)
	for req, ok := gen.Next(nil); ok; req, ok = gen.Next(req.Body) {
		if err := s.Post(req.Body); err != nil {
			return err
		}
		if !req.Retry {
			sent += int64(req.Spans)
		}
		if blocks < of.blocks && sent >= blocks*spans/of.blocks {
			if err := s.Build(d.l.Ctx); err != nil {
				return err
			}
			blocks++
		}
	}
	if d.Truth.Outside > 0 {
		return fmt.Errorf("%d spans lie outside of the time", d.Truth.Outside)
	}
	if err := s.Flush(d.l.Ctx); err != nil {
		return err
	}
	if _, err := s.Stop(); err != nil {
		return err
	}
	return d.Truth.save(d.dir)
}

func (d *Day) askMinutes(of timeRange, out io.Writer) error {
	if err := d.restart(); err != nil {
		return err
	}
	t, in := &queryTable{day: d}, Interval{To: d.to, Length: of.length, Step: of.step}
	var failed error
	for _, q := range minuteQuestions() {
		v := visitOf(q.What, q)
		first := d.visit(&v, in)
		v.times = 51
		warm, err := t.repeat(d, &v, in, false)
		if err != nil {
			return err
		}
		err = errors.Join(first.fault, warm.fault)
		if first.partial || warm.partial {
			err = errors.Join(err, ErrIncomplete)
		}
		verdict := "right"
		if err != nil {
			verdict, failed = harness.FirstLine(err.Error()), errors.Join(failed, err)
		}
		fmt.Fprintf(out, "| %s, %.3g M spans, %d blocks | %s | %s (%s) | %s (%s) | %s |\n", shortTime(of.length), float64(d.Truth.last(of.length).Spans)/1e6, of.blocks,
			q.What, harness.Seconds(first.took), harness.Seconds(first.cpu), harness.Seconds(warm.took), harness.Seconds(warm.cpu), verdict)
	}
	return failed
}

func minuteQuestions() []Question {
	calls := func(m *minuteTruth) int64 { return m.Spans }
	return []Question{
		{What: "rate by service, a graph", Port: harness.PortTempo, Path: promGraph(`sum by (service) (rate(traces_spanmetrics_calls_total[%s]))`), Check: checkRates(calls)},
		{What: "errors by service, a graph", Port: harness.PortTempo, Path: promGraph(`sum by (service) (rate(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR"}[%s]))`),
			Check: checkRates(func(m *minuteTruth) int64 { return m.Errors })},
		{What: "p95 by service, a graph", Port: harness.PortTempo, Path: promGraph(`histogram_quantile(0.95, sum by (service, le) (rate(traces_spanmetrics_latency_bucket[%s])))`), Check: checkQuantiles},
		{What: "p95 by service, of all the time", Port: harness.PortTempo, Path: promInstant(`histogram_quantile(0.95, sum by (service, le) (rate(traces_spanmetrics_latency_bucket[%s])))`), Check: checkQuantiles},
		{What: "the service graph, with latencies", Port: harness.PortJaeger, Path: graphPath, Check: checkCalls},
		{What: "… as Grafana asks for it", Port: harness.PortTempo, Path: promInstant(`sum by (client, server) (rate(traces_service_graph_request_total{connection_type=""}[%s]))`), Check: checkDirectCalls},
	}
}

// promGraph returns a PromQL range query whose range selector is one step.
func promGraph(query string) func(Interval) string {
	return func(in Interval) string {
		return "/prometheus/api/v1/query_range?" + url.Values{"query": {fmt.Sprintf(query, promDuration(in.Step))}, "step": {promDuration(in.Step)},
			"start": {strconv.FormatInt(in.To.Add(in.Step-in.Length).Unix(), 10)}, "end": {strconv.FormatInt(in.To.Unix(), 10)}}.Encode()
	}
}

// promInstant returns a PromQL instant query whose range selector covers the whole interval.
func promInstant(query string) func(Interval) string {
	return func(in Interval) string {
		return "/prometheus/api/v1/query?" + url.Values{"query": {fmt.Sprintf(query, promDuration(in.Length))}, "time": {strconv.FormatInt(in.To.Unix(), 10)}}.Encode()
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

func checkRates(want func(*minuteTruth) int64) func([]byte, Interval, *dayTruth) error {
	return func(body []byte, in Interval, truth *dayTruth) error {
		_, sum, err := promSum(body)
		return errors.Join(err, about("spans", sum*in.Step.Seconds(), want(truth.last(in.Length))))
	}
}

func checkQuantiles(body []byte, in Interval, truth *dayTruth) error {
	n, _, err := promSum(body)
	return errors.Join(err, about("services", float64(n), int64(len(truth.last(in.Length).Services))))
}

func checkDirectCalls(body []byte, in Interval, truth *dayTruth) error {
	_, sum, err := promSum(body)
	return errors.Join(err, about("calls", sum*in.Length.Seconds(), truth.last(in.Length).Calls))
}
