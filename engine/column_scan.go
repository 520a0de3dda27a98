package engine

import (
	"math/bits"
	"slices"

	"github.com/clewtrace/clew/storage"
)

func (c *byValue) eval(r *run, in, out storage.Bitmap) error {
	defer r.release(r.mark())
	holds := c.testColumn(&r.check)
	fields := slices.DeleteFunc(slices.Clone(c.columns), func(f storage.Field) bool {
		d := r.domain(f)
		return d.ok && len(d.values) == 0
	})
	for i, f := range fields {
		column, err := r.column(f)
		if err != nil {
			return err
		}
		var without storage.Bitmap
		if c.null || i+1 < len(fields) {
			without = r.bitmap()
		}
		if err := c.scan(r, column, holds, in, out, without); err != nil {
			return err
		}
		if in = without; in == nil || !in.Any() {
			return nil
		}
	}
	if c.null {
		union(out, in)
	}
	return nil
}

// scan adds to out the rows of in whose value fits, and to without, if it is not
// nil, those that have none.
func (c *byValue) scan(r *run, column storage.Column, holds func(*storage.Value) bool, in, out, without storage.Bitmap) error {
	if ints := column.Ints(); ints != nil && c.ranged {
		if c.lo <= c.hi {
			scanInts(ints, c.lo, c.hi, in, out)
		}
		return r.check.Step(r.rows >> 6)
	}
	n := column.Values()
	if f, ok := column.(storage.Finder); ok && c.equal != nil && without == nil {
		f.Find(*c.equal, in, out)
		return r.check.Step(n >> 6)
	}
	if in.Count() < n/2 {
		return scanRows(r, column, holds, in, out, without)
	}
	r.holdsFor, r.present = sized(r.holdsFor, n), sized(r.present, n)
	any, all := false, true
	var v storage.Value
	for i := range n {
		if i&1023 == 1023 {
			if err := r.check.Step(1024); err != nil {
				return err
			}
		}
		v = column.Value(i)
		if v.Type == storage.None {
			all = false
			continue
		}
		r.present[i] = 1
		if holds(&v) {
			r.holdsFor[i], any = 1, true
		} else {
			all = false
		}
	}
	if err := r.check.Step(0); err != nil {
		return err
	}
	if without == nil {
		if any {
			column.Select(r.holdsFor, in, out)
		}
		return nil
	}
	defer r.release(r.mark())
	present := r.bitmap()
	column.Select(r.present, in, present)
	for i, w := range in {
		without[i] |= w &^ present[i]
	}
	if all {
		union(out, present)
	} else if any {
		column.Select(r.holdsFor, in, out)
	}
	return nil
}

// scanRows is scan for fewer rows than there are values.
func scanRows(r *run, column storage.Column, holds func(*storage.Value) bool, in, out, without storage.Bitmap) error {
	var v storage.Value
	for row := range in.Each {
		if err := r.check.Step(1); err != nil {
			return err
		}
		v = storage.Value{}
		if n := column.Number(row); n >= 0 {
			v = column.Value(n)
		}
		if v.Type == storage.None {
			if without != nil {
				without.Set(row)
			}
		} else if holds(&v) {
			out.Set(row)
		}
	}
	return r.check.Step(0)
}

func sized(s []uint8, n int) []uint8 {
	if cap(s) < n {
		return make([]uint8, n)
	}
	s = s[:n]
	clear(s)
	return s
}

// scanInts adds to out the rows of in whose value is in [lo, hi], which is not
// empty. All may be signed or unsigned.
func scanInts(ints []int64, lo, hi int64, in, out storage.Bitmap) {
	span := uint64(hi) - uint64(lo)
	for i, w := range in {
		if w == 0 {
			continue
		}
		if bits.OnesCount64(w) < 16 {
			for m := w; m != 0; m &= m - 1 {
				if uint64(ints[i<<6|bits.TrailingZeros64(m)])-uint64(lo) <= span {
					out[i] |= m & -m
				}
			}
			continue
		}
		out[i] |= w & storage.WordWithin(i, ints, lo, hi)
	}
}
