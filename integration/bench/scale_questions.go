package main

import (
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"time"
)

// interval is the time range of a query. Both ends are on step boundaries.
type interval struct {
	to     time.Time
	length time.Duration
	step   time.Duration
}

// newest returns the last part of the day, as a whole number of steps. A graph has at most 240 steps.
func (d *day) newest(length time.Duration) interval {
	step := max(time.Minute, (length/240 + time.Minute - 1).Truncate(time.Minute))
	return interval{to: d.to, length: max(step, length.Truncate(step)), step: step}
}

// question is a query that makes up one row of the table.
type question struct {
	what string
	port port
	path func(interval) string
	post string // the body, if the request is a POST
	// check compares the answer with what was sent. truth is nil if that is not known.
	check func(body []byte, in interval, truth *dayTruth) error
	// checkListed checks the series that an answer lists, if it has only some.
	checkListed func(body []byte, in interval) error
	times       int // repetitions; the median is reported
	heavy       bool
}

// ranged returns a metrics range query, as a graph sends it. The first point covers the step before it.
func ranged(query string) func(interval) string {
	return func(in interval) string {
		v := url.Values{"q": {query}, "step": {strconv.Itoa(int(in.step.Seconds()))}}
		v.Set("start", strconv.FormatInt(in.to.Add(in.step-in.length).Unix(), 10))
		v.Set("end", strconv.FormatInt(in.to.Unix(), 10))
		return "/api/metrics/query_range?" + v.Encode()
	}
}

// within returns a request to Tempo's API with a time range.
func within(path string, params url.Values) func(interval) string {
	return func(in interval) string {
		v := url.Values{"start": {strconv.FormatInt(in.to.Add(-in.length).Unix(), 10)}, "end": {strconv.FormatInt(in.to.Unix(), 10)}}
		for k := range params {
			v.Set(k, params.Get(k))
		}
		return path + "?" + v.Encode()
	}
}

// graphPath asks for the service graph.
func graphPath(in interval) string {
	return fmt.Sprintf("/api/dependencies?details=true&endTs=%d&lookback=%d", in.to.UnixMilli(), in.length.Milliseconds())
}

// later shifts the end of a query by one step, to simulate a dashboard refresh.
func later(path func(interval) string) func(interval) string {
	return func(in interval) string {
		in.to = in.to.Add(-in.step)
		in.length -= in.step
		return path(in)
	}
}

const (
	rateByService = `{} | rate() by (resource.service.name)`
	rateOfRoots   = `{ nestedSetParent < 0 } | rate() by (resource.service.name)` // as Traces Drilldown asks
	rateBelow     = `{ kind = server } >> { status = error } | rate() by (resource.service.name)`
	p99ByService  = `{} | quantile_over_time(duration, .99) by (resource.service.name)`
	slowestTraces = "the slowest traces"
	countAll      = `{} | count_over_time()`
)

// questions returns typical queries of a dashboard and its user.
func questions() []question {
	return []question{
		{what: "`" + rateByService + "`", port: portTempo, path: ranged(rateByService), check: checkSeries(sameRates), times: 1, heavy: true},
		{what: "… refreshed", port: portTempo, path: later(ranged(rateByService)), times: 3},
		{what: "`{ status = error } | rate()`", port: portTempo, path: ranged(`{ status = error } | rate()`), check: checkSeries(sameErrors), times: 1, heavy: true},
		{what: "`" + p99ByService + "`", port: portTempo, path: ranged(p99ByService), check: checkSeries(sameServices), times: 1, heavy: true},
		{what: "`{ kind = server } | compare({ status = error })`", port: portTempo,
			path: within("/api/metrics/query", url.Values{"q": {`{ kind = server } | compare({ status = error })`}}), check: checkSeries(sameCompared), times: 1, heavy: true},
		{what: "dependencies", port: portJaeger, path: graphPath, check: checkCalls, times: 1, heavy: true},
		{what: "… refreshed", port: portJaeger, path: later(graphPath), times: 3},
		{what: "`" + rateOfRoots + "`", port: portTempo, path: ranged(rateOfRoots), times: 1, heavy: true},
		{what: "… refreshed", port: portTempo, path: later(ranged(rateOfRoots)), times: 3},
		{what: "`" + rateBelow + "`", port: portTempo, path: ranged(rateBelow), times: 1, heavy: true},
		{what: "… refreshed", port: portTempo, path: later(ranged(rateBelow)), times: 3},
		{what: slowestTraces, port: portTempo, path: within("/api/search", url.Values{"q": {`{} | order by duration desc`}}), times: 1, heavy: true},
		{what: "values of `span.user.id`", port: portTempo, path: within("/api/v2/search/tag/span.user.id/values", url.Values{"limit": {"10000000"}}), check: checkUsers, times: 1, heavy: true},
	}
}

// about returns an error unless two counts are equal within the rounding error of a sum.
func about(what string, got float64, want int64) error {
	if math.Abs(got-float64(want)) > 0.001+1e-9*float64(want) {
		return fmt.Errorf("%s: %.0f, and %d were sent", what, got, want)
	}
	return nil
}

// checkSeries adapts a check that compares decoded series with the spans that were sent. If those are
// unknown, the answer only has to decode.
func checkSeries(check func(all []series, in interval, want *minuteTruth) error) func([]byte, interval, *dayTruth) error {
	return func(body []byte, in interval, truth *dayTruth) error {
		all, err := seriesOf(body)
		want := truth.last(in.length)
		if err != nil || want == nil {
			return err
		}
		return check(all, in, want)
	}
}

func sameServices(all []series, _ interval, want *minuteTruth) error {
	if len(all) != len(want.Services) {
		return fmt.Errorf("%d services, and %d sent spans", len(all), len(want.Services))
	}
	return nil
}

func sameRates(all []series, in interval, want *minuteTruth) error {
	if err := sameServices(all, in, want); err != nil {
		return err
	}
	for _, s := range all {
		name := s.label("resource.service.name")
		if err := about(name, s.sum()*in.step.Seconds(), want.Services[name]); err != nil {
			return err
		}
	}
	return nil
}

func sameErrors(all []series, in interval, want *minuteTruth) error {
	return about("errors", sumOf(all)*in.step.Seconds(), want.Errors)
}

// sameCompared checks that the baseline and the selection add up to all server spans.
func sameCompared(all []series, _ interval, want *minuteTruth) error {
	sum := 0.0
	for _, s := range all {
		if t := s.label("__meta_type"); (t == "baseline" || t == "selection") && s.label("kind") == "server" {
			sum += s.sum()
		}
	}
	return about("server spans", sum, want.Servers)
}

func checkCalls(body []byte, in interval, truth *dayTruth) error {
	var answer struct {
		Data []struct {
			Parent, Child, ConnectionType string
			CallCount                     float64
		}
	}
	err := json.Unmarshal(body, &answer)
	want := truth.last(in.length)
	if err != nil || want == nil {
		return err
	}
	sum := 0.0
	for _, d := range answer.Data {
		if d.Parent != d.Child && d.ConnectionType == "" {
			sum += d.CallCount
		}
	}
	return about("calls", sum, want.Calls)
}

func checkUsers(body []byte, in interval, truth *dayTruth) error {
	n, err := listed("tagValues")(body)
	if err != nil || truth == nil {
		return err
	}
	return about("users", float64(n), int64(truth.usersOf(in.length)))
}
