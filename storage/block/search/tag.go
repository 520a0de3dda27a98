package search

import (
	"bytes"
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

// scanText adds to out the rows of in whose value equals text. It reads the column's codes only if the
// dictionary contains text.
func scanText(ctx context.Context, r *load.RowGroupReader, col int, text string, in, out storage.Bitmap) error {
	c := &r.Group.Chunks[col]
	if c.Nulls >= r.Group.Rows || !index.SmallMayHold(c, text) {
		return nil
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return err
	}
	want := []byte(text)
	var set vector.CodeSet
	if d != nil {
		d.FindBytes(want, func(i int) { set.Add(i, d.N) })
		if set.N == 0 {
			return nil
		}
	}
	v, err := r.Vector(ctx, col)
	if err != nil {
		return err
	}
	if d != nil {
		v.ScanCodes(&set, in, out)
	} else {
		v.ScanValues(func(i int) bool { return string(v.Plain.Bytes(i)) == text }, in, out)
	}
	return nil
}

// scanFitting adds to out the rows of in whose value satisfies fits, which receives an index into v. It
// reads the column's codes only if a dictionary value satisfies fits.
func scanFitting(ctx context.Context, r *load.RowGroupReader, col int, fits func(v *vector.Values, i int) bool, in, out storage.Bitmap) error {
	if r.Group.Chunks[col].Nulls >= r.Group.Rows {
		return nil
	}
	d, err := r.Dict(ctx, col)
	if err != nil {
		return err
	}
	var set vector.CodeSet
	if d != nil {
		for i := range d.N {
			if fits(d, i) {
				set.Add(i, d.N)
			}
		}
		if set.N == 0 {
			return nil
		}
	}
	v, err := r.Vector(ctx, col)
	if err != nil {
		return err
	}
	if d != nil {
		v.ScanCodes(&set, in, out)
	} else {
		v.ScanValues(func(i int) bool { return fits(&v.Plain, i) }, in, out)
	}
	return nil
}

// scanNumbers adds to out the rows of in whose number satisfies fits.
func scanNumbers(ctx context.Context, r *load.RowGroupReader, col int, fits func(bits uint64) bool, in, out storage.Bitmap) error {
	return scanFitting(ctx, r, col, func(v *vector.Values, i int) bool { return fits(v.Bits(i)) }, in, out)
}

// cheap reports whether the tag needs only fixed columns, which cost about one byte per row.
func (t *tagPlan) cheap() bool { return t.promoted == nil && t.rest == nil && !t.events }

// tag keeps the live rows that match the tag in any of its possible places.
func (s *searcher) tag(ctx context.Context, r *load.RowGroupReader, p *plan, t *tagPlan) error {
	clear(s.hits)
	in := func(set map[int32]bool) func(uint64) bool {
		return func(v uint64) bool { return set[int32(v)] }
	}
	ways := []struct {
		is   bool
		scan func(left storage.Bitmap) error
	}{
		{t.resources != nil, func(left storage.Bitmap) error {
			return scanNumbers(ctx, r, p.f.Resource, in(t.resources), left, s.hits)
		}},
		{t.scopes != nil, func(left storage.Bitmap) error {
			return scanNumbers(ctx, r, p.f.Scope, in(t.scopes), left, s.hits)
		}},
		{t.m.Kind >= 0, func(left storage.Bitmap) error {
			return scanNumbers(ctx, r, p.f.Kind, func(v uint64) bool { return int32(v) == t.m.Kind }, left, s.hits)
		}},
		{t.m.Status >= 0, func(left storage.Bitmap) error {
			return scanNumbers(ctx, r, p.f.Status, func(v uint64) bool { return (int32(v) == t.m.Status) != t.m.StatusNot }, left, s.hits)
		}},
		{t.promoted != nil, func(left storage.Bitmap) error { return s.promoted(ctx, r, t, left) }},
		{t.m.StatusText, func(left storage.Bitmap) error {
			return scanText(ctx, r, p.f.StatusMessage, t.m.Text, left, s.hits)
		}},
		{t.rest != nil, func(left storage.Bitmap) error { return s.rest(ctx, r, p, t, left) }},
		{t.events, func(left storage.Bitmap) error { return s.events(ctx, r, p, t, left) }},
	}
	for _, w := range ways {
		if !w.is {
			continue
		}
		some := uint64(0)
		for i := range s.left {
			s.left[i] = s.live[i] &^ s.hits[i]
			some |= s.left[i]
		}
		if some == 0 {
			break
		}
		if err := w.scan(s.left); err != nil {
			return err
		}
	}
	s.live, s.hits = s.hits, s.live
	return nil
}

func (s *searcher) promoted(ctx context.Context, r *load.RowGroupReader, t *tagPlan, left storage.Bitmap) error {
	for _, col := range t.promoted {
		var err error
		switch typ := r.Index.Columns[col].Type; typ {
		case columns.String:
			err = scanText(ctx, r, col, t.m.Text, left, s.hits)
		case columns.Any:
			err = scanFitting(ctx, r, col, func(v *vector.Values, i int) bool { return t.m.Value(typ, 0, v.Bytes(i)) }, left, s.hits)
		default:
			err = scanNumbers(ctx, r, col, func(bits uint64) bool { return t.m.Value(typ, bits, nil) }, left, s.hits)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rest searches attrs_rest in the rows whose shape stores the key there.
func (s *searcher) rest(ctx context.Context, r *load.RowGroupReader, p *plan, t *tagPlan, left storage.Bitmap) error {
	some := false
	for _, sh := range r.Group.Shapes {
		some = some || t.rest[int32(sh)] != nil
	}
	if !some {
		return nil
	}
	rows := storage.NewBitmap(int(r.Group.Rows))
	if err := scanNumbers(ctx, r, p.f.Shape, func(v uint64) bool { return t.rest[int32(v)] != nil }, left, rows); err != nil || !rows.Any() {
		return err
	}
	shapes, err := r.Vector(ctx, p.f.Shape)
	if err != nil {
		return err
	}
	vals, err := r.Vector(ctx, p.f.Rest)
	if err != nil {
		return err
	}
	for row := range rows.Each {
		i, _ := shapes.Index(row)
		shape := int32(shapes.Number(i))
		var raw []byte
		if k, ok := vals.Index(row); ok {
			raw = vals.Bytes(k)
		}
		hit, ok := restHas(t.m, r.Index.Tables.Shapes[shape].Attrs, t.rest[shape], raw)
		if !ok {
			return r.ColumnError(p.f.Rest, object.Corruptf("row %d: values do not fit the shape", row))
		}
		if hit {
			s.hits.Set(row)
		}
	}
	return nil
}

// restHas reports whether one of the entries at the given places matches.
func restHas(m *columns.TagMatcher, attrs []index.ShapeAttr, places []restPlace, raw []byte) (hit, ok bool) {
	at := restPlace(0)
	for _, a := range attrs {
		if a.Column >= 0 {
			continue
		}
		bits, val, next, ok := index.NextRestValue(raw, a.Type)
		if !ok {
			return false, false
		}
		if at == places[0] {
			if m.Value(a.Type, bits, val) {
				return true, true
			}
			if places = places[1:]; len(places) == 0 {
				return false, true
			}
		}
		raw = next
		at++
	}
	return false, true
}

// events searches the events of the rows that have any.
func (s *searcher) events(ctx context.Context, r *load.RowGroupReader, p *plan, t *tagPlan, left storage.Bitmap) error {
	if r.Group.Chunks[p.f.Events].Nulls >= r.Group.Rows {
		return nil
	}
	v, err := r.Vector(ctx, p.f.Events)
	if err != nil {
		return err
	}
	// An event that has the key contains its bytes verbatim, and searching for them is far cheaper than
	// parsing the messages.
	key := []byte(t.m.Key)
	if v.Dict == nil && !bytes.Contains(v.Plain.Data, key) {
		return nil
	}
	v.ScanValues(func(i int) bool {
		b := v.Bytes(i)
		return bytes.Contains(b, key) && t.m.Events(b)
	}, left, s.hits)
	return nil
}
