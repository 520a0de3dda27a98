package storecopy

import (
	"context"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

// mergeBlocks copies a tenant's live blocks, and adds them to its manifest in one step.
func (m *tenantMerge) mergeBlocks(ctx context.Context) error {
	if m.from.Version == 0 {
		return nil
	}
	to, err := m.lists.Commit(ctx, m.id) // a manifest must exist before the first block
	if err != nil {
		return err
	}
	whole, err := m.withoutIncomplete(ctx, m.chooseBlocks())
	if err != nil {
		return err
	}
	chosen := &manifest.State{Blocks: whole}
	m.reportRedacted(slices.Concat(chosen.Blocks, m.rewritten()))
	var unlisted []ulid.ULID
	prefix := string(m.id) + "/blocks/"
	err = m.each(ctx, m.src, prefix, func(ctx context.Context, o backend.Object) error {
		folder, name, _ := strings.Cut(o.Key[len(prefix):], "/")
		b, err := ulid.ParseStrict(folder)
		if err != nil {
			return nil // not ours
		}
		if chosen.Block(b) != nil {
			return m.ensure(ctx, o)
		}
		if name != block.MetaObject {
			return nil
		}
		lost, err := m.isLost(ctx, b)
		if lost {
			m.mu.Lock()
			defer m.mu.Unlock()
			unlisted = append(unlisted, b)
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(unlisted) > 0 {
		m.omit(Unlisted, "%s, missing from the source's manifest: run clew inspect manifest --rebuild --replace on the source, and merge again", some("block", unlisted))
	}
	var ops []manifest.Op
	for _, e := range chosen.Blocks {
		added := *e
		added.AppliedTombstones = 0 // tombstones have other numbers in the destination
		ops = append(ops, manifest.Add{Block: &added, BegunAt: to.Version})
	}
	var coverage []block.Coverage // keeps the WAL from adding these spans again
	for _, s := range m.from.Coverage {
		coverage = append(coverage, s.Coverage)
	}
	ops = append(ops, manifest.Cover{Coverage: coverage})
	for _, p := range m.from.Pins {
		ops = append(ops, manifest.AddPin{Name: p.Name})
	}
	_, err = m.lists.Commit(ctx, m.id, ops...)
	return err
}

// withoutIncomplete returns those of some blocks that are whole in the source. It reports the blocks that the
// destination will not be able to read.
func (m *tenantMerge) withoutIncomplete(ctx context.Context, blocks []*manifest.Entry) (whole []*manifest.Entry, err error) {
	from, err := listBlocks(ctx, m.src, m.id)
	if err != nil {
		return nil, err
	}
	to, err := listBlocks(ctx, m.dst, m.id)
	if err != nil {
		return nil, err
	}
	for _, e := range blocks {
		own := m.to.Block(e.ID)
		if from.isIncomplete(e) {
			if own == nil || to.isIncomplete(own) {
				m.omitIncomplete(m.id, e.ID, lostObjects)
			}
			continue
		}
		if own != nil && isPlaceholder(own) {
			m.omitIncomplete(m.id, e.ID, staleEntry)
		}
		whole = append(whole, e)
	}
	return whole, nil
}

// isLost reports whether a finished block of the source is in neither manifest, and may have the only copy of
// its spans.
func (m *tenantMerge) isLost(ctx context.Context, b ulid.ULID) (bool, error) {
	if m.from.Block(b) != nil || m.from.WasRemoved(b) || m.from.IsAborted(b) || m.to.Block(b) != nil {
		return false, nil
	}
	raw, _, err := m.src.Read(ctx, backend.BlockPrefix(m.id, b)+block.MetaObject, "")
	if err != nil {
		return false, err
	}
	meta, damage := block.ParseMeta(raw)
	if damage != nil {
		return true, nil
	}
	if len(meta.Lineage) > 0 { // of a merge that was not committed, if its inputs are known
		return slices.ContainsFunc(meta.Lineage, func(in ulid.ULID) bool { return m.from.Block(in) == nil && !m.from.WasRemoved(in) }), nil
	}
	return len(meta.Coverage) == 0 || !m.from.CoversAll(meta.Coverage), nil
}

// chooseBlocks returns the blocks of the source that belong in the destination, and reports the others.
func (m *tenantMerge) chooseBlocks() (chosen []*manifest.Entry) {
	var own, ownThinned startTimes
	for _, e := range onlyIn(m.to, m.from) {
		own.add(e)
		if isThinned(e) {
			ownThinned.add(e)
		}
	}
	removed := map[ulid.ULID]manifest.Reason{}
	for _, r := range m.to.Removed {
		removed[r.ID] = r.Why
	}
	deletedAt, left := m.deletedAt(), map[Cause][]ulid.ULID{}
	for _, e := range m.from.Blocks {
		switch {
		case m.to.Block(e.ID) != nil:
			chosen = append(chosen, e)
		case deletedAt != 0 && e.Committed <= deletedAt:
			left[TenantDeleted] = append(left[TenantDeleted], e.ID)
		case !m.Distinct && (ownThinned.overlap(e) || isThinned(e) && own.overlap(e)):
			left[Thinned] = append(left[Thinned], e.ID)
		case removed[e.ID] == manifest.Expired:
			left[Expired] = append(left[Expired], e.ID)
		case removed[e.ID] == 0: // otherwise other blocks have its spans, or they are deleted
			chosen = append(chosen, e)
		}
	}
	if ids := left[TenantDeleted]; ids != nil {
		m.omit(TenantDeleted, "%s, stored before the tenant was deleted in the destination at %s", some("block", ids), time.Unix(0, deletedAt).UTC().Format(time.RFC3339))
	}
	if ids := left[Thinned]; ids != nil {
		m.omit(Thinned, "%s: both stores have data of that time, and retention rules have downsampled it in one, so shared spans would count twice", some("block", ids))
	}
	if ids := left[Expired]; ids != nil {
		m.omit(Expired, "%s, which the destination has removed by its retention or size limit", some("block", ids))
	}
	return chosen
}

// rewritten returns the live blocks of the source that the destination has replaced with others. They are not
// copied, so the destination lacks whatever a redaction has removed from them there.
func (m *tenantMerge) rewritten() (blocks []*manifest.Entry) {
	for _, r := range m.to.Removed {
		e := m.from.Block(r.ID)
		if e != nil && r.Why == manifest.Merged {
			blocks = append(blocks, e)
		}
	}
	return blocks
}

// onlyIn returns the blocks that are live in one manifest and not in another.
func onlyIn(s, other *manifest.State) []*manifest.Entry {
	return slices.DeleteFunc(slices.Clone(s.Blocks), func(e *manifest.Entry) bool { return other.Block(e.ID) != nil })
}

// isThinned reports whether a block counts spans that it does not hold. Queries cannot recognize other copies
// of those as duplicates.
func isThinned(e *manifest.Entry) bool { return e.RollupsOnly() || e.Weight() > 1 }

// startTimes is the times at which the spans of some blocks start: of their normal traces, and of the others.
type startTimes [2]block.Intervals

func partsOf(e *manifest.Entry) [2]*manifest.Part {
	return [...]*manifest.Part{&e.Normal, &e.OutOfWindow}
}

func hasSpans(p *manifest.Part) bool { return p.Traces > 0 || p.MaxEnd > 0 }

func (s *startTimes) add(e *manifest.Entry) {
	for k, p := range partsOf(e) {
		if hasSpans(p) {
			s[k].Add(min(p.MinStart, p.MaxStart), p.MaxStart)
		}
	}
}

func (s *startTimes) overlap(e *manifest.Entry) bool {
	for k, p := range partsOf(e) {
		i := sort.Search(len(s[k]), func(i int) bool { return s[k][i].To >= p.MinStart })
		if hasSpans(p) && i < len(s[k]) && s[k][i].From <= p.MaxStart {
			return true
		}
	}
	return false
}
