package vector

import (
	"encoding/binary"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
)

// DecodeWindow is AppendPage for an empty vector and only the rows [from, to) of the page. Rows keep their
// numbers: those before from are null, and v ends at to. A trace has a few dozen of a page's thousands of rows.
func (v *Vector) DecodeWindow(raw []byte, p page.Place, optional bool, rows, from, to int) error {
	if from == 0 && to == rows {
		return v.AppendPage(raw, p, optional, rows)
	}
	h, body, err := v.open(raw, p, optional, rows)
	if err != nil {
		return err
	}
	v.growBits(to)
	skip, n := from, to-from // values before the window, and in it
	if optional {
		var ok bool
		if skip, body, ok = page.DecodeLevels(v.bits, 0, to, body); !ok {
			return object.Corruptf("damaged definition levels")
		}
		clear(v.bits[:from>>6])
		v.bits[from>>6] &^= 1<<(from&63) - 1
		n = v.bits[from>>6:].Count()
		skip -= n
	} else {
		v.bits.SetRange(from, to)
	}
	ok := false
	switch {
	case n == 0:
		ok = true
	case v.Dict != nil:
		ok = v.appendCodes(body, skip, n)
	case h.Encoding == page.EncodingPlain:
		ok = v.Plain.decodePlainAfter(body, skip, n)
	case h.Encoding == page.EncodingDelta && v.Plain.Physical == page.Int64:
		all := grow(v.Plain.I64, skip+n)[:skip+n]
		ok = page.DecodeFirstDeltas(all, body)
		v.Plain.I64, v.Plain.N = append(all[:0], all[skip:]...), n
	}
	if !ok {
		return object.Corruptf("%d damaged %s values in encoding %d", n, v.Plain.Physical, h.Encoding)
	}
	v.Rows, v.N = to, n
	return nil
}

// plainSizes has the size of a value in PLAIN, for the types in which it is a fixed number of bytes.
var plainSizes = [...]int{page.Int32: 4, page.Int64: 8, page.Double: 8, page.Fixed8: 8, page.Fixed16: 16}

// decodePlainAfter is appendPlain for empty Values and the n values that follow the first skip values.
func (v *Values) decodePlainAfter(body []byte, skip, n int) bool {
	switch v.Physical {
	case page.Boolean:
		size := (skip + n + 7) / 8
		if size > len(body) || !v.appendPlain(body[skip/8:size], skip%8+n) {
			return false
		}
		v.U8, v.N = append(v.U8[:0], v.U8[skip%8:]...), n
		return true
	case page.ByteArray:
		body = afterByteArrays(body, skip)
		rest := afterByteArrays(body, n)
		v.Data = v.Data[:len(v.Data)-len(rest)]
		return v.appendPlain(body[:len(body)-len(rest)], n)
	}
	size := plainSizes[v.Physical]
	return size*(skip+n) <= len(body) && v.appendPlain(body[size*skip:][:size*n], n)
}

// afterByteArrays returns what follows the first n byte arrays of a PLAIN body, or nil if it has fewer.
func afterByteArrays(body []byte, n int) []byte {
	for range n {
		if len(body) < 4 || uint64(binary.LittleEndian.Uint32(body)) > uint64(len(body)-4) {
			return nil
		}
		body = body[4+int(binary.LittleEndian.Uint32(body)):]
	}
	return body
}
