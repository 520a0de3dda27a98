package thin

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// The queries of retention rules are about spans, so they do not run on log records. The records of a trace stay as
// long as its tenant has the trace, and are judged again whenever a block with its spans is.

const (
	// spansWait is how long records wait for spans that have not come, unless the default retention is shorter.
	spansWait = 24 * time.Hour
	// locatedAtOnce limits the traces that are looked up together.
	locatedAtOnce = 1 << 16
)

// recordsJudge is the retention.Judge of a companion.
type recordsJudge struct{ records, spans *Judge }

// logged is a trace that has records in a block.
type logged struct {
	id      trace.ID
	records uint32
	until   time.Duration // the age of the block at which it must be judged again; 0 removes it
}

// Select implements retention.Judge.
func (j *recordsJudge) Select(ctx context.Context, state *manifest.State, job retention.Job) (*retention.Selection, error) {
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return nil, err
	}
	out := &retention.Selection{Unchanged: manifest.Judge{}, Removed: rollups.NewBuilder(rules)}
	age := job.Now.Sub(retention.HourOf(job.Blocks[0]))
	judged := block.Thinning{Share: retention.All, Weight: 1, Policy: job.Policy.Checksum(), At: job.Policy.LastEnded(age)}
	kept := &retention.Output{Thinning: judged}
	for _, e := range job.Blocks {
		traces, err := j.tracesOf(ctx, state, e)
		if err != nil {
			return nil, err
		}
		if err := j.judge(ctx, job, traces); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(traces, func(t logged) bool { return t.until == 0 }) {
			out.Unchanged[e.ID] = new(withTraces(judged, traces))
			continue
		}
		out.Inputs = append(out.Inputs, e)
		traces = slices.DeleteFunc(traces, func(t logged) bool { return t.until == 0 })
		if len(traces) == 0 {
			continue
		}
		kept.Inputs, kept.Thinning = append(kept.Inputs, e), withTraces(kept.Thinning, traces)
		for _, t := range traces {
			kept.Traces, kept.Spans = append(kept.Traces, t.id), kept.Spans+uint64(t.records)
		}
	}
	if len(kept.Inputs) > 0 {
		slices.SortFunc(kept.Traces, retention.CompareIDs)
		out.Outputs = append(out.Outputs, kept)
	}
	return out, nil
}

// withTraces returns the record of a block that also keeps some traces.
func withTraces(t block.Thinning, traces []logged) block.Thinning {
	for i := range traces {
		record(&t, &fragment{spans: traces[i].records}, &verdict{until: traces[i].until})
	}
	return t
}

// tracesOf returns the traces of a block of records, sorted.
func (j *recordsJudge) tracesOf(ctx context.Context, state *manifest.State, e *manifest.Entry) (traces []logged, err error) {
	add := func(ctx context.Context, _ int, b *view.Batch) error {
		t, err := b.Spans.Traces(ctx)
		if err != nil {
			return err
		}
		for at, id := range t.IDs {
			traces = append(traces, logged{id: id, records: t.First[at+1] - t.First[at]})
		}
		return nil
	}
	err = j.records.run(ctx, state, func(ctx context.Context, set *view.Set) error {
		traces = nil
		set.AddBlocks(func(other *manifest.Entry, _ *manifest.Part, _ bool) bool { return other.ID == e.ID })
		for _, i := range set.All() {
			read := func(ctx context.Context, _ storage.Source) error {
				return set.View(i).Each(ctx, "list the traces of log records", nil, add)
			}
			if err := set.ReadOne(ctx, i, read); err != nil {
				return err
			}
		}
		return nil
	})
	slices.SortFunc(traces, func(a, b logged) int { return retention.CompareIDs(a.id, b.id) })
	return traces, err
}

// judge sets logged.until.
func (j *recordsJudge) judge(ctx context.Context, job retention.Job, traces []logged) error {
	schedule, hour := job.Policy.Schedule(), retention.HourOf(job.Blocks[0])
	age := job.Now.Sub(hour)
	for some := range slices.Chunk(traces, locatedAtOnce) {
		ids := make([]trace.ID, len(some))
		for k := range some {
			ids[k] = some[k].id
		}
		err := j.spans.run(ctx, job.Owner, func(ctx context.Context, set *view.Set) error {
			return set.Split.EachHolder(ctx, ids, func(k int, source int32) {
				spans := set.Sources[source].Entry
				until := schedule.Until(spans)
				if until <= age { // the spans have not had their turn yet
					until = max(age, until+retention.HourOf(spans).Sub(hour)) + time.Hour
				}
				some[k].until = min(until, retention.OrForever(some[k].until))
			})
		})
		if err != nil {
			return err
		}
	}
	wait := min(spansWait, job.Policy.Default)
	for i := range traces {
		if traces[i].until == 0 && age < wait {
			traces[i].until = wait
		}
	}
	return nil
}

// LostEdges implements retention.Judge. Records have no service graph.
func (*recordsJudge) LostEdges(context.Context, *manifest.State, *manifest.State) (retention.Loss, error) {
	return retention.Loss{}, nil
}

// Rebase implements retention.Judge.
func (*recordsJudge) Rebase(context.Context, *manifest.State) (retention.Loss, error) {
	return retention.Loss{}, nil
}
