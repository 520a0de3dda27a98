package trace

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
)

// assemble builds a Trace from the spans of one trace. It reorders the slice.
func (a *assembly) assemble(pending []*pendingSpan) (*Trace, error) {
	if err := ctxsort.Func(a.ctx, pending, compareIDAndStart); err != nil {
		return nil, err
	}
	pending, err := a.mergeCopies(pending)
	if err != nil {
		return nil, err
	}
	if err := a.group(pending); err != nil {
		return nil, err
	}
	kept, err := a.distinct(pending)
	if err != nil {
		return nil, err
	}
	if err := ctxsort.Func(a.ctx, kept, comparePending); err != nil {
		return nil, err
	}

	t := &Trace{ID: kept[0].trace, Spans: make([]Span, len(kept))}
	var last *scopeGroup
	for i := range kept {
		if err := a.checkCanceled(i); err != nil {
			return nil, err
		}
		g := kept[i].group
		if g != last {
			if last == nil || g.resource != last.resource {
				t.Resources = append(t.Resources, Resource{
					Raw:     g.resource.raw,
					Service: ServiceNameFromResource(g.resource.raw),
					First:   int32(len(t.Scopes)),
				})
			}
			t.Scopes = append(t.Scopes, Scope{Raw: g.raw, Resource: int32(len(t.Resources) - 1), First: int32(i)})
			last = g
		}
		t.Resources[len(t.Resources)-1].End = int32(len(t.Scopes))
		t.Scopes[len(t.Scopes)-1].End = int32(i + 1)
		t.Spans[i] = kept[i].Span
		t.Spans[i].Scope = int32(len(t.Scopes) - 1)
	}
	return t, nil
}

func compareIDAndStart(a, b *pendingSpan) int {
	return cmp.Or(cmp.Compare(idKey(a.ID), idKey(b.ID)), cmp.Compare(a.Start, b.Start))
}

// mergeCopies replaces, in place, the copies of each span with the span that counts. Equal spans may remain. The list
// must be sorted by compareIDAndStart.
func (a *assembly) mergeCopies(pending []*pendingSpan) ([]*pendingSpan, error) {
	for from, to := 0, 1; from < len(pending); from, to = to, to+1 {
		first, differ := pending[from], false
		for ; to < len(pending) && compareIDAndStart(first, pending[to]) == 0; to++ {
			p := pending[to]
			differ = differ || p.resource != first.resource || p.scope != first.scope || !bytes.Equal(p.Raw, first.Raw)
		}
		if !differ {
			continue
		}
		if err := cmp.Or(a.ctx.Err(), a.mergeAmong(pending[from:to])); err != nil {
			return nil, fmt.Errorf("span %s of trace %s: %w", first.ID, first.trace, err)
		}
	}
	return slices.DeleteFunc(pending, func(p *pendingSpan) bool { return p == nil }), nil
}

// mergeAmong merges the copies among spans with one ID and start. It sets those that no longer count to nil.
func (a *assembly) mergeAmong(spans []*pendingSpan) error {
	list := make([]Encoded, len(spans))
	for i, p := range spans {
		list[i] = Encoded{a.resources.all[p.resource].raw, a.scopes.all[p.scope].raw, p.Raw}
	}
	groups, err := Copies(list)
	if err != nil {
		return err
	}
	for _, group := range groups {
		merged, same, err := MergeCopies(list, group)
		if err != nil {
			return err
		}
		for _, i := range group {
			if _, stays := slices.BinarySearch(same, i); !stays {
				spans[i] = nil
			}
		}
		if len(same) == 0 {
			if spans[group[0]], err = a.pendingOf(merged); err != nil {
				return err
			}
		}
	}
	return nil
}

// pendingOf reads a span that is in no fragment.
func (a *assembly) pendingOf(e Encoded) (p *pendingSpan, err error) {
	p = new(pendingSpan)
	if p.resource, err = a.intern(&a.resources, e.Resource); err != nil {
		return nil, err
	}
	if p.scope, err = a.intern(&a.scopes, e.Scope); err != nil {
		return nil, err
	}
	return p, cmp.Or(p.read(e.Span), a.charge(spanBytes+len(e.Span)))
}

// resourceGroup is a resource by content: its smallest byte form and the
// smallest start of its spans.
type resourceGroup struct {
	raw   []byte
	start uint64
}

// scopeGroup is a scope by content under a resource by content.
type scopeGroup struct {
	resource *resourceGroup
	raw      []byte
	start    uint64
}

// group assigns each span to its scopeGroup.
func (a *assembly) group(pending []*pendingSpan) error {
	resources := map[[32]byte]*resourceGroup{}
	scopes := map[[2][32]byte]*scopeGroup{}
	seen := map[[2]int32]*scopeGroup{} // by envelopes, of which there are few
	for i := range pending {
		if err := a.checkCanceled(i); err != nil {
			return err
		}
		p := pending[i]
		s := seen[[2]int32{p.resource, p.scope}]
		if s == nil {
			resource, scope := &a.resources.all[p.resource], &a.scopes.all[p.scope]
			r := resources[resource.hash]
			if r == nil {
				r = &resourceGroup{raw: resource.raw, start: p.Start}
				resources[resource.hash] = r
			}
			r.raw = smaller(r.raw, resource.raw)
			key := [2][32]byte{resource.hash, scope.hash}
			if s = scopes[key]; s == nil {
				s = &scopeGroup{resource: r, raw: scope.raw, start: p.Start}
				scopes[key] = s
			}
			s.raw = smaller(s.raw, scope.raw)
			seen[[2]int32{p.resource, p.scope}] = s
		}
		s.start = min(s.start, p.Start)
		s.resource.start = min(s.resource.start, p.Start)
		p.group = s
	}
	return nil
}

func smaller(a, b []byte) []byte {
	if bytes.Compare(b, a) < 0 {
		return b
	}
	return a
}

// comparePending defines the order of spans in a Trace.
func comparePending(a, b *pendingSpan) int {
	if s, t := a.group, b.group; s != t {
		if s.resource != t.resource {
			return cmp.Or(cmp.Compare(s.resource.start, t.resource.start), bytes.Compare(s.resource.raw, t.resource.raw))
		}
		return cmp.Or(cmp.Compare(s.start, t.start), bytes.Compare(s.raw, t.raw))
	}
	if c := cmp.Compare(a.Start, b.Start); c != 0 {
		return c
	}
	if c := cmp.Compare(idKey(a.ID), idKey(b.ID)); c != 0 {
		return c
	}
	return compareIdentity(&a.Span, &b.Span)
}

// distinct removes duplicate spans in place, and computes identities for spans that share a span ID. The list must
// be sorted by ID.
func (a *assembly) distinct(pending []*pendingSpan) ([]*pendingSpan, error) {
	kept := pending[:0]
	for from := 0; from < len(pending); {
		to := from + 1
		for to < len(pending) && pending[to].ID == pending[from].ID {
			to++
		}
		same := pending[from:to]
		from = to
		if len(same) > 1 {
			same = withoutDuplicates(same)
		}
		if len(same) > 1 {
			for i := range same {
				p := same[i]
				id, err := identity(&a.resources.all[p.resource], a.scopes.all[p.scope].hash, p.Raw)
				if err != nil {
					return nil, fmt.Errorf("span %s of trace %s: %w", p.ID, p.trace, err)
				}
				p.identity = &id
			}
			slices.SortFunc(same, func(a, b *pendingSpan) int {
				return cmp.Or(compareIdentity(&a.Span, &b.Span), bytes.Compare(a.Raw, b.Raw))
			})
			same = slices.CompactFunc(same, func(a, b *pendingSpan) bool { return *a.identity == *b.identity })
			if len(same) == 1 {
				same[0].identity = nil
			}
		}
		kept = append(kept, same...)
	}
	return kept, nil
}

// withoutDuplicates drops byte-for-byte duplicates, which retried pushes usually produce. It needs no
// identities to find them.
func withoutDuplicates(same []*pendingSpan) []*pendingSpan {
	if len(same) > 8 { // sort first, to avoid quadratic time when many spans share an ID
		slices.SortFunc(same, func(a, b *pendingSpan) int { return bytes.Compare(a.Raw, b.Raw) })
		return slices.CompactFunc(same, isDuplicate)
	}
	kept := same[:0]
	for i := range same {
		if !slices.ContainsFunc(kept, func(k *pendingSpan) bool { return isDuplicate(same[i], k) }) {
			kept = append(kept, same[i])
		}
	}
	return kept
}

func isDuplicate(a, b *pendingSpan) bool { return a.group == b.group && bytes.Equal(a.Raw, b.Raw) }
