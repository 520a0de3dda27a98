package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// maxDomain is the maximum number of values that Domain returns.
const maxDomain = 1024

// Domain implements storage.Batch. It uses only the index.
func (b *batch) Domain(f storage.Field) (values []storage.Value, null, ok bool) {
	for _, g := range b.groups {
		var n bool
		values, n, ok = b.domain(values, g.Group, f)
		if !ok {
			return nil, false, false
		}
		null = null || n
	}
	return values, null, true
}

// domain appends the values that a field has in a row group.
func (r *columnReader) domain(dst []storage.Value, rg *index.RowGroup, f storage.Field) (values []storage.Value, null, ok bool) {
	switch f.Of {
	case storage.OfName, storage.OfService, storage.OfKind, storage.OfStatus, storage.OfStatusMessage, storage.OfFlags:
		col, typ := r.plainColumn(f.Of)
		return columnDomain(dst, rg, col, typ)
	case storage.OfResource:
		return r.table(f).domain(dst, &rg.Chunks[r.f.Resource])
	case storage.OfScope, storage.OfScopeName, storage.OfScopeVersion:
		return r.table(f).domain(dst, &rg.Chunks[r.f.Scope])
	case storage.OfSpan:
		w := r.storageOf(rg, r.attrPlaces(f.Key))
		switch {
		case w.rest:
			return nil, false, false
		case w.column < 0:
			return dst, true, true
		}
		return columnDomain(dst, rg, w.column, w.typ)
	case storage.OfEvent, storage.OfEventName, storage.OfEventTime:
		return dst, true, rg.Chunks[r.f.Events].Nulls == rg.Rows || !r.named(f)
	case storage.OfLink, storage.OfLinkTrace, storage.OfLinkSpan:
		return dst, true, rg.Chunks[r.f.Links].Nulls == rg.Rows || !r.named(f)
	}
	return nil, false, false
}

// columnDomain appends the values of a column, if the index has them.
func columnDomain(dst []storage.Value, rg *index.RowGroup, col int, typ columns.ValueType) (values []storage.Value, null, ok bool) {
	c := &rg.Chunks[col]
	null = c.Nulls > 0
	switch {
	case c.Nulls == rg.Rows:
	case typ == columns.Bool:
		dst = append(dst, columns.ValueOf(typ, 0, nil), columns.ValueOf(typ, 1, nil))
	case typ.HasDict() && c.Small != nil:
		dst = slices.Grow(dst, c.Small.Len())
		for v := range c.Small.Each {
			dst = append(dst, columns.ValueOf(typ, 0, v))
		}
	case typ == columns.Int && c.Ints != nil:
		dst = slices.Grow(dst, len(c.Ints))
		for _, v := range c.Ints {
			dst = append(dst, columns.ValueOf(typ, uint64(v), nil))
		}
	default:
		return nil, false, false
	}
	return dst, null, true
}

// domain appends the values of the table entries that the chunk's rows may refer to.
func (t *table) domain(dst []storage.Value, c *index.Chunk) (values []storage.Value, null, ok bool) {
	if c.Ints == nil && c.Max-c.Min >= maxDomain {
		return nil, false, false
	}
	// Hundreds of resources share a few environments, regions or namespaces, and callers test each value.
	firsts := t.firsts()
	listed := storage.NewBitmap(len(t.has))
	c.Each(len(t.has), func(n int) bool {
		if t.has[n] {
			listed.Set(int(firsts[n]))
		} else {
			null = true
		}
		return true
	})
	dst = slices.Grow(dst, listed.Count())
	for n := range listed.Each {
		dst = append(dst, t.values[n])
	}
	return dst, null, true
}

// firstsOf returns for each text the place of the first one that is equal, and for any other value its own.
func firstsOf(values []storage.Value) []int32 {
	firsts, byText := make([]int32, len(values)), map[string]int32{}
	for n := range values {
		firsts[n] = int32(n)
		if values[n].Type != storage.Text {
			continue
		}
		first, known := byText[values[n].Text]
		if known {
			firsts[n] = first
		} else {
			byText[values[n].Text] = int32(n)
		}
	}
	return firsts
}

// scopeOf returns the index scope that corresponds to a kind of field.
func scopeOf(of storage.FieldOf) index.AttrScope {
	switch of {
	case storage.OfResource:
		return index.ScopeResource
	case storage.OfScope:
		return index.ScopeInstrumentation
	case storage.OfEvent:
		return index.ScopeEvent
	case storage.OfLink:
		return index.ScopeLink
	}
	return index.ScopeSpan
}

// Keys implements storage.Batch. It returns the keys of the whole block.
func (r *columnReader) Keys(_ context.Context, of storage.FieldOf) ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	keys, ok := r.keys[of]
	if !ok {
		for i := range r.x.Names { // sorted by scope and key
			if n := &r.x.Names[i]; n.Scope == scopeOf(of) {
				keys = append(keys, n.Key)
			}
		}
		keys = slices.Compact(keys)
		if r.keys == nil {
			r.keys = map[storage.FieldOf][]string{}
		}
		r.keys[of] = keys
	}
	return keys, nil
}

// named reports whether the block may have a field of events or links.
func (r *columnReader) named(f storage.Field) bool {
	return f.Of != storage.OfEvent && f.Of != storage.OfLink || r.x.Named(scopeOf(f.Of), f.Key)
}

// Bytes implements storage.Batch.
func (b *batch) Bytes(f storage.Field) (n int64) {
	for _, g := range b.groups {
		for _, col := range b.columnsOf(g.Group, f) {
			from, to := g.Group.Chunks[col].Extent()
			if !g.IsCached(col) {
				n += int64(to - from)
			}
		}
	}
	return n
}

// columnsOf returns the columns that are needed to read a field in a row group.
func (r *columnReader) columnsOf(rg *index.RowGroup, f storage.Field) []int {
	if col, _ := r.plainColumn(f.Of); col >= 0 {
		return []int{col}
	}
	// A tag of Jaeger, or an attribute without a scope, asks for its key in places that mostly lack it. Such a field is
	// answered without a read, so a column that was prefetched for it would never reach the cache.
	if f.Key != "" && f.Of != storage.OfSpan && !r.x.Named(scopeOf(f.Of), f.Key) {
		return nil
	}
	switch f.Of {
	case storage.OfDuration:
		return []int{r.f.Duration}
	case storage.OfParentID:
		return []int{r.f.SpanID, r.f.ParentSpanID, r.f.ParentDelta, r.f.Subtree}
	case storage.OfTree:
		return []int{r.f.ParentDelta, r.f.Subtree}
	case storage.OfParentless:
		return []int{r.f.ParentDelta, r.f.ParentSpanID}
	case storage.OfSpanKeys:
		return []int{r.f.Shape}
	case storage.OfAttributes:
		out := []int{r.f.Shape, r.f.Rest}
		for col := range r.x.Columns {
			if r.x.Columns[col].Attr && rg.Chunks[col].Nulls < rg.Rows {
				out = append(out, col)
			}
		}
		return out
	case storage.OfResource:
		return []int{r.f.Resource}
	case storage.OfScope, storage.OfScopeName, storage.OfScopeVersion:
		return []int{r.f.Scope}
	case storage.OfEventTime:
		return []int{r.f.Start, r.f.Events}
	case storage.OfEvent, storage.OfEventName:
		return []int{r.f.Events}
	case storage.OfLink, storage.OfLinkTrace, storage.OfLinkSpan:
		return []int{r.f.Links}
	case storage.OfWeight:
		if r.f.Weight >= 0 {
			return []int{r.f.Weight}
		}
		return []int{r.f.SpanRest}
	case storage.OfSpan:
		var out []int
		w := r.storageOf(rg, r.attrPlaces(f.Key))
		if w.column >= 0 {
			out = append(out, w.column)
		}
		if w.rest {
			out = append(out, r.f.Shape, r.f.Rest)
		}
		return out
	}
	return nil
}
