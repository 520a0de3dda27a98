package scale

import (
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"strconv"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
)

// Interval is the time range of a query. Both ends are on step boundaries.
type Interval struct {
	To     time.Time
	Length time.Duration
	Step   time.Duration
}

// Newest returns the last part of the day, as a whole number of steps. A graph has at most 240 steps.
func (d *Day) Newest(length time.Duration) Interval {
	step := max(time.Minute, (length/240 + time.Minute - 1).Truncate(time.Minute))
	return Interval{To: d.to, Length: max(step, length.Truncate(step)), Step: step}
}

// Question is a query that makes up one row of the table.
type Question struct {
	What string
	Port harness.Port
	Path func(Interval) string
	// method is GET if it is empty.
	method, body string
	// follows, if not nil, stands for all other fields. It builds the request from the latest answer of each route, as
	// a link of the web app does. ok is false if those have nothing to follow.
	follows func(latest map[string][]byte) (q Question, ok bool)
	// refusal, if not empty, is a part of the one refusal that a page may get for this request.
	refusal string
	// Check compares the answer with what was sent. truth is nil if that is not known.
	Check func(body []byte, in Interval, truth *dayTruth) error
	// checkListed checks the series that an answer lists, if it has only some.
	checkListed func(body []byte, in Interval) error
	times       int // repetitions; the median is reported
	Heavy       bool
}

// Ranged returns a metrics range query, as a graph sends it. The first point covers the step before it.
func Ranged(query string) func(Interval) string {
	return func(in Interval) string {
		v := url.Values{"q": {query}, "step": {strconv.Itoa(int(in.Step.Seconds()))}}
		v.Set("start", strconv.FormatInt(in.To.Add(in.Step-in.Length).Unix(), 10))
		v.Set("end", strconv.FormatInt(in.To.Unix(), 10))
		return "/api/metrics/query_range?" + v.Encode()
	}
}

// Within returns a request to Tempo's API with a time range.
func Within(path string, params url.Values) func(Interval) string {
	return func(in Interval) string {
		v := url.Values{"start": {strconv.FormatInt(in.To.Add(-in.Length).Unix(), 10)}, "end": {strconv.FormatInt(in.To.Unix(), 10)}}
		for k := range params {
			v.Set(k, params.Get(k))
		}
		return path + "?" + v.Encode()
	}
}

// graphPath asks for the service graph.
func graphPath(in Interval) string {
	return fmt.Sprintf("/api/dependencies?details=true&endTs=%d&lookback=%d", in.To.UnixMilli(), in.Length.Milliseconds())
}

// later shifts the end of a query by one step, to simulate a dashboard refresh.
func later(path func(Interval) string) func(Interval) string {
	return func(in Interval) string {
		in.To = in.To.Add(-in.Step)
		in.Length -= in.Step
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

// Questions returns typical queries of a dashboard and its user.
func Questions() []Question {
	return []Question{
		{What: "`" + rateByService + "`", Port: harness.PortTempo, Path: Ranged(rateByService), Check: checkSeries(sameRates), times: 1, Heavy: true},
		{What: "… refreshed", Port: harness.PortTempo, Path: later(Ranged(rateByService)), times: 3},
		{What: "`{ status = error } | rate()`", Port: harness.PortTempo, Path: Ranged(`{ status = error } | rate()`), Check: checkSeries(sameErrors), times: 1, Heavy: true},
		{What: "`" + p99ByService + "`", Port: harness.PortTempo, Path: Ranged(p99ByService), Check: checkSeries(sameServices), times: 1, Heavy: true},
		{What: "`{ kind = server } | compare({ status = error })`", Port: harness.PortTempo,
			Path: Within("/api/metrics/query", url.Values{"q": {`{ kind = server } | compare({ status = error })`}}), Check: checkSeries(sameCompared), times: 1, Heavy: true},
		{What: "dependencies", Port: harness.PortJaeger, Path: graphPath, Check: checkCalls, times: 1, Heavy: true},
		{What: "… refreshed", Port: harness.PortJaeger, Path: later(graphPath), times: 3},
		{What: "`" + rateOfRoots + "`", Port: harness.PortTempo, Path: Ranged(rateOfRoots), times: 1, Heavy: true},
		{What: "… refreshed", Port: harness.PortTempo, Path: later(Ranged(rateOfRoots)), times: 3},
		{What: "`" + rateBelow + "`", Port: harness.PortTempo, Path: Ranged(rateBelow), times: 1, Heavy: true},
		{What: "… refreshed", Port: harness.PortTempo, Path: later(Ranged(rateBelow)), times: 3},
		{What: slowestTraces, Port: harness.PortTempo, Path: Within("/api/search", url.Values{"q": {`{} | order by duration desc`}}), times: 1, Heavy: true},
		{What: "values of `span.user.id`", Port: harness.PortTempo, Path: Within("/api/v2/search/tag/span.user.id/values", url.Values{"limit": {"10000000"}}), Check: checkUsers, times: 1, Heavy: true},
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
func checkSeries(check func(all []series, in Interval, want *minuteTruth) error) func([]byte, Interval, *dayTruth) error {
	return func(body []byte, in Interval, truth *dayTruth) error {
		all, err := seriesOf(body)
		want := truth.last(in.Length)
		if err != nil || want == nil {
			return err
		}
		return check(all, in, want)
	}
}

func sameServices(all []series, _ Interval, want *minuteTruth) error {
	if len(all) != len(want.Services) {
		return fmt.Errorf("%d services, and %d sent spans", len(all), len(want.Services))
	}
	return nil
}

func sameRates(all []series, in Interval, want *minuteTruth) error {
	if err := sameServices(all, in, want); err != nil {
		return err
	}
	for _, s := range all {
		name := s.label("resource.service.name")
		if err := about(name, s.sum()*in.Step.Seconds(), want.Services[name]); err != nil {
			return err
		}
	}
	return nil
}

func sameErrors(all []series, in Interval, want *minuteTruth) error {
	return about("errors", sumOf(all)*in.Step.Seconds(), want.Errors)
}

// sameCompared checks that the baseline and the selection add up to all server spans.
func sameCompared(all []series, _ Interval, want *minuteTruth) error {
	sum := 0.0
	for _, s := range all {
		if t := s.label("__meta_type"); (t == "baseline" || t == "selection") && s.label("kind") == "server" {
			sum += s.sum()
		}
	}
	return about("server spans", sum, want.Servers)
}

func checkCalls(body []byte, in Interval, truth *dayTruth) error {
	var answer struct {
		Data []struct {
			Parent, Child, ConnectionType string
			CallCount                     float64
		}
	}
	err := json.Unmarshal(body, &answer)
	want := truth.last(in.Length)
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

func checkUsers(body []byte, in Interval, truth *dayTruth) error {
	n, err := Listed("tagValues")(body)
	if err != nil || truth == nil {
		return err
	}
	return about("users", float64(n), int64(truth.usersOf(in.Length)))
}
