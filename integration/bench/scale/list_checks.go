package scale

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/fortnight"
)

// This file checks lists: of traces, of names and of values.

const (
	// suggestedValues is how many values the web app asks for.
	suggestedValues = 500
	// leastCounted is the lowest limit at which /api/clew/spans may stop counting.
	leastCounted = 4999
)

func weightedServersOfFailing(services []fortnight.Totals, _ fortnight.Totals) int64 {
	return services[fortnight.Failing].Servers.Weighted
}

func serverErrors(_ []fortnight.Totals, all fortnight.Totals) int64 { return all.ServerErrors.Weighted }

func queriesOf(database string) totalOf {
	return func(services []fortnight.Totals, _ fortnight.Totals) (n int64) {
		for s := range services {
			if fortnight.DatabaseName(s) == database {
				n += services[s].Queries.Weighted
			}
		}
		return n
	}
}

// checkCount checks the spans behind a count that rollups have.
func (b *Billion) checkCount(of totalOf) func([]byte, Interval) error { return b.countCheck(of, false) }

// checkLimitedCount checks a count that needs spans. It may be a lower bound if a limit has stopped the counting, or if
// its range costs too much.
func (b *Billion) checkLimitedCount(of totalOf) func([]byte, Interval) error {
	return b.countCheck(of, true)
}

func (b *Billion) countCheck(of totalOf, limited bool) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		var got struct {
			Spans                     float64
			StoredSpans, StoredTraces int
			AtLeast                   bool
			Traces                    []struct{}
		}
		err := json.Unmarshal(body, &got)
		want := of(b.data.Last(in.Length))
		switch {
		case err != nil:
			return err
		case len(got.Traces) < min(got.StoredTraces, 100):
			return fmt.Errorf("%d of %d traces are listed", len(got.Traces), got.StoredTraces)
		case got.AtLeast && limited && (got.StoredSpans >= leastCounted || in.Length > narrowed) && got.Spans <= float64(want):
			return nil
		}
		return about("spans", got.Spans, want)
	}
}

func (b *Billion) checkErrorsOfFailing(body []byte, in Interval) error {
	var got struct{ Spans float64 }
	err := json.Unmarshal(body, &got)
	services, _ := b.data.Last(in.Length)
	return cmp.Or(err, about("spans with errors", got.Spans, services[fortnight.Failing].Errors.Stored))
}

// checkRequests checks the number of requests in a breakdown of a short time.
func (b *Billion) checkRequests(body []byte, in Interval) error {
	var got struct{ Selection struct{ AllRequests float64 } }
	err := json.Unmarshal(body, &got)
	want := 0.0
	b.eachSpan(in.from(), in.To, func(t *fortnight.Trace, _ int, s *fortnight.Span) {
		if servesFailing(s) {
			want += float64(t.Weight)
		}
	})
	return cmp.Or(err, near("requests", got.Selection.AllRequests, want, sampleTolerance))
}

type listedTraces struct {
	Traces []struct {
		TraceID  string
		Duration float64
	}
}

// checkTracesOfUser checks a search for the user and the service of a trace's root. It compares the last hour.
func (b *Billion) checkTracesOfUser(e fortnight.Example) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		var got listedTraces
		err := json.Unmarshal(body, &got)
		if err != nil || len(got.Traces) == 100 {
			return cmp.Or(err, errNotChecked)
		}
		missing := map[string]bool{e.ID: true}
		b.eachSpan(in.To.Add(-time.Hour), in.To, func(t *fortnight.Trace, i int, s *fortnight.Span) {
			if i == 0 && t.User == e.User && s.Service == e.Service {
				missing[t.ID] = true
			}
		})
		if in.Length == time.Hour && len(got.Traces) != len(missing) {
			return about("traces", float64(len(got.Traces)), int64(len(missing)))
		}
		for _, t := range got.Traces {
			delete(missing, t.TraceID)
		}
		return sameSet(slices.Collect(maps.Keys(missing)), nil)
	}
}

// checkDurations checks that all listed traces last some time.
func checkDurations(least time.Duration) func([]byte, Interval) error {
	return func(body []byte, _ Interval) error {
		var got listedTraces
		err := json.Unmarshal(body, &got)
		for _, t := range got.Traces {
			if t.Duration < least.Seconds() {
				return fmt.Errorf("trace %s lasts %g s", t.TraceID, t.Duration)
			}
		}
		return err
	}
}

func checkNamesOfRoot(e fortnight.Example) func([]byte, Interval) error {
	return func(body []byte, _ Interval) error {
		var got struct {
			Operation struct{ Service, Name string }
		}
		err := json.Unmarshal(body, &got)
		if err == nil && (got.Operation.Service != fortnight.ServiceName(e.Service) || got.Operation.Name != fortnight.Operation(e.Service)) {
			return fmt.Errorf("the root span is named %+v", got.Operation)
		}
		return err
	}
}

// databases returns the weighted calls of each database that was queried in a time range.
func (b *Billion) databases(in Interval) map[string]int64 {
	calls := map[string]int64{}
	services, _ := b.data.Last(in.Length)
	for s := range services {
		if services[s].Queries.Stored > 0 {
			calls[fortnight.DatabaseName(s)] += services[s].Queries.Weighted
		}
	}
	return calls
}

// checkBusiestDatabases checks the result of topk by server.address.
func (b *Billion) checkBusiestDatabases(body []byte, in Interval) error {
	all, err := seriesOf(body)
	want := b.databases(in)
	for _, s := range all {
		name := s.label("span.server.address")
		if name != "nil" {
			err = cmp.Or(err, about(name, s.sum(), want[name]))
		}
	}
	return err
}

// checkNamedPages checks the dependencies that the search box knows.
func (b *Billion) checkNamedPages(body []byte, in Interval) error {
	var got struct{ Dependencies []struct{ Name string } }
	err := json.Unmarshal(body, &got)
	var names []string
	for _, d := range got.Dependencies {
		if strings.HasPrefix(d.Name, "postgres") {
			names = append(names, d.Name)
		}
	}
	return cmp.Or(err, sameSet(names, slices.Collect(maps.Keys(b.databases(in)))))
}

func valuesIn(body []byte) (values []string, err error) {
	var got struct{ TagValues []struct{ Value string } }
	err = json.Unmarshal(body, &got)
	for _, v := range got.TagValues {
		values = append(values, v.Value)
	}
	return values, err
}

// checkSuggested compares suggestions with the first of all values. Those from a sample only have to exist.
func checkSuggested(body []byte, all []string) error {
	values, err := valuesIn(body)
	if err != nil {
		return err
	}
	slices.Sort(all)
	var said struct{ Completeness struct{ Truncated string } }
	_ = json.Unmarshal(body, &said) // valuesIn has decoded it
	if !strings.Contains(said.Completeness.Truncated, "sample") {
		return sameSet(values, all[:min(len(all), suggestedValues)])
	}
	for _, v := range values {
		_, exists := slices.BinarySearch(all, v)
		if !exists {
			return fmt.Errorf("no span has %q", v)
		}
	}
	if len(values) == 0 && len(all) > 0 {
		return errors.New("the sample has no values")
	}
	return nil
}

func (b *Billion) checkSuggestedServices(body []byte, in Interval) error {
	return checkSuggested(body, slices.Collect(maps.Keys(b.byName(in))))
}

// checkSuggestedUsers checks the values of user.id that contain a text.
func (b *Billion) checkSuggestedUsers(text string) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		var all []string
		firstHour := max(0, int(in.from().Sub(b.data.From)/time.Hour))
		for u, seen := range b.data.Users {
			if int(seen) > firstHour && strings.Contains(fortnight.UserID(u), text) {
				all = append(all, fortnight.UserID(u))
			}
		}
		return checkSuggested(body, all)
	}
}

// checkVerdict fails if a release check has given up. The only version has nothing to be compared with.
func checkVerdict(body []byte, _ Interval) error {
	var got struct{ Reasons []struct{ Text string } }
	err := json.Unmarshal(body, &got)
	for _, r := range got.Reasons {
		if strings.Contains(r.Text, "took longer") || strings.Contains(r.Text, "could not be read") {
			return errors.New(r.Text)
		}
	}
	return err
}
