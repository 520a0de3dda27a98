package errorgroups

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// A querier sees either spans or log records, so the two are joined here. The spans that get exceptions from records
// are counted in a table of their own, which is merged with the queriers' like a further shard. The queriers leave
// those spans out, so each counts once.
//
// The spans alone decide about time, service, environment and weight. A logger often has another resource.
const (
	// joinedBytes is the memory of a span in a joinedCount, with its copies in finder.joined, Answer.LoggedIn and a
	// request.
	joinedBytes = 250
	// stampedBytes is the memory of a stamp, with its copies.
	stampedBytes = 120
	// maxResembled is the number of groups up to which the lookback asks only for records that resemble them.
	maxResembled = 32
	// maxListedSites is the number of operations up to which the query of a logged group names them.
	maxListedSites = 8
)

// joiner counts the logged exceptions for one errorcount.Request.
type joiner struct {
	*finder
	links spans.Tree // of the trace that is being joined
	req   *errorcount.Request
	// recordsWhere is the condition for the records to read.
	recordsWhere string
	classifier   *errorkind.Worker

	traces  map[trace.ID]*joinedTrace
	counted *joinedCount // of traces
	// examples has the traces that are the example of a group, once all are counted.
	examples map[trace.ID]bool
	// cut has a sentence for each limit that was reached.
	cut []string

	// bases has what the stamps of each tenant rest on.
	bases map[tenant.ID]basis
	// unlikeStamps is set if a search for the current page of records had another basis. Its results are not cached.
	unlikeStamps bool
	// outOfTime is set once a query has lacked time.
	outOfTime bool
	// progressed is set once it has cached anything, so that a retry gets further.
	progressed bool
}

// joinLogged reads the logged exceptions that satisfy a condition, which may be empty. If they cannot be read, the
// spans are still counted.
func (f *finder) joinLogged(ctx context.Context, req *errorcount.Request, where string) (*joiner, error) {
	j := &joiner{finder: f, req: req, recordsWhere: errorkind.And(record.Exceptions, where), classifier: new(errorkind.Classifier).Worker(),
		traces: map[trace.ID]*joinedTrace{}, bases: map[tenant.ID]basis{}}
	half, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	err := j.read(half)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case j.outOfTime || errors.Is(err, context.DeadlineExceeded) || err != nil && half.Err() != nil:
		j.cut = append(j.cut, figure.Sprintf("The query ran out of time (frontend.query_timeout) after the logged exceptions of %d traces. Other spans are grouped without them. %s, or ask for less time.", len(j.traces), j.adviceOnTime()))
	case errors.Is(err, errTooMany):
		j.cut = append(j.cut, figure.Sprintf("Only the logged exceptions of the newest %d traces were read. Older spans are grouped without them. Ask for less time.", len(j.traces)))
	case err != nil:
		j.cut = append(j.cut, "Some logged exceptions could not be read. Their spans are grouped without them. Try again, or ask for less time.")
	}
	if j.counted == nil {
		j.counted = j.count(j.traces)
	}
	c := j.counted
	j.cut = appendLimit(j.cut, c.tooLarge, "The logged exceptions of %d traces are left out, because those have too many spans or exceptions.")
	return j, memory.Of(ctx).Query().Keep(c.failed.Bytes() + c.handled.Bytes() + int64(len(c.spans))*joinedBytes)
}

func (j *joiner) adviceOnTime() string {
	if j.progressed {
		return "Try again to read more"
	}
	return "Raise that timeout"
}

// joinedCount has the errors of some joined traces in the range of a request.
type joinedCount struct {
	spans []*joinedSpan // newest first
	// failed has the spans that the queriers must leave out, and handled those of successful requests.
	failed, handled *errorcount.Table
	tooLarge        int // traces
}

func (j *joiner) count(traces map[trace.ID]*joinedTrace) *joinedCount {
	unranked := *j.req
	unranked.Tally = nil
	unranked.Reserved = nil
	c := &joinedCount{failed: errorcount.NewTable(j.req), handled: errorcount.NewTable(&unranked)}
	for _, t := range traces {
		if t.tooLarge {
			c.tooLarge++
		}
		for i := range t.spans {
			if s := &t.spans[i]; s.Start >= j.req.Start && s.Start < j.req.End {
				c.spans = append(c.spans, s)
			}
		}
	}
	slices.SortFunc(c.spans, func(a, b *joinedSpan) int { return b.Compare(a.SpanKey) })
	failed := errorcount.NewBuilder(j.req.End)
	handled := errorcount.NewBuilder(j.req.End)
	for _, s := range c.spans {
		if s.handled {
			handled.AddClassified(&s.Classified)
		} else {
			failed.AddClassified(&s.Classified)
		}
	}
	c.failed.Add(failed.List())
	c.handled.Add(handled.List())
	return c
}

// exampleTraces returns the traces that have the example of a group.
func (c *joinedCount) exampleTraces() map[trace.ID]bool {
	ids := map[trace.ID]bool{}
	for _, id := range append(c.failed.ExampleTraces(), c.handled.ExampleTraces()...) {
		ids[id] = true
	}
	return ids
}

// setTexts gives the messages and stack traces of a trace to the groups whose example it has.
func (c *joinedCount) setTexts(t *joinedTrace) {
	for i := range t.spans {
		if s := &t.spans[i]; s.handled {
			c.handled.SetTexts(&s.Classified)
		} else {
			c.failed.SetTexts(&s.Classified)
		}
	}
}

// except returns the spans that the queriers must leave out.
func (c *joinedCount) except() (set errorcount.SpanSet) {
	for _, s := range slices.Backward(c.spans) {
		if !s.handled {
			set = append(set, s.SpanKey)
		}
	}
	return set
}

// noteJoined keeps what the later steps must know of the joined spans in the range.
func (f *finder) noteJoined(list []*joinedSpan) {
	f.joined = make(map[errorcount.SpanKey][]*errorkind.Class, len(list))
	f.unlike = map[string]bool{}
	f.handled = nil
	f.out.LoggedIn = map[string][]trace.ID{}
	for _, s := range list {
		if s.handled {
			f.handled = append(f.handled, s)
			continue
		}
		f.joined[s.SpanKey] = s.classes
		for _, id := range groupIDs(s.classes) {
			f.out.LoggedIn[id] = append(f.out.LoggedIn[id], s.Trace)
			if s.unlikeRecord {
				f.unlike[id] = true
			}
		}
	}
}

// groupIDs returns the IDs of the groups in which some errors may be counted, each once.
func groupIDs(classes []*errorkind.Class) (ids []string) {
	for _, c := range classes {
		ids = append(ids, c.ID, c.FamilyID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// resembling returns a condition for the records that may belong to some groups. ok is false if none can.
func (f *finder) resembling(groups map[string]*Group) (where string, ok bool) {
	conditions := map[string]bool{}
	for _, g := range groups {
		if f.unlike[g.ID] {
			return "", true
		}
		if g.Exception {
			conditions[g.WhereLogged()] = true
		}
	}
	if len(conditions) > maxResembled {
		return "", true
	}
	return alternatives(slices.Collect(maps.Keys(conditions))), len(conditions) > 0
}

// atSitesOf returns a condition for the operations of a group, or for its services if those are many. TraceQL does
// not see records, so that is all that it can say about their spans. The result may be empty.
func atSitesOf(g *Group) string {
	for _, shares := range [][]errorcount.Share{g.Operations, g.Services} {
		if len(shares) > maxListedSites {
			continue
		}
		var conditions []string
		for _, s := range shares {
			conditions = append(conditions, errorkind.At(s.Service, s.Name))
		}
		if !slices.Contains(conditions, "") {
			return alternatives(conditions)
		}
	}
	return ""
}

// alternatives joins conditions with ||, in a fixed order.
func alternatives(conditions []string) string {
	slices.Sort(conditions)
	return "((" + strings.Join(conditions, ") || (") + "))"
}
