package recent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Recent returns the sources of the spans that are in no block of the given version of the tenant's
// manifest. The caller must release each source. If newer is not 0, spans have moved into blocks of that
// newer version: the caller must read it and call Recent again.
func (g *Ingesters) Recent(ctx context.Context, id tenant.ID, version uint64) (out storage.Recent, newer uint64) {
	q := &query{ingesters: g}
	q.list, q.rosterErr = g.roster.Read(ctx, roster.MaxAge)
	if q.rosterErr != nil { // a stale roster may lack ingesters
		q.list = &roster.List{Version: q.list.Version, Entries: q.list.Entries} // forget who had left: they may have rejoined
		q.recordRosterFailure(q.rosterErr)
	}
	q.members = g.members(q.list)
	began := time.Now()
	for round := 1; ; round++ {
		if round < maxRounds && !g.completeWithoutMissing(q.members) {
			q.retryRefused()
		}
		answers := g.ask(ctx, q.members, &peer.RecentRequest{Tenant: id, Version: version, Asked: askedOf(q.members), Since: time.Since(began)})
		r := q.learn(ctx, answers)
		switch {
		case r.newer > 0:
			release(answers)
			return storage.Recent{}, r.newer
		case r.askAgain() && round < maxRounds && ctx.Err() == nil:
			release(answers)
		default:
			return q.result(ctx, answers, r), 0
		}
	}
}

// query is one request to all ingesters. It may take several rounds.
type query struct {
	ingesters *Ingesters
	list      *roster.List
	rosterErr error // if not nil, list may be stale
	members   []member
	failed    []storage.FailedSource
}

// round summarizes the answers of one round.
type round struct {
	newer  uint64             // the manifest version that has the spans that ingesters have dropped
	more   bool               // the answers named more ingesters, or some are replaying their WALs
	silent []portion.Identity // ingesters that were asked and did not answer
}

// askAgain reports whether the round must be repeated, with more ingesters or without the silent ones.
func (r *round) askAgain() bool { return r.more || len(r.silent) > 0 }

// learn updates q.members from the answers, and adds the ingesters that the answers name.
func (q *query) learn(ctx context.Context, answers []answer) (r round) {
	for k := range answers {
		a := &answers[k]
		switch {
		case a.Recent == nil && a.err == nil: // not asked
		case a.err != nil:
			q.members[k].skipped, r.silent = a.err.Error(), append(r.silent, q.members[k].Identity)
		case a.Newer > 0:
			r.newer = max(r.newer, a.Newer)
		case a.Replaying && !q.members[k].replaying && len(q.members) > 1:
			q.members[k].replaying, r.more = true, true
		default:
			for _, o := range a.Owners {
				if !q.list.IsGone(o) {
					r.more = q.addMember(member{Identity: o}) || r.more
				}
			}
			if a.Roster > q.list.Version && q.rosterErr == nil {
				r.more = q.readRoster(ctx) || r.more
			}
		}
	}
	return r
}

// retryRefused gives another try to the ingesters that refused earlier queries. During a rolling restart, one
// ingester is back by the time the next goes down.
func (q *query) retryRefused() {
	for k := range q.members {
		if m := &q.members[k]; m.retryable {
			m.skipped, m.retryable = "", false
		}
	}
}

func (q *query) addMember(m member) (added bool) {
	if slices.ContainsFunc(q.members, func(o member) bool { return o.Identity == m.Identity }) {
		return false
	}
	q.members = append(q.members, m)
	return true
}

// readRoster reads the latest roster and adds its ingesters to q.members.
func (q *query) readRoster(ctx context.Context) (added bool) {
	if q.list, q.rosterErr = q.ingesters.roster.Read(ctx, 0); q.rosterErr != nil { // ingesters that only the new roster lists are not asked
		q.recordRosterFailure(q.rosterErr)
		return false
	}
	for _, m := range q.ingesters.members(q.list) {
		added = q.addMember(m) || added
	}
	return added
}

func (q *query) recordRosterFailure(err error) {
	q.failed = append(q.failed, storage.FailedSource{Name: "roster of ingesters", Reason: err.Error()})
}

// result combines the answers of the last round and reports what is missing from them.
func (q *query) result(ctx context.Context, answers []answer, r round) storage.Recent {
	out := storage.Recent{Failed: q.failed, NoRecords: true}
	needed, unsettled := q.members, r.askAgain()
	if q.rosterErr == nil && len(q.ingesters.failures(needed, unsettled)) > 0 { // some may have left since the roster was read
		needed = q.ingesters.withoutGone(ctx, needed)
		unsettled = r.more || slices.ContainsFunc(needed, func(m member) bool { return slices.Contains(r.silent, m.Identity) })
	}
	whole := q.ingesters.completeWithoutMissing(needed)
	for k, a := range answers {
		if a.Recent != nil {
			out.Replaying = out.Replaying || a.Replaying && (!q.members[k].replaying || !whole)
			out.Sources = append(out.Sources, a.Sources...)
			out.Failed = append(out.Failed, a.Failed...)
			out.NoRecords = out.NoRecords && a.NoRecords
		}
	}
	out.Failed = append(out.Failed, q.ingesters.failures(needed, unsettled)...)
	if unsettled && len(out.Failed) == 0 {
		out.Failed = append(out.Failed, storage.FailedSource{Name: "ingesters", Reason: fmt.Sprintf("the set of ingesters to query grew in each of %d rounds", maxRounds)})
	}
	out.NoRecords = out.NoRecords && len(out.Failed) == 0
	return out
}
