// Package findings detects latency and error regressions, when they started, and what the affected calls
// have in common.
//
//	rollups ─► subjects ─► episodes ─► findings ─► causes and examples
//	          subjects.go  episodes.go  fold.go     explain.go, using differences.go
//	          parts.go                  describe.go, measure.go, words.go
//
// A subject is an operation, the calls to a dependency, or the part of an operation that runs in one
// version, region or pod. An episode is a period in which a subject is slower or fails more than before.
// An episode that another episode explains is folded into the finding of that episode. The package keeps
// no state between requests. docs/findings.md lists the thresholds.
package findings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Kind is the type of a regression.
type Kind string

// The kinds of findings.
const (
	Slow   Kind = "slow"
	Errors Kind = "errors"
)

// Finding is one regression. Times are milliseconds since the Unix epoch, and durations are seconds.
type Finding struct {
	// ID is the same for the same kind, service, operation and dependency.
	ID      string `json:"id"`
	Kind    Kind   `json:"kind"`
	Service string `json:"service"`
	// ServiceNamespace is set if there are services of this name in several service.namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// Operation is empty if several operations are affected, or if the finding is about the service's
	// calls to Dependency.
	Operation  string `json:"operation"`
	Dependency string `json:"dependency"`
	Since      int64  `json:"since"`
	Until      int64  `json:"until,omitempty"` // 0 while the finding is ongoing
	Title      string `json:"title"`
	Summary    string `json:"summary"`
	// Measure says what Before, Now and Series measure: the p50, p95 or p99 duration, or the error rate.
	Measure string  `json:"measure"`
	Before  float64 `json:"before"`
	Now     float64 `json:"now"`
	// Only is set if the change is too small to show in the whole operation. It is the condition for the
	// version, region or pod that Now and Calls cover.
	Only  string `json:"only,omitempty"`
	Calls int64  `json:"calls"` // since the finding began
	// EstimatedFrom is set if the numbers are estimates from sampled spans. It counts the stored ones of Calls.
	EstimatedFrom int64   `json:"estimatedFrom,omitempty"`
	Series        Series  `json:"series"`
	Causes        []Cause `json:"causes"`
	// AttributesCompared is set if the attributes of the affected calls were compared with those of other
	// calls. Only then does an empty Causes mean that no attribute distinguishes them.
	AttributesCompared bool `json:"attributesCompared"`
	// Message is the most common error message of the failed calls.
	Message string `json:"message,omitempty"`
	// Suffering lists the services that are slower or fail only because of this finding, most affected
	// first.
	Suffering []string `json:"suffering"`
	// Query is the TraceQL for all calls that the finding covers. Selection is the TraceQL for the
	// affected calls among them.
	Query     string   `json:"query"`
	Selection string   `json:"selection"`
	Example   *Example `json:"example,omitempty"`
	Normal    *Example `json:"normal,omitempty"`

	group *group
}

// Series has one value per step. The value is nil for a step without calls.
type Series struct {
	Start  int64      `json:"start"`
	Step   int64      `json:"step"`
	Values []*float64 `json:"values"`
}

// Example identifies the span of one call.
type Example struct {
	TraceID string `json:"traceId"`
	SpanID  string `json:"spanId"`
}

// Request asks for the findings that overlap the time from Start to End.
type Request struct {
	Start, End time.Time
	// Service, if set, keeps only the findings that are about this service or affect it.
	Service string
	// Causes enables reading spans, which is needed for causes, examples, and regressions that show only
	// in one version, region or pod.
	Causes bool
}

// Answer lists ongoing findings before those that are over, and causes before their possible effects.
type Answer struct {
	Findings     []*Finding
	Completeness storage.Completeness
	// Lacks describes what is missing because of a limit or an error.
	Lacks []string
}

const (
	// analyzedSteps is how many steps of a request are analyzed. The last analyzedSteps minutes are analyzed
	// minute by minute. A longer range is analyzed a second time, in analyzedSteps longer steps.
	analyzedSteps = 120
	// An answer has at most maxFindings findings. The first maxExplained get causes and examples.
	maxFindings  = 20
	maxExplained = 5
)

// finder answers one request.
type finder struct {
	source frontend.Counter
	tenant tenant.ID
	*Answer
}

// Find answers a request. It fails only if the rollups cannot be read. Other failures are reported in
// Answer.Lacks.
func Find(ctx context.Context, source frontend.Counter, id tenant.ID, r Request) (*Answer, error) {
	f := &finder{source, id, &Answer{Findings: []*Finding{}}}
	from, to := rollups.Of(r.Start), rollups.Of(r.End.Add(-1))+1
	recent := max(from, to-min(to, analyzedSteps))
	groups, err := f.detect(ctx, timelineOf(recent, to, 1), r.Causes)
	if err != nil {
		return nil, err
	}
	if from < recent {
		earlier, err := f.detect(ctx, timelineOf(from, to, (uint32(to-from)+analyzedSteps-1)/analyzedSteps), false)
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
		if len(f.Findings) == maxFindings {
			f.reportMissing("there are more than these %d findings: ask for one service", maxFindings)
			break
		}
		// Report a recurring fault once: the ongoing occurrence, or else the one with the strongest
		// evidence.
		if found := g.finding(); !slices.ContainsFunc(f.Findings, func(o *Finding) bool { return o.ID == found.ID }) {
			f.Findings = append(f.Findings, found)
		}
	}
	f.measure(ctx)
	for i, found := range f.Findings {
		switch {
		case !r.Causes:
		case i >= maxExplained:
			f.reportMissing("only the first %d findings have causes and examples: ask for one service", maxExplained)
		default:
			if err := f.explain(ctx, found); err != nil {
				f.reportMissing("causes or examples are missing: %s", reason(ctx, err))
			}
		}
		found.Summary = summary(found, r.End)
	}
	return f.Answer, nil
}

// detect returns the groups of episodes in a timeline, in the order of an Answer.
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
			f.reportMissing("versions, regions and pods were not judged one by one: %s", reason(ctx, err))
		}
		episodes = append(episodes, more...)
	}
	groups, cut := fleet.fold(episodes)
	if cut {
		f.reportMissing("so much is wrong that only the %d clearest changes were looked at", maxEpisodes)
	}
	return groups, nil
}

func (f *finder) addCompleteness(c *storage.Completeness) {
	f.Completeness = frontend.MergeCompleteness(&f.Completeness, c)
}

func (f *finder) reportMissing(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(f.Lacks, text) {
		f.Lacks = append(f.Lacks, text)
	}
}

// reason returns an error text that is safe to show to any user. Only errors that reject the request are
// certain not to reveal hidden data.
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
