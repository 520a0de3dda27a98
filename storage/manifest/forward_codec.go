package manifest

import (
	"math"

	"github.com/oklog/ulid/v2"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/block"
)

// changesMagic begins a request with forwarded changes. storage/FORMAT.md describes the encoding.
const changesMagic = "CLEWEDIT"

// The field numbers of the operations that can be forwarded. A request may reach the committer long after
// its sender has written the change itself, so each of them must be harmless when it is applied again to
// any later version. That is not true of pins, tombstones and Judge.
const (
	opAdd protowire.Number = iota + 1
	opCover
	opReplace
	opExpire
	opForget
	opApplyTombstones
	opThin
)

// opFields is the union of the fields of those operations.
type opFields struct {
	job      ulid.ULID
	ids      []ulid.ULID
	entries  []*Entry
	coverage []block.Coverage
	begunAt  uint64
	why      Reason
	seq      uint64
	needs    []ulid.ULID
}

// encodeChanges returns the request for a batch. ok is false if the batch cannot be forwarded.
func encodeChanges(batch []*change) (b []byte, ok bool) {
	b = make([]byte, headerBytes, 1<<10)
	for _, c := range batch {
		if c.received { // two processes may briefly take each other for the committer
			return nil, false
		}
		var ops []byte
		for _, op := range c.ops {
			num, f := fieldsOf(op)
			if num == 0 {
				return nil, false
			}
			ops = protofield.AppendBytes(ops, num, f.encode())
		}
		b = protofield.AppendBytes(b, 1, ops)
	}
	seal(b, changesMagic, written)
	return b, true
}

// fieldsOf returns the number 0 for an operation that cannot be forwarded.
func fieldsOf(op Op) (protowire.Number, opFields) {
	switch o := op.(type) {
	case Add:
		return opAdd, opFields{entries: []*Entry{o.Block}, coverage: o.Coverage, begunAt: o.BegunAt}
	case Cover:
		return opCover, opFields{coverage: o.Coverage}
	case Replace:
		return opReplace, opFields{job: o.Job, ids: o.Inputs, entries: o.Outputs, why: o.Why, begunAt: o.BegunAt}
	case Expire:
		return opExpire, opFields{job: o.Job, ids: o.Blocks}
	case Forget:
		return opForget, opFields{ids: o.Blocks}
	case ApplyTombstones:
		return opApplyTombstones, opFields{ids: o.Blocks, seq: o.Seq}
	case Thin:
		if o.OnlyAfter == nil {
			_, f := fieldsOf(o.Replace)
			f.seq, f.needs = o.LastTombstone, o.Needs
			return opThin, f
		}
	}
	return 0, opFields{}
}

func (o *opFields) encode() []byte {
	b := putIDs(protofield.AppendBytes(nil, 1, o.job[:]), 2, o.ids)
	for _, e := range o.entries {
		b = protofield.AppendBytes(b, 3, e.encode())
	}
	for _, c := range o.coverage {
		b = protofield.AppendBytes(b, 4, (&Stream{Coverage: c}).encode())
	}
	if len(o.needs) > 0 {
		b = putIDs(b, 8, o.needs)
	}
	return protofield.AppendNumber(protofield.AppendNumber(protofield.AppendNumber(b, 5, o.begunAt), 6, uint64(o.why)), 7, o.seq)
}

func decodeChanges(b []byte) (out []*change, err error) {
	_, _, message, err := unseal(b, changesMagic)
	if err != nil {
		return nil, err
	}
	err = protofield.Each(message, ErrCorrupt, func(f *protofield.Field) error {
		if f.Num != 1 {
			return nil
		}
		c := &change{received: true}
		out = append(out, c)
		return protofield.Each(f.Bytes, ErrCorrupt, func(f *protofield.Field) error {
			op, err := decodeOp(f.Num, f.Bytes)
			c.ops = append(c.ops, op)
			return err
		})
	})
	return out, err
}

func decodeOp(num protowire.Number, b []byte) (Op, error) {
	var o opFields
	err := protofield.Each(b, ErrCorrupt, func(f *protofield.Field) (err error) {
		switch f.Num {
		case 1:
			err = copyID(f, (*[16]byte)(&o.job))
		case 2:
			o.ids, err = decodeIDs[ulid.ULID](f.Bytes)
		case 3:
			o.entries, err = one(o.entries, f, decodeEntry)
		case 4:
			var s Stream
			s, err = decodeStream(f.Bytes)
			o.coverage = append(o.coverage, s.Coverage)
		case 5:
			o.begunAt = f.Value
		case 6:
			o.why = Reason(min(f.Value, math.MaxUint8))
		case 7:
			o.seq = f.Value
		case 8:
			o.needs, err = decodeIDs[ulid.ULID](f.Bytes)
		default:
			err = ErrNewer // ignoring the field could change what the operation does
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	replace := Replace{Job: o.job, Inputs: o.ids, Outputs: o.entries, Why: o.why, BegunAt: o.begunAt}
	switch num {
	case opAdd:
		if len(o.entries) != 1 {
			return nil, corruptf("an addition of %d blocks", len(o.entries))
		}
		return Add{Block: o.entries[0], Coverage: o.coverage, BegunAt: o.begunAt}, nil
	case opCover:
		return Cover{Coverage: o.coverage}, nil
	case opReplace:
		return replace, nil
	case opThin:
		return Thin{Replace: replace, LastTombstone: o.seq, Needs: o.needs}, nil
	case opExpire:
		return Expire{Job: o.job, Blocks: o.ids}, nil
	case opForget:
		return Forget{Blocks: o.ids}, nil
	case opApplyTombstones:
		return ApplyTombstones{Blocks: o.ids, Seq: o.seq}, nil
	}
	return nil, ErrNewer
}
