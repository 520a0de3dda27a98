package findings

import (
	"context"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/storage/semconv"
)

// Strays are calls that come on top of the usual ones and are rightly refused, as those of a crawler or a scanner. They
// harm nobody. A broken route gives the same status codes, but takes successful calls away.
const (
	// Calls are expected at the median rate of the last levelSteps normal steps, which an earlier surge hardly moves.
	levelSteps = 10
	// A count may be off by levelSigmas standard deviations by chance, and by levelDrift because users come and go.
	levelSigmas = 3
	levelDrift  = 0.2
	// exportDelay is how many seconds the SDKs hold a span back by default.
	exportDelay = 5
	// A sample of sampledPaths traces has every route with minStatusShare of the calls.
	sampledPaths = 200
	// A route is broken if minKnownPaths of the refused calls ask for what used to exist. A scanner hits a few by luck.
	minKnownPaths = 0.25
	// maxPathChecks limits the searches for one timeline.
	maxPathChecks = 4
)

// The codes of HTTP and gRPC which say that a call asks for something unknown, or is otherwise its sender's mistake.
// Those of a rate limit or a timeout are not among them: in a surge, they turn additional users away.
var (
	unknownCodes = []string{"404", "405", "410", "5", "NOT_FOUND", "12", "UNIMPLEMENTED"}
	mistakeCodes = slices.Concat(unknownCodes, []string{"400", "401", "403", "422", "3", "INVALID_ARGUMENT", "7", "PERMISSION_DENIED", "16", "UNAUTHENTICATED"})
)

// markStrays sets episode.stray in episodes of status codes. In doubt, refused calls are harm.
func (f *finder) markStrays(ctx context.Context, fl *fleet, episodes []*episode) {
	checks := 0
	for _, e := range episodes {
		if fl.isBefore(e) || !slices.Contains(mistakeCodes, e.code.value) {
			continue
		}
		ofOperation := fl.balanceOf(e, fl.countsOf(e.subject))
		// The calls of a route that is gone get the name of another operation.
		ofService := fl.balanceOf(e, fl.services[e.service].requests)
		switch {
		case ofOperation.takesAway() || ofService.takesAway():
		case ofOperation.comesOnTop():
			e.stray = true
		case slices.Contains(unknownCodes, e.code.value) && checks < maxPathChecks:
			checks++
			var err error
			if e.stray, err = f.neverExisted(ctx, fl, e); err != nil {
				f.Lacks.Add(NewLack(LackCheckFailed, "the paths of refused calls were not checked").Because(Reason(ctx, err)))
			}
		}
		if e.stray {
			fl.strays = append(fl.strays, e)
		}
	}
}

// balance compares the calls that an episode has refused with the other calls that are missing meanwhile.
type balance struct {
	refused, missing float64
	// chance is how far missing may be off in steady traffic, and tolerance in any ordinary traffic.
	chance, tolerance float64
}

// balanceOf returns the balance of some calls that include those of an episode.
func (fl *fleet) balanceOf(e *episode, c counts) balance {
	var levels []float64
	for _, step := range e.baselineSteps[max(len(e.baselineSteps)-levelSteps, 0):] {
		levels = append(levels, c.calls[step])
	}
	slices.Sort(levels)
	arrived := (fl.line.end.Sub(fl.line.time(e.from)).Seconds() - exportDelay) / fl.line.seconds()
	steps := min(float64(e.to-e.from), max(arrived, 0))
	expected := levels[len(levels)/2] * steps
	b := balance{refused: e.during.excess(&e.usual, Errors)}
	b.missing = expected - (total(c.calls[e.from:e.to]) - b.refused)
	b.chance = levelSigmas * math.Sqrt(c.weight*expected*(1+steps/float64(len(levels))))
	b.tolerance = max(b.chance, levelDrift*expected)
	return b
}

// takesAway reports whether successful calls are missing. Far more may be refused, if their senders try again.
func (b balance) takesAway() bool {
	return b.missing > b.tolerance || b.missing > b.chance && b.missing >= b.refused/2
}

// comesOnTop reports whether there are clearly more calls, and as many successful ones as ever.
func (b balance) comesOnTop() bool {
	return b.refused-b.missing > b.tolerance && math.Abs(b.missing) <= min(b.tolerance, b.refused/2)
}

// neverExisted reports whether the refused calls of an episode have paths unlike those that the service answered before.
func (f *finder) neverExisted(ctx context.Context, fl *fleet, e *episode) (bool, error) {
	refused, err := f.readRoutes(ctx, fl.badSpans(e), periodOf(fl.readableOf(e)))
	if err != nil || len(refused) == 0 {
		return false, err
	}
	steps := e.cleanBaseline()
	before := periodOf(fl.readable(steps[0], steps[len(steps)-1]+1, true))
	key := "span." + e.code.key
	known, err := f.readRoutes(ctx, fl.spansOfCalls(e, "kind = server", "("+key+" < 300 || "+key+` =~ "2..")`), before)
	if err != nil || len(known) == 0 {
		return false, err
	}
	if len(slices.Compact(slices.Sorted(slices.Values(known)))) > len(known)/2 { // paths begin with a name, such as a user's
		return false, nil
	}
	existed := countOf(refused, func(route string) bool { return slices.Contains(known, route) })
	return float64(existed) < minKnownPaths*float64(len(refused)), nil
}

// readRoutes returns the guessed route of each of the newest spans of a query that has a path.
func (f *finder) readRoutes(ctx context.Context, query string, p period) (routes []string, err error) {
	found, err := f.search(ctx, p, spans.Selection{Query: query + " | select(" + semconv.Fields(semconv.Target) + ")", Page: sampledPaths, SpansOfTrace: 1})
	for i := range found {
		for _, set := range found[i].Spansets {
			for j := range set.Spans {
				s := spans.Of(&set.Spans[j])
				if at := slices.IndexFunc(semconv.Target, func(key string) bool { return s.AsText(key) != "" }); at >= 0 {
					routes = append(routes, guessRoute(s.AsText(semconv.Target[at])))
				}
			}
		}
	}
	return routes, err
}

// guessRoute returns the first segment of a path or URL, and a slash for each further one: any of those may be an ID or
// a name. So may the first if it has digits.
func guessRoute(target string) string {
	if u, err := url.Parse(target); err == nil {
		target = u.Path
	}
	segments := strings.Split(strings.Trim(target, "/"), "/")
	if strings.ContainsAny(segments[0], "0123456789") {
		segments[0] = "*"
	}
	return segments[0] + strings.Repeat("/", len(segments)-1)
}

// isStray reports whether an entry point is a stray. A client span that passes it on counts as failed, but loses nothing.
func (fl *fleet) isStray(entry *span) bool {
	return !entry.failed && slices.ContainsFunc(fl.strays, func(e *episode) bool {
		return e.service == entry.service && (e.role == whole || e.operation == entry.operation) && e.code.value == entry.code && e.isDuring(entry)
	})
}

// linkStrays links the strays and the surges that they are, and parts them from the other episodes. Strays neither
// cause nor describe a fault that happens beside them.
func linkStrays(episodes []*episode) (linked, others []*episode) {
	strays := slices.DeleteFunc(slices.Clone(episodes), func(e *episode) bool { return !e.stray })
	for _, e := range episodes {
		first := slices.IndexFunc(strays, func(o *episode) bool {
			return e == o || e.beginsWith(o) && (e.stray && e.code.value == o.code.value || e.isSurge() && e.service == o.service)
		})
		if first < 0 {
			others = append(others, e)
			continue
		}
		if strays[first] != e {
			e.cause = strays[first]
		}
		linked = append(linked, e)
	}
	return linked, others
}
