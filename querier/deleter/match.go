package deleter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// roundTimeout ends a round before the objects of the blocks in its snapshot can be deleted.
	roundTimeout = 10 * time.Minute
	// The count of traces by ID is not worth delaying their deletion. It starts no block after countTime, and
	// is given up after countTimeout.
	countTime, countTimeout = time.Second, 3 * time.Second
	sampleSize              = 10
	// maxDated limits the traces whose times are looked up, and maxPeriods how exactly a record has them.
	maxDated, maxPeriods = 10_000, 100
)

func (j *job) round(ctx context.Context, query *traceql.Query, e *search.Enumeration) (*search.Round, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	return j.o.Querier.Enumerate(ctx, j.tenant, query, e)
}

// withSample adds some IDs to a sample that is not full yet.
func withSample(sample []string, ids []trace.ID) []string {
	for i := 0; i < len(ids) && len(sample) < sampleSize; i++ {
		if text := ids[i].String(); !slices.Contains(sample, text) {
			sample = append(slices.Clip(sample), text)
		}
	}
	return sample
}

// withMissing adds the sources that a round could not read to those of earlier rounds.
func withMissing(missing incomplete, round *search.Round) incomplete {
	for _, f := range round.Missing {
		if text := f.Name + ": " + f.Reason; len(missing) < maxNamed && !slices.Contains(missing, text) {
			missing = append(missing, text)
		}
	}
	return missing
}

// countIDs finds out how many of the requested traces are stored. All are deleted whatever the result, so
// that their late spans stay out.
func (j *job) countIDs(ctx context.Context) error {
	ids, err := j.record.Traces.ReadAll(ctx, j.o.Store, j.tenant, j.id)
	if err != nil {
		return err
	}
	found, tried := map[trace.ID]bool{}, map[search.PartKey]bool{}
	var sample []string
	e := &search.Enumeration{IDs: ids, For: j.roundTime, Skip: func(k search.PartKey) bool { return tried[k] },
		Found: func(_ context.Context, ids []trace.ID) error {
			for _, id := range ids {
				found[id] = true
			}
			sample = withSample(sample, ids)
			return nil
		}}
	if err := e.Found(ctx, j.archivedAmong(ctx, ids)); err != nil {
		return err
	}
	save := func(round *search.Round, exact bool) error {
		return j.update(ctx, func(r *deletion.Record) {
			setProgress(&r.Match, round)
			r.Match.Traces, r.Match.Sample, r.Match.Estimated = len(found), sample, !exact && len(found) < len(ids)
			r.Match.Complete = round.Last || !r.DryRun
		})
	}
	if !j.record.DryRun {
		counting, cancel := context.WithTimeout(ctx, countTimeout)
		defer cancel()
		e.For, e.LiveAnyway = countTime, true
		round, err := j.round(counting, nil, e)
		if err != nil {
			round = new(search.Round)
		}
		return save(round, round.Last && len(round.Missing) == 0)
	}
	var missing incomplete
	for !j.record.Match.Complete {
		round, err := j.round(ctx, nil, e)
		if err != nil {
			return err
		}
		for _, k := range slices.Concat(round.Searched, round.Failed) {
			tried[k] = true
		}
		missing = withMissing(missing, round)
		if err := save(round, len(missing) == 0); err != nil {
			return err
		}
	}
	if j.record.Match.Estimated {
		return missing
	}
	return nil
}

// extent returns periods that enclose the traces of the request, or none unless all of them are found quickly. That
// includes the case that an earlier tombstone of the request hides some.
func (j *job) extent(ctx context.Context) []deletion.Period {
	count := j.record.Traces.Count()
	if j.o.Search == nil || count == 0 || count > maxDated {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	ids, err := j.record.Traces.ReadAll(ctx, j.o.Store, j.tenant, j.id)
	if err != nil {
		return nil
	}
	all, _ := traceql.Parse("{ }") // it is valid
	a, err := j.o.Search(ctx, j.tenant, &traceql.SearchRequest{Query: all, Limit: count, SpansPerSpanset: 1, Only: &traceql.TraceFilter{IDs: ids, MaxHash: math.MaxUint64}})
	if err != nil || !a.Complete() || len(a.Traces) < len(ids) {
		return nil
	}
	periods := make([]deletion.Period, len(a.Traces))
	for i := range a.Traces {
		periods[i] = deletion.Period{From: a.Traces[i].Start, To: max(a.Traces[i].End, a.Traces[i].Start, 1)}
	}
	slices.SortFunc(periods, func(a, b deletion.Period) int { return cmp.Compare(a.From, b.From) })
	for pause := uint64(time.Minute); ; pause *= 2 {
		periods = joined(periods, pause)
		if len(periods) <= maxPeriods {
			return periods
		}
	}
}

// joined returns sorted periods, with one in place of those that are at most a pause apart.
func joined(periods []deletion.Period, pause uint64) (out []deletion.Period) {
	for _, p := range periods {
		last := len(out) - 1
		if last >= 0 && p.From-min(p.From, out[last].To) <= pause {
			out[last].To = max(out[last].To, p.To)
		} else {
			out = append(out, p)
		}
	}
	return out
}

// archivedAmong returns those of some traces that are archived. An error only lowers a count, and a dry run
// reports it with the preview of the archive.
func (j *job) archivedAmong(ctx context.Context, ids []trace.ID) []trace.ID {
	if j.o.Archived == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	list, _ := j.o.Archived(ctx, j.tenant)
	archived := make(map[trace.ID]bool, len(list))
	for _, id := range list {
		archived[id] = true
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id trace.ID) bool { return !archived[id] })
}

func setProgress(m *deletion.Match, round *search.Round) {
	m.SpansSearched, m.SpansToSearch = round.Spans-round.SpansLeft, round.Spans
}

// matches collects the traces of a request, and which blocks they came from.
type matches struct {
	*job
	ids, parts *deletion.Builder
	sample     []string
}

// resume continues from the last checkpoint.
func (j *job) resume(ctx context.Context) (m *matches, err error) {
	m = &matches{job: j, sample: j.record.Match.Sample}
	if m.ids, err = deletion.NewBuilder(ctx, j.o.Store, j.tenant, j.id, j.record.Traces); err == nil {
		m.parts, err = deletion.NewBuilder(ctx, j.o.Store, j.tenant, j.id, j.record.Match.Searched)
	}
	return m, err
}

func (m *matches) add(ctx context.Context, ids []trace.ID) error {
	m.sample = withSample(m.sample, ids)
	if err := m.ids.Add(ctx, ids); err != nil {
		return err
	}
	return m.checkLimit(m.ids.Stored())
}

func (m *matches) checkLimit(traces int) error {
	if traces > m.cfg.MaxTraces && m.record.Kind == deletion.ByQuery {
		return refusal{fmt.Errorf("the query matches more than %d traces (deletion.max_traces): use a shorter time range, raise the limit, or delete the whole tenant", m.cfg.MaxTraces)}
	}
	return nil
}

// others returns the matches in places that queriers do not search.
func (j *job) others(ctx context.Context, query string, start, end uint64) ([]trace.ID, error) {
	if j.o.Also == nil {
		return nil, nil
	}
	return j.o.Also(ctx, j.tenant, query, start, end)
}

// checkpoint stores the matches, and then the record that names them.
func (m *matches) checkpoint(ctx context.Context, change func(*deletion.Match)) error {
	ids, err := m.ids.Save(ctx)
	if err == nil {
		err = m.checkLimit(ids.Count())
	}
	if err != nil {
		return err
	}
	parts, err := m.parts.Save(ctx)
	if err != nil {
		return err
	}
	failpoint.Reach("deletion-checkpoint")
	old := m.record
	err = m.update(ctx, func(r *deletion.Record) {
		r.Traces, r.Match.Searched, r.Match.Sample = ids, parts, m.sample
		r.Match.Traces = max(r.Match.Traces, ids.Count())
		change(&r.Match)
	})
	if err != nil {
		return err
	}
	replaced := old.Match.Searched.Runs
	if !old.Match.Committing { // otherwise a tombstone may name them
		replaced = slices.Concat(replaced, old.Traces.Runs)
	}
	replaced = slices.DeleteFunc(slices.Clone(replaced), func(r manifest.Run) bool {
		return slices.Contains(ids.Runs, r) || slices.Contains(parts.Runs, r)
	})
	return deletion.DeleteRuns(ctx, m.o.Store, m.tenant, m.id, replaced)
}

func parse(text string) (*traceql.Query, error) {
	query, err := traceql.Parse(text)
	if err != nil || query.Pipeline == nil { // the frontend has checked it, but may be of another release
		return nil, refusal{errors.New("this querier cannot parse the query: upgrade it")}
	}
	return query, nil
}

// matchQuery tries each source that was not searched yet once, with a checkpoint after each round.
func (j *job) matchQuery(ctx context.Context, text string, start, end uint64) error {
	query, err := parse(text)
	if err != nil {
		return err
	}
	m, err := j.resume(ctx)
	if err != nil {
		return err
	}
	searched, err := j.record.Match.Searched.ReadAll(ctx, j.o.Store, j.tenant, j.id)
	if err != nil {
		return err
	}
	tried := make(map[search.PartKey]bool, len(searched))
	for _, k := range searched {
		tried[search.PartKey(k)] = true
	}
	e := &search.Enumeration{Within: storage.TimeRange{Start: start, End: end}, For: j.roundTime, Found: m.add, Skip: func(k search.PartKey) bool { return tried[k] }}
	if j.record.Overlap {
		e.Within, e.Overlapping = storage.TimeRange{}, e.Within
	}
	var missing incomplete
	for began := time.Now(); ; {
		round, err := j.round(ctx, query, e)
		if err != nil {
			return err
		}
		// A failure matters only if it has kept a block or the ingesters from being searched for good.
		if len(round.Failed) > 0 || round.Last {
			missing = withMissing(missing, round)
		}
		searched = searched[:0]
		for _, k := range round.Searched {
			searched, tried[k] = append(searched, trace.ID(k)), true
		}
		for _, k := range round.Failed {
			tried[k] = true
		}
		var others []trace.ID
		if round.Last {
			if others, err = j.others(ctx, text, start, end); err != nil {
				missing = append(missing, err.Error())
			}
		}
		if err := errors.Join(m.parts.Add(ctx, searched), m.add(ctx, others)); err != nil {
			return err
		}
		err = m.checkpoint(ctx, func(match *deletion.Match) {
			setProgress(match, round)
			match.Complete = round.Last && len(missing) == 0
		})
		switch {
		case err != nil || j.record.Match.Complete:
			return err
		case round.Last:
			return missing
		case len(missing) == 0 && time.Since(began) >= j.turnTime: // the checkpoint does not say which blocks have failed
			return errTurnOver
		}
	}
}
