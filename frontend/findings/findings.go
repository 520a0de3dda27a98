// Package findings says what is wrong, since when, and what the affected calls share.
//
//	minutes ─► subjects ─► episodes ─► findings ─► causes and examples
//	           subjects.go  episodes.go  fold.go     explain.go, by differences.go
//	           parts.go                  describe.go, words.go
//
// A subject is an operation, the calls of a dependency, or the part of an operation that one version, region
// or pod has. An episode is a time in which it is slower or fails more than before. Episodes that others explain
// are folded into the finding of those. Nothing is kept between requests. docs/findings.md has the thresholds.
package findings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Kind is what is wrong.
type Kind string

// The kinds of findings.
const (
	Slow   Kind = "slow"
	Errors Kind = "errors"
)

// Finding is one thing that is wrong. Times are milliseconds since 1970, durations are seconds.
type Finding struct {
	// ID is the same for the same kind, service, operation and dependency.
	ID      string `json:"id"`
	Kind    Kind   `json:"kind"`
	Service string `json:"service"`
	// Operation is empty if it is several, or if it is the service's calls of a Dependency.
	Operation  string `json:"operation"`
	Dependency string `json:"dependency"`
	Since      int64  `json:"since"`
	Until      int64  `json:"until,omitempty"` // 0 while it goes on
	Title      string `json:"title"`
	Summary    string `json:"summary"`
	// Measure is what Before, Now and Series are: p50, p95 or p99 of durations, or the share of errors.
	Measure string  `json:"measure"`
	Before  float64 `json:"before"`
	Now     float64 `json:"now"`
	// Only is the condition for the version, region or pod that Now and Calls are of, if the whole shows too little.
	Only   string  `json:"only,omitempty"`
	Calls  int64   `json:"calls"` // since it began
	Series Series  `json:"series"`
	Causes []Cause `json:"causes"`
	// Message is the most common one of the failed calls.
	Message string `json:"message,omitempty"`
	// Suffering are the services that are slower or fail only because of this, the worst off first.
	Suffering []string `json:"suffering"`
	// Query is TraceQL for all calls in question, Selection for the affected ones among them.
	Query     string   `json:"query"`
	Selection string   `json:"selection"`
	Example   *Example `json:"example,omitempty"`
	Normal    *Example `json:"normal,omitempty"`

	group *group
}

// Series has a value for each step; nil where there were no calls.
type Series struct {
	Start  int64      `json:"start"`
	Step   int64      `json:"step"`
	Values []*float64 `json:"values"`
}

// Cause is a value that the affected calls share, with the shares of these and of the others that have it.
type Cause struct {
	Attribute string  `json:"attribute"` // as TraceQL writes it
	Value     string  `json:"value"`
	Condition string  `json:"condition"`
	Affected  float64 `json:"affected"`
	Others    float64 `json:"others"`

	arrived bool // the shares are of all calls since the finding began, and of those before
}

// Example is a call.
type Example struct {
	TraceID string `json:"traceId"`
	SpanID  string `json:"spanId"`
}

// Request asks for what was wrong at some time from Start to End.
type Request struct {
	Start, End time.Time
	// Service, if set, leaves the findings that are of it, or from which it suffers.
	Service string
	// Causes has spans read: for causes and examples, and for what shows only in one version, region or pod.
	Causes bool
}

// Answer has the findings that go on before those that are over, and causes before what may follow from them.
type Answer struct {
	Findings     []*Finding
	Completeness storage.Completeness
	// Lacks says what a bound or an error has left out.
	Lacks []string
}

const (
	// judgedSteps is how many steps of a request are judged: the last so many minutes, and a longer time once
	// more in as many longer steps.
	judgedSteps = 120
	// mostFindings are in an answer, and the first mostExplained get causes and examples.
	mostFindings  = 20
	mostExplained = 5
)

// finder answers one request.
type finder struct {
	source frontend.Counter
	tenant tenant.ID
	*Answer
}

// Find answers a request. Only the minutes must be there for it: what else fails is in Answer.Lacks.
func Find(ctx context.Context, source frontend.Counter, id tenant.ID, r Request) (*Answer, error) {
	f := &finder{source, id, &Answer{Findings: []*Finding{}}}
	from, to := minutes.Of(r.Start), minutes.Of(r.End.Add(-1))+1
	recent := max(from, to-min(to, judgedSteps))
	groups, err := f.detect(ctx, timelineOf(recent, to, 1), r.Causes)
	if err != nil {
		return nil, err
	}
	if from < recent {
		earlier, err := f.detect(ctx, timelineOf(from, to, (uint32(to-from)+judgedSteps-1)/judgedSteps), false)
		if err != nil {
			return nil, err
		}
		groups = append(groups, slices.DeleteFunc(earlier, func(g *group) bool {
			return g.line.minute(g.from+1) > recent || slices.ContainsFunc(groups, g.isSame)
		})...)
		slices.SortStableFunc(groups, func(a, b *group) int { return falseFirst(!a.ongoing, !b.ongoing) })
	}
	for _, g := range groups {
		if r.Service != "" && !g.concerns(r.Service) {
			continue
		}
		if len(f.Findings) == mostFindings {
			f.noteMissing("there are more than these %d findings: ask for one service", mostFindings)
			break
		}
		// Of a fault that came back one time is told: that which goes on, else the clearest.
		if found := g.finding(); !slices.ContainsFunc(f.Findings, func(o *Finding) bool { return o.ID == found.ID }) {
			f.Findings = append(f.Findings, found)
		}
	}
	for i, found := range f.Findings {
		switch {
		case !r.Causes:
		case i >= mostExplained:
			f.noteMissing("only the first %d findings have causes and examples: ask for one service", mostExplained)
		default:
			if err := f.explain(ctx, found); err != nil {
				f.noteMissing("causes or examples are missing: %s", reason(ctx, err))
			}
		}
		found.Summary = summary(found, r.End)
	}
	return f.Answer, nil
}

// detect returns what is wrong in a timeline, in the order of an Answer.
func (f *finder) detect(ctx context.Context, line *timeline, withParts bool) ([]*group, error) {
	fleet, err := f.readFleet(ctx, line)
	if err != nil {
		return nil, err
	}
	episodes, err := fleet.episodes(ctx)
	if err != nil {
		return nil, err
	}
	if withParts {
		more, err := f.partEpisodes(ctx, fleet, episodes)
		if err != nil {
			f.noteMissing("versions, regions and pods were not judged one by one: %s", reason(ctx, err))
		}
		episodes = append(episodes, more...)
	}
	groups, cut := fleet.fold(episodes)
	if cut {
		f.noteMissing("so much is wrong that only the %d clearest changes were looked at", mostEpisodes)
	}
	return groups, nil
}

func (f *finder) addCompleteness(c *storage.Completeness) {
	f.Completeness = frontend.MergeCompleteness(&f.Completeness, c)
}

func (f *finder) noteMissing(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(f.Lacks, text) {
		f.Lacks = append(f.Lacks, text)
	}
}

// reason is an error as any reader may see it: only refusals are sure to name nothing that is hidden.
func reason(ctx context.Context, err error) string {
	var refused *traceql.RequestError
	var own *frontend.Error
	switch {
	case ctx.Err() != nil:
		return "the time was over (frontend.query_timeout)"
	case errors.As(err, &refused) || errors.As(err, &own):
		return err.Error()
	}
	return "spans could not be read"
}
