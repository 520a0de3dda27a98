package manifest

import (
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

func (p *items) encode(b []byte) []byte {
	for _, e := range p.blocks {
		b = protofield.AppendBytes(b, 1, e.encode())
	}
	for i := range p.removed {
		b = protofield.AppendBytes(b, 2, p.removed[i].encode())
	}
	for i := range p.aborted {
		b = protofield.AppendBytes(b, 3, p.aborted[i].encode())
	}
	for i := range p.streams {
		b = protofield.AppendBytes(b, 4, p.streams[i].encode())
	}
	for i := range p.tombstones {
		b = protofield.AppendBytes(b, 5, p.tombstones[i].encode())
	}
	for i := range p.pins {
		b = protofield.AppendBytes(b, 6, protofield.AppendNumber(protofield.AppendBytes(nil, 1, []byte(p.pins[i].Name)), 2, p.pins[i].Version))
	}
	return b
}

func decodeItems(b []byte) (*items, error) {
	p := new(items)
	err := protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			p.blocks, err = one(p.blocks, f, decodeEntry)
		case 2:
			p.removed, err = one(p.removed, f, decodeRemoved)
		case 3:
			p.aborted, err = one(p.aborted, f, decodeRemoved)
		case 4:
			p.streams, err = one(p.streams, f, decodeStream)
		case 5:
			p.tombstones, err = one(p.tombstones, f, decodeTombstone)
		case 6:
			p.pins, err = one(p.pins, f, decodePin)
		}
		return err
	})
	sorted := ascend(p.blocks, compareEntries) && ascend(p.removed, compareRemoved) && ascend(p.aborted, compareRemoved) &&
		ascend(p.streams, compareStreams) && ascend(p.tombstones, compareTombstones) && ascend(p.pins, comparePins)
	if err == nil && !sorted {
		err = corruptf("items out of order")
	}
	return p, err
}

func one[T any](list []T, f *protofield.Field, decode func([]byte) (T, error)) ([]T, error) {
	v, err := decode(f.Bytes)
	return append(list, v), err
}

// ascend reports whether list is strictly ascending.
func ascend[T any](list []T, compare func(a, b T) int) bool {
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) >= 0 {
			return false
		}
	}
	return true
}

func (r *Removed) encode() []byte {
	b := protofield.AppendBytes(make([]byte, 0, 64), 1, r.ID[:])
	b = protofield.AppendNumber(b, 2, r.Version)
	b = protofield.AppendNumber(b, 3, uint64(r.Blooms))
	b = protofield.AppendNumber(b, 4, uint64(r.Why))
	return protofield.AppendBytes(b, 5, r.Job[:])
}

func decodeRemoved(b []byte) (r Removed, err error) {
	err = protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			err = copyID(f, (*[16]byte)(&r.ID))
		case 2:
			r.Version = f.Value
		case 3:
			r.Blooms = uint32(f.Value)
		case 4:
			r.Why = Reason(min(f.Value, math.MaxUint8))
		case 5:
			err = copyID(f, (*[16]byte)(&r.Job))
		}
		return err
	})
	return r, err
}

func (s *Stream) encode() []byte {
	b := protofield.AppendBytes(make([]byte, 0, 128), 1, s.Boot[:])
	b = protofield.AppendBytes(b, 2, []byte(s.Builder))
	b = protofield.AppendBytes(b, 3, s.Incarnation[:])
	b = protofield.AppendNumber(b, 4, s.Version)
	var list []byte
	end := uint64(0)
	for _, v := range s.Intervals {
		list = binary.AppendUvarint(binary.AppendUvarint(list, v.From-end), v.To-v.From)
		end = v.To
	}
	return protofield.AppendBytes(b, 5, list)
}

func decodeStream(b []byte) (s Stream, err error) {
	err = protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			err = copyID(f, (*[16]byte)(&s.Boot))
		case 2:
			s.Builder = string(f.Bytes)
		case 3:
			err = copyID(f, (*[16]byte)(&s.Incarnation))
		case 4:
			s.Version = f.Value
		case 5:
			s.Intervals, err = decodeIntervals(f.Bytes)
		}
		return err
	})
	return s, err
}

func decodeIntervals(b []byte) (out block.Intervals, err error) {
	end := uint64(0)
	for l := (numbers{b: b}); len(l.b) > 0; {
		from := end + l.next()
		end = from + l.next()
		if l.bad {
			return nil, corruptf("truncated interval")
		}
		out = append(out, block.Interval{From: from, To: end})
	}
	if err := out.Validate(); err != nil {
		return nil, corruptf("%v", err)
	}
	return slices.Clip(out), nil
}

func (m *Tombstone) encode() []byte {
	b := putIDs(protofield.AppendBytes(protofield.AppendNumber(nil, 1, m.Seq), 2, m.ID[:]), 3, m.Traces)
	for _, r := range m.Runs {
		b = protofield.AppendBytes(b, 4, protofield.AppendNumber(protofield.AppendBytes(nil, 1, r.Name[:]), 2, uint64(r.Count)))
	}
	b = putFixed(b, 5, uint64(m.StoredBefore))
	b = protofield.AppendBytes(b, 6, []byte(m.Attribute))
	return protofield.AppendBytes(putFixed(b, 7, m.StartedBefore), 8, m.Rollups)
}

func decodeTombstone(b []byte) (m Tombstone, err error) {
	err = protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			m.Seq = f.Value
		case 2:
			err = copyID(f, (*[16]byte)(&m.ID))
		case 3:
			m.Traces, err = decodeIDs[trace.ID](f.Bytes)
		case 4:
			m.Runs, err = one(m.Runs, f, decodeRun)
		case 5:
			m.StoredBefore = int64(f.Value)
		case 6:
			m.Attribute = string(f.Bytes)
		case 7:
			m.StartedBefore = f.Value
		case 8:
			m.Rollups = slices.Clone(f.Bytes)
		}
		return err
	})
	return m, err
}

func decodeRun(b []byte) (r Run, err error) {
	err = protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			err = copyID(f, (*[16]byte)(&r.Name))
		case 2:
			r.Count = int(min(f.Value, math.MaxInt32))
		}
		return err
	})
	return r, err
}

// putIDs appends one bytes field with all the IDs.
func putIDs[T ~[16]byte](b []byte, num protowire.Number, ids []T) []byte {
	if len(ids) == 0 {
		return b
	}
	b = protowire.AppendVarint(protowire.AppendTag(b, num, protowire.BytesType), uint64(16*len(ids)))
	for _, id := range ids {
		b = append(b, id[:]...)
	}
	return b
}

func decodeIDs[T ~[16]byte](b []byte) ([]T, error) {
	if len(b)%16 != 0 {
		return nil, corruptf("IDs in %d bytes", len(b))
	}
	ids := make([]T, len(b)/16)
	for i := range ids {
		ids[i] = T(b[16*i:])
	}
	return ids, nil
}

func decodePin(b []byte) (p Pin, err error) {
	err = protofield.Each(b, ErrCorrupt, func(f *protofield.Field) error {
		switch f.Num {
		case 1:
			p.Name = string(f.Bytes)
		case 2:
			p.Version = f.Value
		}
		return nil
	})
	return p, err
}
