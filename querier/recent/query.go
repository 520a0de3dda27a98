package recent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/cluster/peer"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/roster"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Recent returns the sources of the spans that are in no block of a version of the
// tenant's list, each to be released. newer is not 0 if spans have moved into blocks of
// that version: read it, and ask again.
func (g *Ingesters) Recent(ctx context.Context, id tenant.ID, version uint64) (out storage.Recent, newer uint64) {
	q := &query{ingesters: g}
	q.list, q.rosterErr = g.roster.Read(ctx, roster.MaxAge)
	if q.rosterErr != nil { // an old one may lack ingesters
		q.list = &roster.List{Version: q.list.Version, Entries: q.list.Entries} // without those who had left: they may be back
		q.noteRosterFailure(q.rosterErr)
	}
	q.members = g.members(q.list)
	began := time.Now()
	for round := 1; ; round++ {
		if round < maxRounds && !g.wholeWithoutMissing(q.members) {
			q.askSpares()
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

// query is one question to all ingesters, which may take several rounds.
type query struct {
	ingesters *Ingesters
	list      *roster.List
	rosterErr error // the list may be an old one
	members   []member
	failed    []storage.FailedSource
}

// round is what the answers to a round change.
type round struct {
	newer  uint64             // version of the list that has spans which ingesters have dropped
	more   bool               // more ingesters were named, or still read their logs
	silent []portion.Identity // they were asked, and did not answer
}

// askAgain reports whether the answers do not count: more ingesters must be asked, or the same
// without those that are silent.
func (r *round) askAgain() bool { return r.more || len(r.silent) > 0 }

// learn notes in members what the answers say of them, and adds those that they name.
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

// askSpares gives those another try that have refused earlier queries: when ingesters restart in turn, one is
// back by the time that the next one is away.
func (q *query) askSpares() {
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

// readRoster reads the newest roster, and adds whom it names.
func (q *query) readRoster(ctx context.Context) (added bool) {
	if q.list, q.rosterErr = q.ingesters.roster.Read(ctx, 0); q.rosterErr != nil { // whom only the new one names is not asked
		q.noteRosterFailure(q.rosterErr)
		return false
	}
	for _, m := range q.ingesters.members(q.list) {
		added = q.addMember(m) || added
	}
	return added
}

func (q *query) noteRosterFailure(err error) {
	q.failed = append(q.failed, storage.FailedSource{Name: "roster of ingesters", Reason: err.Error()})
}

// result puts the answers of the last round together, and says what they lack.
func (q *query) result(ctx context.Context, answers []answer, r round) storage.Recent {
	out := storage.Recent{Failed: q.failed}
	needed, unsettled := q.members, r.askAgain()
	if q.rosterErr == nil && len(q.ingesters.failures(needed, unsettled)) > 0 { // some may have left since the roster was read
		needed = q.ingesters.withoutGone(ctx, needed)
		unsettled = r.more || slices.ContainsFunc(needed, func(m member) bool { return slices.Contains(r.silent, m.Identity) })
	}
	whole := q.ingesters.wholeWithoutMissing(needed)
	for k, a := range answers {
		if a.Recent != nil {
			out.Replaying = out.Replaying || a.Replaying && (!q.members[k].replaying || !whole)
			out.Sources = append(out.Sources, a.Sources...)
			out.Failed = append(out.Failed, a.Failed...)
		}
	}
	out.Failed = append(out.Failed, q.ingesters.failures(needed, unsettled)...)
	if unsettled && len(out.Failed) == 0 {
		out.Failed = append(out.Failed, storage.FailedSource{Name: "ingesters", Reason: fmt.Sprintf("more of them were named each of %d times", maxRounds)})
	}
	return out
}
