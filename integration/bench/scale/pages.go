package scale

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/fortnight"
	"github.com/clewtrace/clew/integration/bench/harness"
)

// This file has the requests that the pages in frontend/ui/src send.

// The service that most pages are about, its operation, and the TraceQL for the calls of that.
var (
	failing          = fortnight.ServiceName(fortnight.Failing)
	failingOperation = fortnight.Operation(fortnight.Failing)
	failingCalls     = fortnight.Calls(fortnight.Failing)
)

// Aims measures the pages that are opened most.
func (b *Billion) Aims(out io.Writer) error {
	trace := visitOf("A trace by ID, of the last hour or the first day", b.ofColumn(func(e fortnight.Example) Question {
		return plain("/api/v3/traces/" + e.ID).checked(checkSpans(e))
	}))
	trace.aim = []time.Duration{100 * time.Millisecond, 100 * time.Millisecond}
	details := visitOf("… the rest of its page, with a span selected", plain("/api/clew/links"),
		b.ofColumn(func(e fortnight.Example) Question { return plain("/api/clew/archive/" + e.ID) }),
		b.ofColumn(func(e fortnight.Example) Question {
			return timed("/api/clew/span", "trace", e.ID, "span", hexSpanID(e.Root)).checked(checkNamesOfRoot(e))
		}))
	pasted := visitOf("A pasted value that one such trace has", b.ofColumn(func(e fortnight.Example) Question {
		return b.listOf("/api/clew/find", "text", e.Order, "limit", "100").checked(checkFound(e))
	}))
	pasted.aim = []time.Duration{time.Second, 2 * time.Second}
	absent := visitOf("A pasted value that no trace has", b.listOf("/api/clew/find", "text", "ord-00000000000x", "limit", "100").checked(checkEmpty("traces")))
	absent.aim = pasted.aim
	return b.measurePages(out, []visit{b.startPage(), b.storedIncident(), trace, details, visitOf("… the traces that link to it", b.ofColumn(linking)), pasted, absent})
}

func (b *Billion) startPage() visit {
	return b.withHealth("Services, the start page", namespacePicker(),
		timed("/api/clew/services").checked(b.checkServices),
		timed("/api/clew/deployments").checked(checkEmpty("deployments"))).
		afterContent(plain("/prometheus/api/v1/objectives"))
}

// storedIncident returns the page of the newest incident of the history, once it has ended.
func (b *Billion) storedIncident() visit {
	id := b.data.Incidents()[0].ID
	return pageOf("An incident", incidentByID(id)).then(b.incidentPanels()...)
}

// ongoingIncident returns the same page as a link in a notification opens it.
func (b *Billion) ongoingIncident() visit {
	id := b.data.Incidents()[0].ID
	return pageOf("An ongoing incident", incidentByID(id)).then(append(b.incidentPanels(), plain("/api/clew/notifications"))...)
}

func incidentByID(id string) Question {
	return plain("/api/clew/incidents", "id", id, "limit", "500").checked(checkListed("incidents", 1))
}

// detectedIncident returns the page of the first finding.
func (b *Billion) detectedIncident() visit {
	type findings struct{ Findings []struct{ IncidentID string } }
	byID := func() Question {
		return following("/api/clew/findings", func(f *findings) (Question, bool) {
			if len(f.Findings) == 0 {
				return Question{}, false
			}
			id := f.Findings[0].IncidentID
			return incidentByID(id), id != ""
		})
	}
	return visitOf("… the page of an incident", byID()).then(b.incidentPanels()...)
}

// incidentPanels returns what the page of an incident asks once it has that. It is the same for both time ranges.
func (b *Billion) incidentPanels() []Question {
	lasting := func(length time.Duration) func(Interval) Interval {
		return func(in Interval) Interval { return Interval{To: in.To, Length: length} }
	}
	return []Question{plain("/api/clew/rules"),
		timed("/api/clew/deployments").over(lasting(fortnight.Incident + time.Hour)),
		withBaselineBefore(timed("/api/clew/breakdown", "q", failingCalls, "wholeTraces", "false", "quick", "true").checked(b.checkRequests)).over(lasting(fortnight.Incident))}
}

// withBaselineBefore has a breakdown compared with an equally long time before.
func withBaselineBefore(q Question) Question {
	path := q.Path
	q.Path = func(in Interval) string {
		from, to := in.from().Add(-in.Length).UTC().Format(time.RFC3339), in.from().UTC().Format(time.RFC3339)
		return path(in) + "&" + valuesOf([]string{"baselineStart", from, "baselineEnd", to}).Encode()
	}
	return q
}

// linking is the search of a trace's tab Related, an hour around the trace.
func linking(e fortnight.Example) Question {
	return timed("/tempo/api/search", "q", fmt.Sprintf("{ link:traceID = %q && trace:id != %[1]q } | select(link:spanID)", e.ID), "limit", "50").checked(checkEmpty("traces")).
		over(func(Interval) Interval { return Interval{To: e.Start.Add(time.Hour), Length: 2 * time.Hour} })
}

// Pages measures all other pages that send requests.
func (b *Billion) Pages(out io.Writer) error {
	return b.measurePages(out, b.service(), b.breakdown(), b.errors(), b.dependencies(), b.explore(), b.suggestions(), b.search(), []visit{
		pageOf("Compare with a typical trace", b.ofColumn(func(e fortnight.Example) Question {
			return plain("/api/clew/compare", "a", e.ID).checked(b.checkComparison(e)).orRefused("no other trace of that time") // with few spans
		})),
		pageOf("Models", timed("/api/clew/llm").checked(checkNoModels)),
		pageOf("Usage", timed("/api/clew/usage").checked(b.checkUsage)),
		b.pastIncidents(),
		visitOf("The release check", timed("/api/clew/check", "service", failing, "version", "1.0").checked(checkVerdict)),
	}, b.alerts())
}

// pastIncidents returns the page Incidents.
func (b *Billion) pastIncidents() visit {
	return pageOf("Incidents", timed("/api/clew/incidents", "limit", "500").checkedInPart(b.checkHistory(500)), namespacePicker(),
		timed("/api/clew/incidents", "limit", "500", "examine", "true").checkedInPart(b.checkHistory(500)))
}

// withHealth returns the visit of a page that also shows open incidents and firing alerts.
func (b *Billion) withHealth(what string, requests ...Question) visit {
	findings := func(causes string) Question {
		return timed("/api/clew/findings", "causes", causes).checkedInPart(b.checkHistory(listedFindings))
	}
	return pageOf(what, append(requests, plain("/api/clew/alerts"))...).then(findings("false")).then(findings("true"))
}

// afterContent adds requests to a visit of withHealth, which are sent together with the first one for incidents.
func (v visit) afterContent(requests ...Question) visit {
	v.stages[1] = append(v.stages[1], requests...)
	return v
}

// namespacePicker is the request of the picker of namespaces before anybody uses it.
func namespacePicker() Question { return timed("/api/clew/namespaces", "recent", "true") }

// listOf returns a request for a list of traces, whose rows say whether each request has failed.
func (b *Billion) listOf(route string, params ...string) Question {
	return timed(route, append(params, "outcomes", "true")...)
}

// requests adds the parameters that select the requests to the service that fails.
func (b *Billion) requests(params ...string) []string {
	return append(params, "service", failing, "role", "request")
}

// slowestCalls returns the request for the traces with the longest of those.
func (b *Billion) slowestCalls(route string, limit int, params ...string) Question {
	return b.listOf(route, append(b.requests(params...), "sort", "slowest-span", "limit", fmt.Sprint(limit))...).checked(b.checkSlowestCalls(limit))
}

// spansOf returns the request of a tab Traces, or of the link behind a count.
func (b *Billion) spansOf(selection ...string) Question {
	return b.listOf("/api/clew/spans", append(selection, "limit", "100")...)
}

// errorsOf returns the request of the page Errors, or of such a tab.
func errorsOf(selection ...string) Question {
	return timed("/api/clew/errors", append(selection, "stacks", "true", "echoes", "true")...)
}

// service returns the page of a service, and then its tabs.
func (b *Billion) service() []visit {
	const byCaller = " by (parent.resource.service.name)"
	page := b.withHealth("A service",
		timed("/api/clew/services", "service", failing).checked(b.checkServices),
		timed("/api/clew/deployments", "service", failing),
		timed("/api/clew/versions", "service", failing).checked(b.checkVersions),
		timed("/api/clew/graph", "service", failing).checked(b.checkCallers))
	return []visit{
		page.afterContent(b.slowestCalls("/api/clew/search", 5), timed("/api/clew/instrumentation", "service", failing), plain("/prometheus/api/v1/objectives")),
		visitOf("… one of its operations",
			instant(failingCalls+" | count_over_time()"+byCaller).checked(b.checkSum(serversOfFailing)).over(atMostADay),
			instant(failingCalls+" | { status = error } | count_over_time()"+byCaller).checked(b.checkSum(errorsOfFailing)).over(atMostADay),
			instant(failingCalls+" | quantile_over_time(duration, .95)"+byCaller).over(atMostADay),
			timed("/api/clew/breakdown", "q", failingCalls).checked(b.checkBreakdown).over(atMostADay),
			b.slowestCalls("/api/clew/search", 5, "operation", failingOperation, "kind", "server")),
		visitOf("… its tab Errors", errorsOf("service", failing).checkedInPart(b.checkErrorsOfFailing)),
		visitOf("… its tab Traces", b.spansOf(b.requests()...).checked(b.checkCount(weightedServersOfFailing))),
		visitOf("… only the failed ones", b.spansOf(b.requests("failed", "true")...).checked(b.checkCount(errorsOfFailing))),
		visitOf("… the slowest first", b.slowestCalls("/api/clew/spans", 100)),
	}
}

func (b *Billion) breakdown() []visit {
	requests := b.requests()
	of := func(params ...string) Question {
		return timed("/api/clew/breakdown", slices.Concat(params, requests, []string{"wholeTraces", "false"})...)
	}
	return []visit{
		pageOf("Breakdown", of().checked(b.checkBreakdown)),
		visitOf("… the slowest against the others", of("slowest", "5")),
		visitOf("… against the previous period", withBaselineBefore(of().checked(b.checkBreakdown))),
	}
}

// errors returns the page Errors, and then its group of failed server spans.
func (b *Billion) errors() []visit {
	type groups struct {
		Groups []struct{ ID, Message string }
	}
	ofGroup := func(request func(id string) Question) Question {
		return following("/api/clew/errors", func(all *groups) (Question, bool) {
			for _, g := range all.Groups {
				if g.Message == fortnight.ErrorMessage {
					return request(g.ID), true
				}
			}
			return Question{}, false
		})
	}
	return []visit{
		b.withHealth("Errors", namespacePicker(), errorsOf().checkedInPart(b.checkErrors), timed("/api/clew/deployments")),
		visitOf("… one group", ofGroup(func(id string) Question {
			return timed("/api/clew/errors", "echoes", "true", "group", id, "stacks", "true")
		})),
		visitOf("… its traces", ofGroup(func(id string) Question { return b.spansOf("group", id).checked(b.checkLimitedCount(serverErrors)) })),
	}
}

// dependencies returns the map, and the pages of dependencies.
func (b *Billion) dependencies() []visit {
	database := fortnight.DatabaseName(0)
	subject := func(params ...string) []string {
		return append(params, "dependency", database, "dependencyKind", "database")
	}
	edge := following("/api/clew/graph", func(g *graphAnswer) (Question, bool) {
		for _, e := range g.Edges {
			if strings.HasPrefix(e.From, "service-") && strings.HasPrefix(e.To, "service-") {
				calls := func([]fortnight.Totals, fortnight.Totals) int64 { return int64(e.Now.Calls) }
				return b.spansOf("caller", e.From, "service", e.To).checked(b.checkLimitedCount(calls)), true
			}
		}
		return Question{}, false
	})
	type statements struct{ Statements []struct{ ID string } }
	statement := following("/api/clew/statements", func(all *statements) (Question, bool) {
		if len(all.Statements) == 0 {
			return Question{}, false
		}
		return b.spansOf(subject("statement", all.Statements[0].ID)...).checked(b.checkLimitedCount(queriesOf(database))), true
	})
	return []visit{
		b.withHealth("Map", namespacePicker(), timed("/api/clew/graph").checked(b.checkGraph)),
		visitOf("… the traces of an edge", edge),
		b.withHealth("Dependencies", timed("/api/clew/statements", "lines", "true", "limit", "100")),
		b.withHealth("A database", timed("/api/clew/deployments"),
			timed("/api/clew/statements", "name", database, "kind", "database", "lines", "true", "limit", "100").checkedInPart(b.checkDatabase(database))),
		visitOf("… the traces of a statement", statement),
		visitOf("… its tab Traces", b.spansOf(subject()...).checked(b.checkLimitedCount(queriesOf(database)))),
		visitOf("… its tab Errors", errorsOf(subject()...).checked(checkEmpty("groups"))),
		visitOf("… its tab Breakdown", timed("/api/clew/breakdown", subject("wholeTraces", "false")...)),
	}
}

// search returns the page Traces with some searches, and the search box of all pages.
func (b *Billion) search() []visit {
	search := func(params ...string) Question {
		return b.listOf("/api/clew/search", append(params, "match", "trace", "limit", "100")...)
	}
	ofUser := b.ofColumn(func(e fortnight.Example) Question {
		return search("service", fortnight.ServiceName(e.Service), "tags", fmt.Sprintf(`{"user.id":%q}`, fortnight.UserID(e.User))).checked(b.checkTracesOfUser(e))
	})
	return []visit{
		pageOf("Search", plain("/api/v3/services").checked(b.checkNames), timed("/api/clew/operations", "service", failing), timed("/api/clew/deployments", "service", failing),
			search("service", failing).checked(b.checkTraces(100, serversOfFailing))),
		visitOf("… with an error anywhere", search("service", failing, "tags", `{"error":"true"}`).checked(b.checkTraces(100, errorsOfFailing))),
		visitOf("… for a user, anywhere", ofUser),
		visitOf("… for traces of over an hour", search("minDuration", "1h").checked(checkDurations(time.Hour))),
		visitOf("… the slowest of all", search("sort", "slowest").checked(b.checkSlowest(100, anySpan))),
		firstRows("Search for a user, until the first rows", ofUser),
		visitOf("The search box", plain("/api/v3/services").checked(b.checkNames), timed("/api/clew/names").checked(b.checkNamedPages)).
			then(timed("/api/clew/errors", "before", "0s").checkedInPart(b.checkErrors)),
	}
}

// alerts returns the pages of alerts and objectives.
func (b *Billion) alerts() []visit {
	alert := fmt.Sprintf(`{"name": "Slow", "alert": {"query": %q, "op": ">", "threshold": 0.5, "unit": "seconds", "window": "5m", "for": "10m"}}`,
		fmt.Sprintf("{ resource.service.name = %q } | quantile_over_time(duration, .95)", failing))
	name := fmt.Sprint("Available ", b.l.Began.Unix()) // an interrupted run leaves its objective in the store
	objective := fmt.Sprintf(`{"name": %q, "objective": {"service": %q, "target": 0.99}}`, name, failing)
	lastDay := timed("/api/clew/services", "service", failing).checked(b.checkServices).over(func(in Interval) Interval { return atMostADay(atLeastADay(in)) })
	remove := following("/api/clew/rules", func(saved *struct{ ID string }) (Question, bool) {
		q := plain("/api/clew/rules/" + saved.ID)
		q.method = http.MethodDelete
		return q, saved.ID != ""
	})
	return []visit{
		pageOf("Alerts and Archive", plain("/api/clew/rules"), plain("/api/clew/notifications"), plain("/api/clew/archive")),
		pageOf("A new alert, with its preview of a week", posted("/api/clew/rules/preview", alert).checkedInPart(b.checkPreview), lastDay),
		pageOf("A new objective, with its preview of a week", posted("/api/clew/rules/preview", objective), lastDay),
		visitOf("… saved, shown and deleted", posted("/api/clew/rules", objective)).then(plain("/api/clew/rules/chart", "name", name)).then(remove),
	}
}

// explore returns the page Explore without a query, and then with each of its panels.
func (b *Billion) explore() []visit {
	const heat, by = "{ } | histogram_over_time(duration) by (status)", " by (resource.service.name"
	page := pageOf("Explore", timed("/api/clew/totals").checked(b.checkTotals), exploreSeries(heat).checked(b.checkSum(storedSpans)),
		timed("/api/clew/deployments"), plain("/api/clew/queries"),
		timed("/tempo/api/search", "q", "{ } | select(resource.service.name, status, statusMessage)", "limit", "25", "spss", "1").checked(b.checkTraces(25, roots)))
	page = page.then(exploreSeries(heat + weighted).checked(b.checkSum(weightedSpans)))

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
	byAttribute := instant("{ } | count_over_time() by (span.server.address) | topk(21)" + weighted).checked(b.checkBusiestDatabases)
	return []visit{page, groups,
		visitOf("… grouped by an attribute", byAttribute.orRefused(tooLong)),
		visitOf("… what is different about errors", timed("/api/clew/differences", "q", "{ }", "selection", "{ status = error }", "limit", "50").checked(b.checkDifferences).orRefused(tooLong)),
	}
}

// suggestions returns the lists that Explore's editor and filters offer.
func (b *Billion) suggestions() []visit {
	values := func(field string, params ...string) Question {
		return timed("/tempo/api/v2/search/tag/"+field+"/values", append(params, "limit", fmt.Sprint(suggestedValues), "sample", "true", "completeness", "true")...)
	}
	fields := func(params ...string) Question {
		return timed("/tempo/api/v2/search/tags", append(params, "limit", "2000", "sample", "true", "completeness", "true")...)
	}
	ofService := fmt.Sprintf("{ resource.service.name = %q }", failing)
	return []visit{
		visitOf("Suggestions of fields", fields().checked(b.checkTagNames)),
		visitOf("… of few values", values("span.server.address").checkedInPart(b.checkAddresses)),
		visitOf("… of services and operations", values("resource.service.name").checkedInPart(b.checkSuggestedServices), values("span:operation")),
		visitOf("… of many values", values("span.user.id").checkedInPart(b.checkSuggestedUsers(""))),
		visitOf("… of those with a typed text", values("span.user.id", "q", `{ span.user.id =~ "(?i).*123.*" }`).checkedInPart(b.checkSuggestedUsers("123"))),
		visitOf("… within a service", fields("q", ofService), values("span.http.response.status_code", "q", ofService)),
	}
}

// Queries measures the queries of scale.
func (b *Billion) Queries(out io.Writer) error {
	if err := b.startAfresh(nil); err != nil {
		return err
	}
	lookups, err := b.lookups(b.to.Sub(b.data.From))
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
			q = q.checked(b.checkSlowest(20, anySpan))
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
	t := b.table("query")
	t.narrows = true
	return t.run(out, visits)
}
