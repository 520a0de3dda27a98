package querier

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/redact"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// plan is what a query knows of its sources: one version of the list of blocks, and what is
// in no block of that yet. One goroutine works on it; what it reads at the same time goes
// through readSources.
type plan struct {
	querier        *Querier
	tenant         tenant.ID // or several
	limits         *limits.Limits
	began          time.Time
	final          bool // no other plan will follow
	pinned         []pinnedList
	owner          map[*manifest.Entry]int // in pinned, where there are several
	list           *manifest.State         // of all tenants
	sources        []source
	added          bits // of the list's blocks: two each, for normal and out-of-window traces
	shard          storage.Shard
	reader         *redact.Reader // nil: sees all spans whole
	deleted        func() map[trace.ID]bool
	completeness   storage.Completeness
	usage          *block.Usage
	logged         int // how many of completeness.Failed the ingester named, which has logged them
	failures       int // sources that have failed
	tooLargeTraces int // how often one was not looked at as a whole

	limiter    batchLimiter
	held       heldBlocks
	split      *splitTraces // traces that lie in several sources; nil: nothing is known
	splitAsked bool         // knownSplitTraces was called

	copiesTables []*copies.Table // by place in pinned; nil: not read
}

// pinnedList is the list of one tenant in the version that a query goes by.
type pinnedList struct {
	tenant tenant.ID
	list   *manifest.State
	newer  *manifest.State // read because an object was gone
}

// listOf returns whose a block is.
func (p *plan) listOf(e *manifest.Entry) *pinnedList { return &p.pinned[p.owner[e]] }

// errBlockGone reports that a block has left the list while the query read it.
var errBlockGone = errors.New("a block was merged or has expired")

// maxAttempts is how often a query is planned. A block that leaves the list keeps its
// objects for longer than any query takes, so a second plan is rare.
const maxAttempts = 3

// maxPlanTime is how long it may take to read a list and to ask the ingesters. Those that
// held spans which are in blocks of a newer list may be gone after that (rule R13 of
// docs/components/replication.md).
const maxPlanTime = 8 * time.Second

// withPlan makes a plan and has the answer made with it; again from the beginning if a
// block is gone that was in the plan.
func (q *Querier) withPlan(ctx context.Context, id tenant.ID, kind string, answer func(context.Context, *plan) error) (storage.Completeness, error) {
	ctx, leave, err := q.enter(ctx, id, kind)
	if err != nil {
		return storage.Completeness{}, err
	}
	defer leave()
	var u block.Usage
	ctx, end := block.WithReadahead(storage.WithComputeSlots(block.WithUsage(ctx, &u)), readaheadBytes)
	defer end()
	for try := 1; ; try++ {
		p, err := q.newPlan(ctx, id)
		p.usage = &u
		if err == nil {
			p.final = try == maxAttempts
			err = answer(ctx, p)
			p.release()
		}
		if errors.Is(err, errBlockGone) {
			continue
		}
		p.completeness.Gets, p.completeness.Bytes = u.Gets.Load()-u.Cached.Load(), u.Bytes.Load()-u.CachedBytes.Load()
		p.completeness.Ahead = p.ahead(time.Now())
		q.report.queryDone(id, kind, &p.completeness, p.completeness.Failed[p.logged:])
		if p.reader != nil { // what was read depends on what hidden spans have
			p.completeness.Gets, p.completeness.Bytes, p.completeness.Ahead = 0, 0, 0
		}
		return p.completeness, err
	}
}

// ahead returns how far spans of the sources lie ahead of now, in whole seconds; what lies
// beyond storage.Ahead is in no range without an end.
func (p *plan) ahead(now time.Time) time.Duration {
	at := uint64(max(now.UnixNano(), 0))
	last, furthest := at, at+uint64(storage.Ahead)
	for i := range p.sources {
		if b := &p.sources[i].bounds; b.MinStart <= furthest {
			last = max(last, min(b.MaxStart, furthest))
		}
	}
	return time.Duration(last - at).Truncate(time.Second)
}

// newPlan pins one version of the list of each tenant. A query over several tenants is answered
// as if their spans were one tenant's.
func (q *Querier) newPlan(ctx context.Context, id tenant.ID) (*plan, error) {
	p := &plan{querier: q, tenant: id, limits: q.limits.Of(id), began: time.Now(), reader: redact.FromContext(ctx)}
	p.deleted = sync.OnceValue(p.deletedTraces)
	for _, one := range id.Each() {
		if err := p.pin(ctx, one); err != nil {
			p.release()
			return p, err
		}
	}
	p.completeness.SourcesPlanned = len(p.sources) + len(p.completeness.Failed)
	p.mergeLists()
	p.added = make(bits, (2*len(p.list.Blocks)+63)/64)
	return p, nil
}

// mergeLists makes one list of those of several tenants. A trace that was deleted in one of them
// is in no answer over them.
func (p *plan) mergeLists() {
	if len(p.pinned) == 1 {
		p.list = p.pinned[0].list
		return
	}
	p.list, p.owner = new(manifest.State), map[*manifest.Entry]int{}
	for n := range p.pinned {
		l := p.pinned[n].list
		for _, e := range l.Blocks {
			p.owner[e] = n
		}
		p.list.Blocks = append(p.list.Blocks, l.Blocks...)
		p.list.Tombstones = append(p.list.Tombstones, l.Tombstones...)
	}
	slices.SortFunc(p.list.Blocks, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
}

// pin fixes one version of a tenant's list, so that no span falls between what is live and
// what is in blocks. It adds the sources of what is live.
func (p *plan) pin(ctx context.Context, id tenant.ID) error {
	q := p.querier
	for atLeast, try := uint64(0), 1; ; try++ {
		began := time.Now()
		read, cancel := memory.WithHalfTheTime(ctx)
		list, err := q.blocks.View(read, id, atLeast)
		cancel()
		if ctx.Err() != nil {
			return fmt.Errorf("plan query: %w", context.Cause(ctx))
		}
		if list == nil {
			list = new(manifest.State)
		}
		version := list.Version
		if err != nil {
			version = math.MaxUint64 // what is live can be had, whatever has moved into blocks
		}
		r, newer := q.recent.Recent(ctx, id, version)
		if took := time.Since(began); newer == 0 && err == nil && took > maxPlanTime {
			if try < maxAttempts && ctx.Err() == nil {
				for _, s := range r.Sources {
					s.Release()
				}
				continue
			}
			err = fmt.Errorf("it may be too old: reading it and asking the ingesters took %s", took.Round(time.Second))
		}
		if newer == 0 {
			p.pinned = append(p.pinned, pinnedList{tenant: id, list: list})
			p.addLive(&r, err)
			return nil
		}
		atLeast = newer
	}
}

// addLive takes what the ingester has; unread is why there may be a newer list.
func (p *plan) addLive(r *storage.Recent, unread error) {
	p.completeness.Replaying = p.completeness.Replaying || r.Replaying
	p.completeness.Failed = slices.Insert(slices.Clip(p.completeness.Failed), p.logged, r.Failed...)
	p.logged += len(r.Failed)
	if unread != nil {
		p.completeness.Failed = append(p.completeness.Failed, storage.FailedSource{Name: "list of blocks", Reason: unread.Error()})
	}
	for _, s := range r.Sources {
		if b, ok := s.Bounds(); ok {
			p.sources = append(p.sources, source{Source: s, bounds: b})
		} else {
			s.Release()
		}
	}
}

// excludes reports whether a trace is in no answer of this query. One that was deleted is in
// none from the moment that the list says so, wherever its spans are; one that is not in
// the query's shard is in that of another one.
func (p *plan) excludes(id *trace.ID) bool {
	return !p.shard.Has(id) || len(p.list.Tombstones) > 0 && p.deleted()[*id]
}

// excludesAny reports whether there may be traces that excludes is true of.
func (p *plan) excludesAny() bool { return !p.shard.All() || len(p.list.Tombstones) > 0 }

func (p *plan) deletedTraces() map[trace.ID]bool {
	out := map[trace.ID]bool{}
	for _, m := range p.list.Tombstones {
		for _, id := range m.Traces {
			out[id] = true
		}
	}
	return out
}
