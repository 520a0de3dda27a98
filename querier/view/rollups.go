package view

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage/rollups"
)

// Rollups returns the rollups of the source that agree with the view.
//
// Every user sees the service, name, kind, status and times of every span, so redaction does not
// affect the rollup of operations, and hidden rows are subtracted from it. Redaction does affect
// what depends on attributes. Edges and names cannot be corrected by subtraction, and are not
// offered where something is redacted or deleted.
func (v View) Rollups() (r plan.Rollups) {
	s := v.set
	_, isBlock := v.source().BlockKey()
	intact := s.reader == nil && !v.namesIncludeDeleted()
	if intact {
		r |= plan.AttributeNames
	}
	if intact && !v.namesIncludeCopies() {
		r |= plan.OperationNames
	}
	if isBlock && v.isUndivided() {
		if r |= plan.Operations; s.reader == nil {
			r |= plan.Resources | plan.Derived
		}
		if intact {
			r |= plan.Edges
		}
	}
	return s.redactions.usable(v.Source, r)
}

// HidesSampling reports whether a query that needs these rollups must not say which spans were sampled.
// Restricted users share the plain rollups, which also count the sampled spans of other namespaces.
func (s *Set) HidesSampling(needs plan.Rollups) bool {
	return s.reader != nil && needs == plan.Operations
}

// Rollup returns the rollups of a block for which Rollups has them.
func (v View) Rollup() rollups.Block { return rollup{v.source().Handle.(rollups.Block), v} }

type rollup struct {
	rollups.Block
	view View
}

// Rollup implements rollups.Block. It returns the block's rollup with that of the hidden rows.
func (r rollup) Rollup(ctx context.Context, subject rollups.Subject, want rollups.View) (stored rollups.Stored, ok bool, err error) {
	v := r.view
	stored, ok, err = r.Block.Rollup(ctx, subject, want)
	if !ok || err != nil || subject == rollups.Edges || len(v.hiddenDuplicates()) == 0 && !v.set.tombstones.mayHold(v.Source) {
		return stored, ok, err
	}
	hidden, err := v.hiddenRows(ctx, want)
	// A span may have been counted in other rows than those from which it would be subtracted.
	differs := stored.Folded || want.Weighted && (stored.Series.HasExtra() || hidden.HasExtra())
	if len(hidden) == 0 || differs || err != nil {
		return stored, len(hidden) == 0 && err == nil, err
	}
	stored.Hidden = hidden
	return stored, true, nil
}
