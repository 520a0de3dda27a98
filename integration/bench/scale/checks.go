package scale

import (
	"bytes"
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

// This file compares the answers of the pages with the generator's totals.

// totalOf selects a number from the totals of a time range.
type totalOf func(services []fortnight.Totals, all fortnight.Totals) int64

func storedSpans(_ []fortnight.Totals, all fortnight.Totals) int64   { return all.Spans.Stored }
func weightedSpans(_ []fortnight.Totals, all fortnight.Totals) int64 { return all.Spans.Weighted }
func roots(_ []fortnight.Totals, all fortnight.Totals) int64         { return all.Roots.Stored }

func serversOfFailing(services []fortnight.Totals, _ fortnight.Totals) int64 {
	return services[fortnight.Failing].Servers.Stored
}

func errorsOfFailing(services []fortnight.Totals, _ fortnight.Totals) int64 {
	return services[fortnight.Failing].ServerErrors.Stored
}

func weightedSpansOf(some []int) totalOf {
	return func(services []fortnight.Totals, _ fortnight.Totals) (n int64) {
		for _, s := range some {
			n += services[s].Spans.Weighted
		}
		return n
	}
}

// byName returns the totals of the services that have spans in a time range.
func (b *Billion) byName(in Interval) map[string]*fortnight.Totals {
	services, _ := b.data.Last(in.Length)
	named := map[string]*fortnight.Totals{}
	for s := range services {
		if services[s].Spans.Stored > 0 {
			named[fortnight.ServiceName(s)] = &services[s]
		}
	}
	return named
}

// checkSum checks the sum of all points of a metrics query.
func (b *Billion) checkSum(of totalOf) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		all, err := seriesOf(body)
		return cmp.Or(err, about("spans", sumOf(all), of(b.data.Last(in.Length))))
	}
}

// checkRates checks each series of a rate by service.
func (b *Billion) checkRates(of func(*fortnight.Totals) fortnight.Count) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		all, err := seriesOf(body)
		want := b.byName(in)
		for _, s := range all {
			name := s.label("resource.service.name")
			err = cmp.Or(err, about(name, s.sum()*in.Step.Seconds(), of(cmp.Or(want[name], &fortnight.Totals{})).Stored))
		}
		return err
	}
}

// checkRate is checkSum for rates.
func (b *Billion) checkRate(want func(Interval) int64) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		all, err := seriesOf(body)
		return cmp.Or(err, about("spans", sumOf(all)*in.Step.Seconds(), want(in)))
	}
}

// checkBusiest checks the result of topk by service.
func (b *Billion) checkBusiest(body []byte, in Interval) error {
	all, err := seriesOf(body)
	if err != nil || len(all) == 0 {
		return cmp.Or(err, errors.New("no series"))
	}
	others, least := b.byName(in), all[0].sum()
	for _, s := range all {
		name := s.label("resource.service.name")
		if others[name] == nil {
			return fmt.Errorf("%q has no spans", name)
		}
		err, least = cmp.Or(err, about(name, s.sum(), others[name].Spans.Weighted)), min(least, s.sum())
		delete(others, name)
	}
	for name, t := range others {
		if float64(t.Spans.Weighted) > least {
			return fmt.Errorf("%s is missing", name)
		}
	}
	return err
}

// callFigures are the calls of a service, an edge or a version.
type callFigures struct {
	Calls, Errors float64
	Stored        *struct{ Calls float64 }
}

func (f *callFigures) check(what string, calls, failed fortnight.Count) error {
	stored := f.Calls
	if f.Stored != nil {
		stored = f.Stored.Calls
	}
	return cmp.Or(about("calls of "+what, f.Calls, calls.Weighted), about("stored calls of "+what, stored, calls.Stored), about("errors of "+what, f.Errors, failed.Weighted))
}

// checkServices checks each listed service, and that the others are counted as omitted.
func (b *Billion) checkServices(body []byte, in Interval) error {
	var got struct {
		Services []struct {
			Name string
			Now  callFigures
		}
		Operations []struct{}
		Omitted    int
	}
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	want := b.byName(in)
	for _, s := range got.Services {
		if t := cmp.Or(want[s.Name], &fortnight.Totals{}); t.Servers.Stored > 0 || t.Spans.Stored == 0 {
			if err := s.Now.check(s.Name, t.Servers, t.ServerErrors); err != nil {
				return err
			}
		}
	}
	if got.Operations != nil {
		return about("services", float64(len(got.Services)), 1)
	}
	// The list also has the services that had calls only in the previous period.
	in.Length *= 2
	if n, most := len(got.Services)+got.Omitted, len(b.byName(in)); n < len(want) || n > most {
		return fmt.Errorf("%d services, and %d have sent spans", n, len(want))
	}
	return nil
}

// clearIncident is the number of errors from which the incident must be found.
const clearIncident = 100

// checkFindings checks that the incident is found, and that nothing else is.
func (b *Billion) checkFindings(body []byte, _ Interval) error {
	var got struct {
		Findings []struct {
			Service, Kind, Title string
			Since                int64
		}
	}
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	for _, f := range got.Findings {
		off := time.UnixMilli(f.Since).Sub(b.to.Add(-fortnight.Incident)).Abs()
		if f.Service != fortnight.ServiceName(fortnight.Failing) || f.Kind != "errors" || off > 5*time.Minute {
			return fmt.Errorf("%d findings, and this one is false: %s", len(got.Findings), f.Title)
		}
	}
	if len(got.Findings) == 0 && errorsOfFailing(b.data.Last(time.Hour)) >= clearIncident {
		return errors.New("the incident is not found")
	}
	return nil
}

func (b *Billion) checkVersions(body []byte, in Interval) error {
	var got struct {
		Versions   []callFigures
		Shortened  bool
		Start, End int64
	}
	if err := json.Unmarshal(body, &got); err != nil || len(got.Versions) > 1 {
		return cmp.Or(err, fmt.Errorf("%d versions", len(got.Versions)))
	}
	got.Versions = append(got.Versions, callFigures{}) // a service without spans has no version
	if got.Shortened {                                 // to whole days
		in.Length = (time.Duration(got.End-got.Start) * time.Millisecond).Round(24 * time.Hour)
	}
	services, _ := b.data.Last(in.Length)
	return got.Versions[0].check("the version", services[fortnight.Failing].Servers, services[fortnight.Failing].ServerErrors)
}

type graphAnswer struct {
	Nodes []struct {
		Name, Kind string
		Now        callFigures
	}
	Edges []struct {
		From, To string
		Now      callFigures
	}
	OmittedEdges int
}

// callsInto adds up the edges from other services into each service.
func (g *graphAnswer) callsInto() map[string]float64 {
	isService, calls := map[string]bool{}, map[string]float64{}
	for _, n := range g.Nodes {
		isService[n.Name] = n.Kind == "service"
	}
	for _, e := range g.Edges {
		if isService[e.From] {
			calls[e.To] += e.Now.Calls
		}
	}
	return calls
}

// checkGraph checks the figures of each service, and the calls into it. Those may be too few only if the
// answer says that it omits edges.
func (b *Billion) checkGraph(body []byte, in Interval) error {
	var got graphAnswer
	if err := json.Unmarshal(body, &got); err != nil || len(got.Edges) == 0 {
		return cmp.Or(err, errors.New("no edges"))
	}
	want, calls := b.byName(in), got.callsInto()
	for _, n := range got.Nodes {
		if t := want[n.Name]; t != nil && t.Servers.Stored > 0 {
			if err := n.Now.check(n.Name, t.Servers, t.ServerErrors); err != nil {
				return err
			}
		}
	}
	for name, t := range want {
		if err := about("calls into "+name, calls[name], t.Calls.Weighted); err != nil && (got.OmittedEdges == 0 || calls[name] > float64(t.Calls.Weighted)) {
			return err
		}
	}
	return nil
}

// checkCallers checks the graph around the service that fails.
func (b *Billion) checkCallers(body []byte, in Interval) error {
	var got graphAnswer
	err := json.Unmarshal(body, &got)
	services, _ := b.data.Last(in.Length)
	return cmp.Or(err, about("calls", got.callsInto()[fortnight.ServiceName(fortnight.Failing)], services[fortnight.Failing].Calls.Weighted))
}

func (b *Billion) checkDatabase(name string) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		var got struct {
			Node       struct{ Now callFigures }
			Statements []struct{ Now callFigures }
			OneIn      float64
			Cut        []string
		}
		err := json.Unmarshal(body, &got)
		var want fortnight.Totals
		services, _ := b.data.Last(in.Length)
		for s := range services {
			if fortnight.DatabaseName(s) == name {
				want.Add(&services[s])
			}
		}
		calls, tolerance := 0.0, 0.0
		for _, s := range got.Statements {
			calls += s.Now.Calls
		}
		if got.OneIn > 0 {
			tolerance = sampleTolerance
		}
		if !strings.Contains(strings.Join(got.Cut, " "), "Only the newest") {
			err = cmp.Or(err, near("calls of the statements", calls, float64(want.Queries.Weighted), tolerance))
		}
		return cmp.Or(err, got.Node.Now.check(name, want.Queries, fortnight.Count{}))
	}
}

func (b *Billion) checkTotals(body []byte, in Interval) error {
	var got struct{ Spans, Errors, StoredSpans float64 }
	err := json.Unmarshal(body, &got)
	_, all := b.data.Last(in.Length)
	return cmp.Or(err, about("spans", got.Spans, all.Spans.Weighted), about("errors", got.Errors, all.Errors.Weighted), about("stored spans", got.StoredSpans, all.Spans.Stored))
}

func (b *Billion) checkDifferences(body []byte, in Interval) error {
	var got struct{ Selected, Rest float64 }
	err := json.Unmarshal(body, &got)
	_, all := b.data.Last(in.Length)
	return cmp.Or(err, about("selected spans", got.Selected, all.Errors.Weighted), about("other spans", got.Rest, all.Spans.Weighted-all.Errors.Weighted))
}

// checkNames checks the list of services against those of the last three days.
func (b *Billion) checkNames(body []byte, _ Interval) error {
	var got struct{ Services []string }
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	for name := range b.byName(Interval{Length: 72 * time.Hour}) {
		if _, found := slices.BinarySearch(got.Services, name); !found {
			return fmt.Errorf("%s is missing", name)
		}
	}
	return nil
}

// checkTraces checks that a search finds as many traces as its limit, or else all that match.
func (b *Billion) checkTraces(limit int64, matching totalOf) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		n, err := Listed("traces")(body)
		if want := min(limit, matching(b.data.Last(in.Length))); err == nil && (int64(n) < want || int64(n) > limit) {
			return fmt.Errorf("%d traces, want %d", n, want)
		}
		return err
	}
}

func checkEmpty(list string) func([]byte, Interval) error { return checkListed(list, 0) }

// checkListed checks the length of a list.
func checkListed(list string, want int64) func([]byte, Interval) error {
	return func(body []byte, _ Interval) error {
		n, err := Listed(list)(body)
		return cmp.Or(err, about(list, float64(n), want))
	}
}

func checkSpans(e fortnight.Example) func([]byte, Interval) error {
	return func(body []byte, _ Interval) error {
		return about("spans of trace "+e.ID, float64(bytes.Count(body, []byte(`"spanId"`))), int64(e.Spans))
	}
}

func checkFound(e fortnight.Example) func([]byte, Interval) error {
	return func(body []byte, _ Interval) error {
		var got struct {
			Traces []struct {
				TraceID string
				Spans   int
			}
		}
		if err := json.Unmarshal(body, &got); err != nil {
			return err
		}
		if len(got.Traces) != 1 || got.Traces[0].TraceID != e.ID || got.Traces[0].Spans != e.Spans {
			return fmt.Errorf("found %v, want trace %s with %d spans", got.Traces, e.ID, e.Spans)
		}
		return nil
	}
}

// checkErrors checks the total and each listed group, and that no group is left out that is more frequent than
// one of them. All server spans fail with one message, and are one group. The calls of each service are another.
func (b *Billion) checkErrors(body []byte, in Interval) error {
	var got struct {
		Spans       float64
		CountedFrom int64
		Groups      []struct {
			Service, Operation, Message string
			Count                       float64
		}
	}
	if err := json.Unmarshal(body, &got); err != nil || got.CountedFrom > 0 {
		return cmp.Or(err, errNotChecked)
	}
	type group struct{ service, operation, message string }
	services, all := b.data.Last(in.Length)
	want := map[group]int64{{message: fortnight.ErrorMessage}: all.ServerErrors.Weighted}
	for s, t := range services {
		want[group{fortnight.ServiceName(s), "GET", ""}] = t.Errors.Weighted - t.ServerErrors.Weighted
	}
	err, rarest := about("spans with errors", got.Spans, all.Errors.Stored), 0.0
	for i, g := range got.Groups {
		key := group{g.Service, g.Operation, ""}
		if g.Message != "" {
			key = group{message: g.Message}
		}
		if err = cmp.Or(err, about(fmt.Sprint(key), g.Count, want[key])); i == 0 || g.Count < rarest {
			rarest = g.Count
		}
		delete(want, key)
	}
	for key, n := range want {
		if float64(n) > rarest {
			return cmp.Or(err, fmt.Errorf("%v with %d errors is missing", key, n))
		}
	}
	return err
}

// checkUsage checks the exact size of the store, and the estimates for the time range and its largest service.
func (b *Billion) checkUsage(body []byte, in Interval) error {
	type size struct {
		Name  string
		Spans float64
	}
	var got struct {
		Total, Blocks size
		By            struct{ Service struct{ Rows []size } }
	}
	if err := json.Unmarshal(body, &got); err != nil || len(got.By.Service.Rows) == 0 {
		return cmp.Or(err, errors.New("no services"))
	}
	_, stored := b.data.Last(b.Length)
	_, all := b.data.Last(in.Length)
	err := cmp.Or(about("spans in blocks", got.Blocks.Spans, stored.Spans.Stored+b.data.Duplicates), near("spans", got.Total.Spans, float64(all.Spans.Stored), 0.01))
	// A service's share is that in the blocks around the time range, which says little about a few spans.
	if largest := got.By.Service.Rows[0]; all.Spans.Stored > 10_000 {
		err = cmp.Or(err, near("spans of "+largest.Name, largest.Spans, float64(cmp.Or(b.byName(in)[largest.Name], &fortnight.Totals{}).Spans.Stored), sampleTolerance))
	}
	return err
}

// checkNoModels checks the page Models. Lean spans have no calls of language models.
func checkNoModels(body []byte, _ Interval) error {
	var got struct {
		Total struct{ Calls float64 }
		By    map[string]struct{ Count float64 }
	}
	if err := json.Unmarshal(body, &got); err != nil || len(got.By) == 0 {
		return cmp.Or(err, errors.New("no tables"))
	}
	return cmp.Or(about("calls", got.Total.Calls, 0), about("models", got.By["model"].Count, 0))
}

// checkTagNames checks the names of the attributes.
func (b *Billion) checkTagNames(body []byte, _ Interval) error {
	var got struct {
		Scopes []struct {
			Name string
			Tags []string
		}
	}
	err := json.Unmarshal(body, &got)
	var names []string
	for _, s := range got.Scopes {
		for _, tag := range s.Tags {
			if s.Name != "intrinsic" {
				names = append(names, s.Name+"."+tag)
			}
		}
	}
	return cmp.Or(err, sameSet(names, []string{"resource.service.name", "resource.service.version", "span.db.system.name", "span.http.response.status_code",
		"span.order.id", "span.server.address", "span.user.id"}))
}

// checkAddresses checks the values of server.address, which are the databases that were queried.
func (b *Billion) checkAddresses(body []byte, in Interval) error {
	values, err := valuesIn(body)
	return cmp.Or(err, sameSet(values, slices.Collect(maps.Keys(b.databases(in)))))
}

func sameSet(got, want []string) error {
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		return fmt.Errorf("%v, want %v", got, want)
	}
	return nil
}
