package deleter

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/rollups"
)

// maxRollupRows limits the hashes of rows in a tombstone, of which each takes 8 bytes in the manifest.
const maxRollupRows = 50_000

// rollupMatches collects what a request selects in the rollups of spans that retention rules have removed.
type rollupMatches struct {
	queries   []*rollupQuery
	undecided bool
	selection deletion.RollupSelection
	spans     map[ulid.ULID]uint64 // by block that was searched
}

// tombstoneField returns the value for manifest.Tombstone.Rollups. m may be nil.
func (m *rollupMatches) tombstoneField() []byte {
	if m == nil || m.selection.Len() == 0 {
		return nil
	}
	return m.selection
}

// beginRollups returns the matches that a tombstone of the request already has.
func (j *job) beginRollups(ctx context.Context, s *manifest.State) (*rollupMatches, error) {
	r, m := j.record, &rollupMatches{spans: map[ulid.ULID]uint64{}}
	fields, err := m.compile(r, j.o.Limits.Derived(j.tenant))
	if err != nil {
		return nil, err
	}
	if old := s.Tombstone(j.id); old != nil && len(old.Rollups) > 0 {
		m.selection = old.Rollups
		return m, m.selection.Check()
	}
	now, err := deletion.Modified(ctx, j.o.Store, r)
	if err != nil {
		return nil, err
	}
	stored, to := now.UnixNano(), ^rollups.Minute(0)
	for _, e := range s.Blocks {
		stored = max(stored, e.Committed)
	}
	if r.End != 0 { // a minute that is partly in the range may hold a selected name
		to = rollups.OfNanos(r.End-1) + 1
	}
	m.selection = deletion.NewRollupSelection(fields, rollups.OfNanos(r.Start), to, stored)
	return m, nil
}

// compile sets the queries for the subjects that the request can change, and returns the fields that they use.
func (m *rollupMatches) compile(r *deletion.Record, rules *derived.Rules) (fields deletion.RowFields, err error) {
	text := everyTrace
	if r.Kind == deletion.ByQuery {
		text = r.Query
	}
	query, err := parse(text)
	if err != nil {
		return 0, err
	}
	for subject := range rollups.Subject(rollups.Subjects) {
		var former *redaction.Attribute
		if a, err := redaction.ParseAttribute(r.Attribute); err == nil && !deletion.NamesRollups(a, subject, rules) {
			if !a.In(storage.OfResource) || r.Kind == deletion.ByIDs {
				continue
			}
			former = &a
		}
		if r.Kind == deletion.ByIDs { // rollups have no trace IDs
			m.undecided = m.undecided || r.Match.Traces < r.Traces.Count()
			continue
		}
		q, err := newRollupQuery(query.Pipeline, subject, rules)
		if err != nil {
			return 0, refusal{err}
		}
		q.former = former
		// The edges of deleted spans have no name that their operations lack, unless the query names the peer.
		m.undecided = m.undecided || q.partial && former == nil && (subject == rollups.Operations || r.Attribute != "")
		m.queries = append(m.queries, q)
		if q.program != nil {
			fields |= q.fields
		}
	}
	return fields, nil
}

// queriesFor returns the queries that can select rows of a block.
func (m *rollupMatches) queriesFor(ctx context.Context, b *block.Block) (queries []*rollupQuery, err error) {
	for _, q := range m.queries {
		if q.former != nil {
			part, _ := b.Part(false)
			smallest, _, err := part.RemovedRollup(ctx, rollups.Edges, rollups.View{Step: 60})
			if err != nil {
				return nil, err
			}
			if smallest.Info == nil || !deletion.NamesEnvironments(*q.former, smallest.Info) {
				continue
			}
			m.undecided = m.undecided || q.partial
		}
		if q.program != nil {
			queries = append(queries, q)
		}
	}
	return queries, nil
}

// matchRollups searches the rollups of a manifest that this job has not searched yet. It returns the blocks
// that it could not read.
func (j *job) matchRollups(ctx context.Context, s *manifest.State) (missing incomplete, err error) {
	if j.record.DeletesTenant() || !slices.ContainsFunc(s.Blocks, (*manifest.Entry).RollupsOnly) {
		return nil, nil
	}
	if j.rollups == nil {
		m, err := j.beginRollups(ctx, s)
		if err != nil {
			return nil, err
		}
		j.rollups = m
	}
	ctx = derived.NewContext(ctx, j.o.Limits.Derived(j.tenant))
	m, covered, spans := j.rollups, false, uint64(0)
	for _, e := range s.Blocks {
		if !m.selection.Covers(e) {
			continue
		}
		if _, searched := m.spans[e.ID]; !searched {
			if err := j.searchRollups(ctx, e); ctx.Err() != nil {
				return nil, context.Cause(ctx)
			} else if err != nil {
				missing = append(missing, fmt.Sprintf("block %s: %v", e.ID, err))
			}
		}
		if m.selection.Len() > maxRollupRows && !j.record.Match.Committing {
			return nil, refusal{fmt.Errorf("the query matches more than %d different names in the rollups of spans that retention rules have removed: use a shorter time range, or select by service", maxRollupRows)}
		}
		covered, spans = true, spans+m.spans[e.ID]
	}
	return missing, j.update(ctx, func(r *deletion.Record) {
		found := &r.Match.Rollups // the compactor may have removed some rows already
		found.Changed, found.Spans, found.Undecided = m.selection.Len() > 0, max(found.Spans, spans), found.Undecided || covered && m.undecided
	})
}

// searchRollups adds the matching rows of one block to the selection.
func (j *job) searchRollups(ctx context.Context, e *manifest.Entry) error {
	m, hashes, spans := j.rollups, map[uint64]bool{}, uint64(0)
	b, err := block.Open(ctx, backend.BlockObjects(j.o.Store, j.tenant, e.ID), e.Meta(j.tenant), nil)
	if err != nil {
		return err
	}
	queries, err := m.queriesFor(ctx, b)
	if err != nil {
		return err
	}
	from, to := m.selection.Minutes()
	v := rollups.View{Step: 60}
	if from%60 != 0 || to%60 != 0 && to != ^rollups.Minute(0) {
		v.Step = 1
	}
	for _, q := range queries {
		if j.record.Kind == deletion.All { // all rows have one hash, so this takes no time
			hashes[m.selection.Hash(&deletion.RollupRow{Subject: q.subject})] = true
			continue
		}
		for _, outOfWindow := range []bool{false, true} {
			part, _ := b.Part(outOfWindow)
			stored, _, err := part.RemovedRollup(ctx, q.subject, v)
			if err != nil {
				return err
			}
			rows, calls := rowsIn(stored.Series, q.subject, from, to)
			if len(rows) == 0 {
				continue
			}
			selected, err := q.program.SelectRows(ctx, rows, nil)
			if err != nil {
				return err
			}
			for i := range selected.Each {
				hashes[m.selection.Hash(&rows[i])], spans = true, spans+calls[i]
			}
		}
	}
	m.selection, m.spans[e.ID] = m.selection.With(slices.Collect(maps.Keys(hashes))), spans
	return nil
}

// rowsIn returns the rows that have counts in the minutes [from, to). For operations it also counts their spans.
func rowsIn(series rollups.Packed, subject rollups.Subject, from, to rollups.Minute) (rows rowBatch, spans []uint64) {
	var reader rollups.Reader
	for e := range series.Entries {
		inRange, calls := false, uint64(0)
		for p := range reader.Points(e) {
			if p.Minute >= from && p.Minute < to {
				if inRange = true; subject == rollups.Operations && !e.IsExtra() {
					calls += uint64(p.Calls)
				}
			}
		}
		if !inRange {
			continue
		}
		k := e.Key()
		for _, r := range deletion.RowsOf(subject, &k) {
			rows, spans = append(rows, r), append(spans, calls)
		}
	}
	return rows, spans
}
