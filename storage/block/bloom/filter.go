package bloom

import (
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/trace"
)

// Filter is the part of a bloom object that can rule out a trace, kept as raw bytes.
type Filter struct {
	Header *Header
	Bytes  []byte
}

// Holds returns the wanted kinds that the trace may have according to the filter. m is the object's entry
// in meta.json.
func (f *Filter) Holds(m *meta.Bloom, id *trace.ID, want meta.Kinds) (k meta.Kinds) {
	if want &= m.Kinds(f.Header.Version); want&meta.NormalTraces != 0 && f.Header.MayHold(f.Bytes, id, false) {
		k |= meta.NormalTraces
	}
	if want&meta.OutOfWindowTraces != 0 && f.Header.MayHold(f.Bytes, id, true) {
		k |= meta.OutOfWindowTraces
	}
	return k
}
