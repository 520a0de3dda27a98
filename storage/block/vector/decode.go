package vector

import (
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
)

// DecodeDictionary decodes a dictionary page of n values.
func DecodeDictionary(raw []byte, p page.Place, physical page.Physical, n int) (*Values, error) {
	h, body, err := page.Open(raw, p)
	if err != nil {
		return nil, err
	}
	if h.Kind != page.KindDictionary || h.Encoding != page.EncodingPlain && h.Encoding != page.EncodingPlainDictionary {
		return nil, object.Corruptf("page of kind %d in encoding %d: want a dictionary", h.Kind, h.Encoding)
	}
	if h.Values != n {
		return nil, object.Corruptf("dictionary of %d values: want %d", h.Values, n)
	}
	d := &Values{Physical: physical}
	if physical == page.ByteArray {
		d.Data, err = page.Decompress(nil, body, &h)
		body = d.Data
	} else {
		body, err = page.Decompress(nil, body, &h)
	}
	if err != nil {
		return nil, err
	}
	if !d.appendPlain(body, n) {
		return nil, object.Corruptf("dictionary of %d values in %d bytes", n, len(body))
	}
	return d, nil
}

// Reserve preallocates space for rows more rows with n values. The caller must be able to trust both
// numbers.
func (v *Vector) Reserve(rows, n int, optional bool) {
	switch {
	case v.Dict == nil:
		v.Plain.reserve(n)
	case v.Dict.N <= 1<<8:
		v.codes8 = grow(v.codes8, n)
	case v.Dict.N <= 1<<16:
		v.codes16 = grow(v.codes16, n)
	default:
		v.codes32 = grow(v.codes32, n)
	}
	if optional {
		v.bits = grow(v.bits, (v.Rows+rows+63)/64)
	}
}

// AppendPage appends a data page, which must hold the given number of rows. v must have a dictionary if
// and only if the page is dictionary-encoded. After an error v is unusable until Reset.
func (v *Vector) AppendPage(raw []byte, p page.Place, optional bool, rows int) error {
	h, body, err := v.open(raw, p, optional, rows)
	if err != nil {
		return err
	}
	n := rows
	if optional {
		v.growBits(rows)
		var ok bool
		if n, body, ok = page.DecodeLevels(v.bits, v.Rows, rows, body); !ok {
			return object.Corruptf("damaged definition levels")
		}
	}
	ok := false
	switch {
	case v.Dict != nil:
		ok = v.appendCodes(body, 0, n)
	case h.Encoding == page.EncodingPlain:
		ok = v.Plain.appendPlain(body, n)
	case h.Encoding == page.EncodingDelta && v.Plain.Physical == page.Int64:
		v.Plain.I64 = grow(v.Plain.I64, n)
		at := len(v.Plain.I64)
		v.Plain.I64 = v.Plain.I64[:at+n]
		ok = page.DecodeDelta(v.Plain.I64[at:], body)
		v.Plain.N += n
	default:
		return object.Corruptf("encoding %d of %s values", h.Encoding, v.Plain.Physical)
	}
	if !ok {
		return object.Corruptf("%d damaged values in encoding %d", n, h.Encoding)
	}
	v.Rows, v.N = v.Rows+rows, v.N+n
	return nil
}

// open checks a data page and returns its decompressed body. A body of plain byte arrays is appended to
// v.Plain.Data, where the values stay.
func (v *Vector) open(raw []byte, p page.Place, optional bool, rows int) (h page.Header, body []byte, err error) {
	h, body, err = page.Open(raw, p)
	coded := h.Encoding == page.EncodingRLEDictionary || h.Encoding == page.EncodingPlainDictionary
	switch {
	case err != nil:
		return h, nil, err
	case h.Kind != page.KindData:
		return h, nil, object.Corruptf("page of kind %d: want a data page", h.Kind)
	case h.Values != rows || rows > page.MaxRows:
		return h, nil, object.Corruptf("page of %d rows: want %d", h.Values, rows)
	case coded != (v.Dict != nil):
		return h, nil, object.Corruptf("page in encoding %d: the column has a dictionary: %t", h.Encoding, v.Dict != nil)
	case optional && h.DefEncoding != page.EncodingRLE:
		return h, nil, object.Corruptf("definition levels in encoding %d", h.DefEncoding)
	case v.Plain.Physical == page.ByteArray && !coded:
		at := len(v.Plain.Data)
		v.Plain.Data, err = page.Decompress(v.Plain.Data, body, &h)
		return h, v.Plain.Data[at:], err
	}
	if stored, ok := page.Stored(body, &h); ok {
		return h, stored, nil
	}
	v.Scratch, err = page.Decompress(v.Scratch[:0], body, &h)
	return h, v.Scratch, err
}

// AppendNulls appends rows without values.
func (v *Vector) AppendNulls(rows int) {
	v.growBits(rows)
	v.Rows += rows
}

// growBits makes bits cover rows more rows.
func (v *Vector) growBits(rows int) {
	at, words := len(v.bits), (v.Rows+rows+63)/64
	if words > at {
		v.bits = grow(v.bits, words-at)[:words]
		clear(v.bits[at:])
	}
}

func (v *Vector) appendCodes(body []byte, skip, n int) bool {
	switch limit := v.Dict.N; {
	case limit <= 1<<8:
		v.codes8 = grow(v.codes8, n)
		at := len(v.codes8)
		v.codes8 = v.codes8[:at+n]
		return page.DecodeCodesAfter(v.codes8[at:], body, skip, limit)
	case limit <= 1<<16:
		v.codes16 = grow(v.codes16, n)
		at := len(v.codes16)
		v.codes16 = v.codes16[:at+n]
		return page.DecodeCodesAfter(v.codes16[at:], body, skip, limit)
	default:
		v.codes32 = grow(v.codes32, n)
		at := len(v.codes32)
		v.codes32 = v.codes32[:at+n]
		return page.DecodeCodesAfter(v.codes32[at:], body, skip, limit)
	}
}
