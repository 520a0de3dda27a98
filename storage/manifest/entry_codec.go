package manifest

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/block"
)

func (e *Entry) encode() []byte {
	b := protofield.AppendBytes(make([]byte, 0, 256), 1, e.ID[:])
	b = putFixed(b, 2, uint64(e.Committed))
	b = protofield.AppendNumber(b, 3, e.AppliedTombstones)
	b = protofield.AppendNumber(b, 4, uint64(e.Level))
	b = protofield.AppendNumber(b, 5, uint64(e.MinReader))
	b = protofield.AppendNumber(b, 6, e.IndexBytes)
	b = protofield.AppendNumber(b, 7, e.DataBytes)
	b = protofield.AppendBytes(b, 8, e.Normal.encode())
	b = protofield.AppendBytes(b, 9, e.OutOfWindow.encode())
	b = protofield.AppendBytes(b, 10, encodeBlooms(e.Blooms))
	var cuts []byte
	for _, c := range e.Cuts {
		cuts = append(binary.AppendUvarint(cuts, uint64(c.Bloom)), c.ID[:]...)
	}
	b = protofield.AppendNumber(protofield.AppendBytes(b, 11, cuts), 12, uint64(e.Rules))
	b = protofield.AppendBytes(protofield.AppendNumber(b, 13, e.Removed), 14, encodeThinning(e.Thinning))
	return protofield.AppendNumber(protofield.AppendNumber(b, 15, uint64(e.Dialects)), 16, uint64(e.Assembly))
}

func encodeThinning(t *block.Thinning) []byte {
	if t == nil {
		return nil
	}
	b := protofield.AppendNumber(nil, 1, uint64(t.Share))
	b = protofield.AppendNumber(b, 2, uint64(t.Weight))
	b = protofield.AppendNumber(b, 3, uint64(t.Policy))
	b = protofield.AppendNumber(b, 4, uint64(t.At))
	b = protofield.AppendNumber(b, 5, uint64(t.Until))
	if t.Waiting {
		b = protofield.AppendNumber(b, 6, 1)
	}
	var kept []byte
	for _, k := range t.Kept {
		kept = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(kept, uint64(k.Rule)), k.Traces), k.Spans)
	}
	return protofield.AppendBytes(b, 7, kept)
}

func decodeThinning(b []byte) (*block.Thinning, error) {
	t := new(block.Thinning)
	return t, protofield.Each(b, ErrCorrupt, func(f *protofield.Field) error {
		switch f.Num {
		case 1:
			t.Share = uint32(f.Value)
		case 2:
			t.Weight = uint32(f.Value)
		case 3:
			t.Policy = uint32(f.Value)
		case 4:
			t.At = time.Duration(f.Value)
		case 5:
			t.Until = time.Duration(f.Value)
		case 6:
			t.Waiting = f.Value != 0
		case 7:
			for n := (numbers{b: f.Bytes}); len(n.b) > 0; {
				if t.Kept = append(t.Kept, block.Kept{Rule: uint32(n.next()), Traces: n.next(), Spans: n.next()}); n.bad {
					return corruptf("truncated counts of a retention rule")
				}
			}
		}
		return nil
	})
}

// encode writes the other times as offsets from MinStart, modulo 2^64.
func (p *Part) encode() []byte {
	b := protofield.AppendNumber(nil, 1, p.Rows)
	b = protofield.AppendNumber(b, 2, p.Traces)
	b = putFixed(b, 3, p.MinStart)
	b = protofield.AppendNumber(b, 4, p.MaxStart-p.MinStart)
	b = protofield.AppendNumber(b, 5, p.MaxEnd-p.MinStart)
	return protofield.AppendNumber(b, 6, p.MaxTraceStart-p.MinStart)
}

func decodeEntry(b []byte) (*Entry, error) {
	e := new(Entry)
	err := protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			err = copyID(f, (*[16]byte)(&e.ID))
		case 2:
			e.Committed = int64(f.Value)
		case 3:
			e.AppliedTombstones = f.Value
		case 4:
			e.Level = uint8(min(f.Value, math.MaxUint8))
		case 5:
			e.MinReader = uint8(min(f.Value, math.MaxUint8))
		case 6:
			e.IndexBytes = f.Value
		case 7:
			e.DataBytes = f.Value
		case 8:
			err = e.Normal.decode(f.Bytes)
		case 9:
			err = e.OutOfWindow.decode(f.Bytes)
		case 10:
			e.Blooms, err = decodeBlooms(f.Bytes)
		case 11:
			e.Cuts, err = decodeCuts(f.Bytes)
		case 12:
			e.Rules = uint32(f.Value)
		case 13:
			e.Removed = f.Value
		case 14:
			e.Thinning, err = decodeThinning(f.Bytes)
		case 15:
			e.Dialects = uint32(f.Value)
		case 16:
			e.Assembly = uint8(min(f.Value, math.MaxUint8))
		}
		return err
	})
	for _, c := range e.Cuts {
		if err == nil && (c.Bloom <= 0 || c.Bloom >= len(e.Blooms)) {
			err = corruptf("a cut before bloom object %d of %d", c.Bloom, len(e.Blooms))
		}
	}
	return e, err
}

func (p *Part) decode(b []byte) error {
	err := protofield.Each(b, ErrCorrupt, func(f *protofield.Field) error {
		switch f.Num {
		case 1:
			p.Rows = f.Value
		case 2:
			p.Traces = f.Value
		case 3:
			p.MinStart = f.Value
		case 4:
			p.MaxStart = f.Value
		case 5:
			p.MaxEnd = f.Value
		case 6:
			p.MaxTraceStart = f.Value
		}
		return nil
	})
	p.MaxStart, p.MaxEnd, p.MaxTraceStart = p.MaxStart+p.MinStart, p.MaxEnd+p.MinStart, p.MaxTraceStart+p.MinStart
	return err
}

// encodeBlooms writes, for each Bloom filter, the upper 5 bytes of both positions and then three varints.
// The lower bytes of the positions are implied (see roundedBits).
func encodeBlooms(blooms []Bloom) (b []byte) {
	for i := range blooms {
		o := &blooms[i]
		b = appendPosition(appendPosition(b, o.First), o.Last)
		outOfWindow := uint64(0)
		if o.OutOfWindow {
			outOfWindow = 1
		}
		b = binary.AppendUvarint(b, uint64(o.Traces)<<1|outOfWindow)
		b = binary.AppendUvarint(b, uint64(o.Probe))
		b = binary.AppendUvarint(b, uint64(o.Size-o.Probe))
	}
	return b
}

func decodeBlooms(b []byte) ([]Bloom, error) {
	var buf [8]Bloom // most blocks have fewer
	out := buf[:0]
	for len(b) > 0 {
		if len(b) < 10 {
			return nil, corruptf("%d bytes of a bloom", len(b))
		}
		n := numbers{b: b[10:]}
		traces, probe, rest := n.next(), uint32(n.next()), uint32(n.next())
		if n.bad {
			return nil, corruptf("truncated Bloom filter entry")
		}
		out = append(out, Bloom{First: positionAt(b), Last: positionAt(b[5:]) | roundedBits,
			Traces: uint32(traces >> 1), OutOfWindow: traces&1 == 1, Probe: probe, Size: probe + rest})
		b = n.b
	}
	return slices.Clone(out), nil
}

// decodeCuts reads a sequence of pairs: a varint Bloom filter number and a trace ID.
func decodeCuts(b []byte) (out []Cut, err error) {
	for len(b) > 0 {
		n := numbers{b: b}
		c := Cut{Bloom: int(n.next())}
		if len(n.b) < len(c.ID) {
			return nil, corruptf("truncated cut entry")
		}
		b = n.b[copy(c.ID[:], n.b):]
		out = append(out, c)
	}
	return out, nil
}

func appendPosition(b []byte, p uint64) []byte {
	return append(b, byte(p>>56), byte(p>>48), byte(p>>40), byte(p>>32), byte(p>>24))
}

func positionAt(b []byte) uint64 {
	return uint64(b[0])<<56 | uint64(binary.BigEndian.Uint32(b[1:]))<<24
}
