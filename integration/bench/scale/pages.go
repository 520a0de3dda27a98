package scale

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/fortnight"
	"github.com/clewtrace/clew/integration/bench/harness"
)

// This file has the requests that the pages in frontend/ui/src send.

// plain returns a request of the web app without a time range. params alternate between names and values.
func plain(route string, params ...string) Question {
	return Question{Port: harness.PortJaeger, Path: func(Interval) string { return route + "?" + valuesOf(params).Encode() }}
}

// timed returns a request of the web app for the time range of a column.
func timed(route string, params ...string) Question {
	return Question{Port: harness.PortJaeger, Path: func(in Interval) string {
		v := valuesOf(params)
		v.Set("start", in.To.Add(-in.Length).UTC().Format(time.RFC3339))
		v.Set("end", in.To.UTC().Format(time.RFC3339))
		return route + "?" + v.Encode()
	}}
}

func valuesOf(params []string) url.Values {
	v := url.Values{}
	for i := 0; i < len(params); i += 2 {
		v.Set(params[i], params[i+1])
	}
	return v
}

// over changes the time range of a request and of its check.
func (q Question) over(change func(Interval) Interval) Question {
	path, check := q.Path, q.Check
	q.Path = func(in Interval) string { return path(change(in)) }
	if check != nil {
		q.Check = func(body []byte, in Interval, truth *dayTruth) error { return check(body, change(in), truth) }
	}
	if listed := q.checkListed; listed != nil {
		q.checkListed = func(body []byte, in Interval) error { return listed(body, change(in)) }
	}
	return q
}

func (q Question) checked(check func(body []byte, in Interval) error) Question {
	q.Check = func(body []byte, in Interval, _ *dayTruth) error { return check(body, in) }
	return q
}

// checkedInPart is like checked, for a check that also holds for an answer that leaves something out and says so.
func (q Question) checkedInPart(check func(body []byte, in Interval) error) Question {
	q.checkListed = check
	return q.checked(check)
}

func atLeastADay(in Interval) Interval { in.Length = max(in.Length, 24*time.Hour); return in }

// atMostADay is the range of the panels that read all spans of an operation. The web app asks for a minute
// less, which the totals by hour could not check.
func atMostADay(in Interval) Interval { in.Length = min(in.Length, 24*time.Hour); return in }

// exploreSeries returns a range query of Explore, which has at most 100 columns.
func exploreSeries(query string) Question {
	return Question{Port: harness.PortJaeger, Path: func(in Interval) string {
		for _, in.Step = range []time.Duration{time.Minute, 15 * time.Minute, 6 * time.Hour} {
			if in.Length/in.Step <= 100 {
				break
			}
		}
		step := in.Step
		if in.To = in.To.Add(step - 1).Truncate(step); in.Length == fortnight.Length {
			in.Length += step // the columns are aligned, and cover the whole range
		}
		in.Length -= step // the first point covers the step before it
		return timed("/tempo/api/metrics/query_range", "q", query, "step", fmt.Sprintf("%.0fs", step.Seconds()), "exemplars", "0").Path(in)
	}}
}

func instant(query string) Question { return timed("/tempo/api/metrics/query", "q", query) }

const weighted = " with (extrapolate=true)"

// ofColumn returns a request about the recent example for the last hour, and else about the old one.
func (b *Billion) ofColumn(request func(fortnight.Example) Question) Question {
	pick := func(in Interval) Question {
		if in.Length < fortnight.Length {
			return request(b.recent)
		}
		return request(b.old)
	}
	q := request(b.recent)
	q.Path = func(in Interval) string { return pick(in).Path(in) }
	if q.Check != nil {
		q.Check = func(body []byte, in Interval, truth *dayTruth) error { return pick(in).Check(body, in, truth) }
	}
	return q
}

// Aims measures the pages that have an aim.
func (b *Billion) Aims(out io.Writer) error {
	start := visitOf("Services, the start page",
		timed("/api/clew/services").checked(b.checkServices),
		timed("/api/clew/findings", "causes", "false").checked(b.checkFindings),
		timed("/api/clew/deployments").checked(checkEmpty("deployments")),
		timed("/api/clew/llm", "exists", "true").over(atLeastADay),
		plain("/api/clew/alerts"), plain("/prometheus/api/v1/objectives"))
	start.aim = []time.Duration{time.Second, 3 * time.Second}
	trace := visitOf("A trace by ID, of the last hour or the first day", b.ofColumn(func(e fortnight.Example) Question {
		return plain("/api/v3/traces/" + e.ID).checked(checkSpans(e))
	}))
	trace.aim = []time.Duration{100 * time.Millisecond, 100 * time.Millisecond}
	pasted := visitOf("A pasted value that one such trace has", b.ofColumn(func(e fortnight.Example) Question {
		return timed("/api/clew/find", "text", e.Order, "limit", "100").checked(checkFound(e))
	}))
	pasted.aim = []time.Duration{2 * time.Second, 2 * time.Second}
	absent := visitOf("A pasted value that no trace has", timed("/api/clew/find", "text", "ord-00000000000x", "limit", "100").checked(checkEmpty("traces")))
	absent.aim = pasted.aim
	return b.table(out, "page", []visit{
		start, visitOf("… the causes of its findings", timed("/api/clew/findings", "causes", "true").checked(b.checkCauses)),
		trace, visitOf("… the traces that link to it", b.ofColumn(linking)),
		pasted, absent,
	})
}

// linking is the search of a trace's tab Related, an hour around the trace.
func linking(e fortnight.Example) Question {
	return timed("/tempo/api/search", "q", fmt.Sprintf("{ link:traceID = %q && trace:id != %[1]q } | select(link:spanID)", e.ID), "limit", "50").checked(checkEmpty("traces")).
		over(func(Interval) Interval { return Interval{To: e.Start.Add(time.Hour), Length: 2 * time.Hour} })
}

// Pages measures all other pages that send requests.
func (b *Billion) Pages(out io.Writer) error {
	service, database := fortnight.ServiceName(fortnight.Failing), fortnight.DatabaseName(0)
	calls := fmt.Sprintf("{ resource.service.name = %q && span:operation = %q && kind = server }", service, fortnight.Operation(fortnight.Failing))
	const byCaller = " by (parent.resource.service.name)"
	return b.table(out, "page", slices.Concat([]visit{
		visitOf("A service",
			timed("/api/clew/services", "service", service).checked(b.checkServices),
			timed("/api/clew/findings", "causes", "false").checked(b.checkFindings),
			timed("/api/clew/deployments"), plain("/api/clew/alerts", "service", service),
			timed("/api/clew/versions", "service", service).checked(b.checkVersions),
			timed("/api/clew/graph", "service", service).checked(b.checkCallers),
			timed("/api/clew/search", "service", service, "sort", "slowest", "limit", "5").checked(b.checkSlowest(5, fortnight.Failing))),
		visitOf("… one of its operations",
			instant(calls+" | count_over_time()"+byCaller).checked(b.checkSum(serversOfFailing)).over(atMostADay),
			instant(calls+" | { status = error } | count_over_time()"+byCaller).checked(b.checkSum(errorsOfFailing)).over(atMostADay),
			instant(calls+" | quantile_over_time(duration, .95)"+byCaller).over(atMostADay),
			timed("/api/clew/breakdown", "q", calls).checked(b.checkBreakdown).over(atMostADay)),
		visitOf("Breakdown", timed("/api/clew/breakdown", "service", service, "wholeTraces", "false").checked(b.checkBreakdown)),
		visitOf("Errors", timed("/api/clew/errors", "stacks", "true").checkedInPart(b.checkErrors)),
		visitOf("Map", timed("/api/clew/graph").checked(b.checkGraph)),
		visitOf("A database", timed("/api/clew/statements", "name", database, "kind", "database", "lines", "true", "limit", "100").checkedInPart(b.checkDatabase(database))),
	}, b.explore(), []visit{
		visitOf("Search", plain("/api/v3/services").checked(b.checkNames), timed("/api/clew/operations", "service", service),
			timed("/api/clew/search", "service", service, "limit", "100").checked(b.checkTraces(100, serversOfFailing))),
		visitOf("Compare with a typical trace", b.ofColumn(func(e fortnight.Example) Question {
			return plain("/api/clew/compare", "a", e.ID).checked(b.checkComparison(e))
		})),
		visitOf("Models", timed("/api/clew/llm").checked(checkNoModels)),
		visitOf("Usage", timed("/api/clew/usage").checked(b.checkUsage)),
		visitOf("Past findings, Alerts and Archive", plain("/api/clew/incidents", "limit", "500"), plain("/api/clew/rules"), plain("/api/clew/archive")),
		visitOf("A new alert, with its preview of a week", previewOf(service).checkedInPart(b.checkPreview), timed("/api/clew/services", "service", service).checked(b.checkServices).
			over(func(in Interval) Interval { return atMostADay(atLeastADay(in)) })),
	}))
}

func previewOf(service string) Question {
	q := plain("/api/clew/rules/preview")
	q.post = fmt.Sprintf(`{"name": "Slow", "alert": {"query": %q, "op": ">", "threshold": 0.5, "unit": "seconds", "window": "5m", "for": "10m"}}`,
		fmt.Sprintf("{ resource.service.name = %q } | quantile_over_time(duration, .95)", service))
	return q
}

// explore returns the page Explore without a query, and then with each of its panels.
func (b *Billion) explore() []visit {
	const heat, by = "{ } | histogram_over_time(duration) by (status)", " by (resource.service.name"
	page := visitOf("Explore", timed("/api/clew/totals").checked(b.checkTotals), exploreSeries(heat).checked(b.checkSum(storedSpans)),
		timed("/api/clew/deployments"), plain("/api/clew/queries"),
		timed("/tempo/api/search", "q", "{ } | select(resource.service.name, status, statusMessage)", "limit", "25", "spss", "1").checked(b.checkTraces(25, roots)))
	page.stages = append(page.stages, []Question{exploreSeries(heat + weighted).checked(b.checkSum(weightedSpans))})

	services, _ := b.data.Last(b.Length)
	busiest := make([]int, len(services))
	for s := range busiest {
		busiest[s] = s
	}
	slices.SortFunc(busiest, func(x, y int) int { return cmp.Compare(services[y].Spans.Weighted, services[x].Spans.Weighted) })
	busiest = busiest[:21]
	var conditions []string
	for _, s := range busiest {
		conditions = append(conditions, fmt.Sprintf("(resource.service.name = %q)", fortnight.ServiceName(s)))
	}
	theirs := "{ " + strings.Join(conditions, " || ") + " }"
	groups := visit{what: "… grouped by service", stages: [][]Question{
		{instant("{ } | count_over_time()" + by + ") | topk(21)" + weighted).checked(b.checkBusiest)},
		{exploreSeries(theirs + " | count_over_time()" + by + ", status)" + weighted).checked(b.checkSum(weightedSpansOf(busiest))),
			instant(theirs + " | quantile_over_time(duration, .5, .95)" + by + ")" + weighted)},
	}}
	return []visit{page, groups,
		visitOf("… what is different about errors", timed("/api/clew/differences", "q", "{ }", "selection", "{ status = error }", "limit", "50").checked(b.checkDifferences)),
		visitOf("… suggestions", timed("/tempo/api/v2/search/tags", "limit", "2000").checked(b.checkTagNames),
			timed("/tempo/api/v2/search/tag/span.server.address/values", "limit", "500").checked(b.checkAddresses)),
	}
}

// Queries measures the queries of scale.
func (b *Billion) Queries(out io.Writer) error {
	if err := b.startAfresh(nil); err != nil {
		return err
	}
	lookups, err := b.lookups()
	if err != nil {
		return err
	}
	var visits []visit
	for _, q := range append(Questions(), lookups...) {
		switch q.What {
		case "`" + rateByService + "`":
			q.checkListed = b.checkRates(func(t *fortnight.Totals) fortnight.Count { return t.Spans })
		case "`" + p99ByService + "`":
			q = q.checkedInPart(b.checkP99)
		case slowestTraces:
			q = q.checked(b.checkSlowest(20, anyService))
		case newestWithError:
			q = q.checked(b.checkTraces(20, errorsOfFailing))
		case "`" + rateOfRoots + "`":
			q = q.checked(b.checkRate(func(in Interval) int64 { return roots(b.data.Last(in.Length)) }))
		case "`" + rateBelow + "`":
			q = q.checked(b.checkRate(func(in Interval) int64 {
				_, all := b.data.Last(in.Length)
				return all.ErrorsBelow.Stored - b.data.ErrorsBelowEarlier(in.To.Add(-in.Length))
			}))
		}
		visits = append(visits, visitOf(q.What, q))
	}
	// An answer has at most 1,000 series, and advises topk.
	const busiest = rateByService + " | topk(10)"
	visits = append(visits, visitOf("`"+busiest+"`", Question{Port: harness.PortTempo, Path: Ranged(busiest)}))
	return b.table(out, "query", visits)
}
