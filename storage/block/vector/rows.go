package vector

import (
	"encoding/binary"

	"github.com/clewtrace/clew/storage/block/page"
)

// AppendRows appends rows [from, to) of a sealed vector with the same type and dictionary.
func (v *Vector) AppendRows(o *Vector, from, to int) {
	v.growBits(to - from)
	first, n := from, to-from // values
	if o.Present == nil {
		v.bits.SetRange(v.Rows, v.Rows+n)
	} else {
		n = 0
		for row := to - 1; row >= from; row-- {
			if i, ok := o.Index(row); ok {
				v.bits.Set(v.Rows + row - from)
				first, n = i, n+1
			}
		}
	}
	v.Rows, v.N = v.Rows+to-from, v.N+n
	switch {
	case n == 0:
	case v.Dict == nil:
		v.Plain.appendValues(&o.Plain, first, first+n)
	case v.Dict.N <= 1<<8:
		v.codes8 = append(v.codes8, o.codes8[first:first+n]...)
	case v.Dict.N <= 1<<16:
		v.codes16 = append(v.codes16, o.codes16[first:first+n]...)
	default:
		v.codes32 = append(v.codes32, o.codes32[first:first+n]...)
	}
}

// appendValues appends values [from, to) of others of the same type.
func (v *Values) appendValues(o *Values, from, to int) {
	switch v.Physical {
	case page.Int32:
		v.I32 = append(v.I32, o.I32[from:to]...)
	case page.Int64, page.Double:
		v.I64 = append(v.I64, o.I64[from:to]...)
	case page.Boolean:
		v.U8 = append(v.U8, o.U8[from:to]...)
	case page.Fixed8:
		v.fixed = append(v.fixed, o.fixed[8*from:8*to]...)
	case page.Fixed16:
		v.fixed = append(v.fixed, o.fixed[16*from:16*to]...)
	case page.ByteArray:
		for i := from; i < to; i++ {
			b := o.Bytes(i)
			v.Data = binary.LittleEndian.AppendUint32(grow(v.Data, 4+len(b)), uint32(len(b)))
			v.Offs, v.Data = append(v.Offs, uint32(len(v.Data))), append(v.Data, b...)
		}
	}
	v.N += to - from
}
