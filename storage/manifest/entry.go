package manifest

import (
	"hash/crc32"
	"math"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Entry is the manifest's record of a block. It has enough information to plan queries and merges, and to
// open the block without a read. Times are in Unix nanoseconds.
type Entry struct {
	ID ulid.ULID
	// Committed is when the block's newest data was stored, by the store's clock, or by the writer's if that
	// was ahead. For a merged block it is the latest time among the inputs. Retention counts from this time.
	Committed int64
	// AppliedTombstones is the sequence number of the last tombstone whose traces are known not to be in
	// the block.
	AppliedTombstones   uint64
	Normal, OutOfWindow Part
	// IndexBytes and DataBytes are the sizes of the index and data objects.
	IndexBytes, DataBytes uint64
	Blooms                []Bloom // by number
	Cuts                  []Cut   `json:",omitempty"`
	Level                 uint8   // 0 if an ingester built the block; merges produce higher levels
	MinReader             uint8   // oldest format version that can read the block
	// Assembly is that of block.Meta. A process of 0.6.0 drops it when it writes the manifest, which costs a needless rewrite.
	Assembly uint8 `json:",omitempty"`
	// Dialects is the ID of the table of dialects in block.Meta.Rules. It is 0 before format 7. A process of 0.6.0 cuts the
	// ID of a later table to 65535 when it writes the manifest, and the block then counts as that of another table.
	Dialects uint32 `json:",omitempty"`
	// Rules is the RulesChecksum of block.Meta.Rules. It is 0 before format 4.
	Rules uint32 `json:",omitempty"`
	// Removed is the number of removed spans that the block's rollups count.
	Removed uint64 `json:",omitempty"`
	// Thinning is nil unless retention rules have judged the block's traces.
	Thinning *block.Thinning `json:",omitempty"`
}

// HourLevel is the level of the blocks into which the blocks of an hour are merged.
const HourLevel uint8 = 2

// RollupsOnly reports whether the block has no spans, but only the rollups of spans that retention rules have
// removed.
func (e *Entry) RollupsOnly() bool {
	return e.Traces() == 0 && (e.Normal.MaxEnd > 0 || e.OutOfWindow.MaxEnd > 0)
}

// Share returns the probability, in millionths, with which retention rules have kept the block's traces.
func (e *Entry) Share() uint32 {
	if e.Thinning == nil {
		return block.WholeShare
	}
	return e.Thinning.Share
}

// Weight returns the number of traces that each trace of the block stands for, because retention rules have
// removed the others.
func (e *Entry) Weight() uint32 {
	if e.Thinning == nil {
		return 1
	}
	return max(e.Thinning.Weight, 1)
}

// RulesChecksum shortens the ID of the rules by which a block's rollups were counted.
func RulesChecksum(id string) uint32 { return crc32.Checksum([]byte(id), castagnoli) }

// Part summarizes a block's normal or out-of-window traces, like block.PartMeta.
type Part struct {
	Rows, Traces                              uint64
	MinStart, MaxStart, MaxEnd, MaxTraceStart uint64
}

// Bloom describes a bloom-N object and the range of trace IDs that it covers.
type Bloom struct {
	First, Last uint64 // positions of the smallest and the largest ID
	Traces      uint32
	Probe, Size uint32 // see block.BloomMeta
	OutOfWindow bool   // see block.BloomMeta.Wild
}

// Cut is the exact smallest trace ID of a Bloom filter object. It is stored when so many IDs share a
// prefix that positions cannot separate the object from the previous one.
type Cut struct {
	Bloom int // index in Entry.Blooms, above 0
	ID    trace.ID
}

// NewEntry returns the entry for a block that was stored at the given time.
func NewEntry(m *block.Meta, committed time.Time) *Entry {
	e := &Entry{ID: m.Block, Committed: committed.UnixNano(), Normal: newPart(&m.Normal), OutOfWindow: newPart(&m.Wild),
		Level: uint8(min(m.Level, math.MaxUint8)), MinReader: uint8(min(m.MinReader, math.MaxUint8)), Rules: RulesChecksum(m.Rules),
		Assembly: uint8(min(m.Assembly, math.MaxUint8)), Dialects: uint32(derived.DialectsIn(m.Rules)), Removed: m.Removed, Thinning: m.Thinning}
	if m.Origin != nil { // the block may have been written months after its data
		e.Committed = m.Origin.Stored
	}
	index, _ := m.Object(block.IndexObject)
	data, _ := m.Object(block.DataObject)
	e.IndexBytes, e.DataBytes = index.Size, data.Size
	for i := range m.Blooms {
		b := &m.Blooms[i]
		e.Blooms = append(e.Blooms, Bloom{First: idPosition(&b.IDs.Min) &^ roundedBits, Last: idPosition(&b.IDs.Max) | roundedBits, Traces: uint32(b.Traces),
			Probe: uint32(b.Probe), Size: uint32(b.Size), OutOfWindow: b.Wild})
		if i > 0 && m.MinReader > 1 && e.Blooms[i].First <= e.Blooms[i-1].Last {
			e.Cuts = append(e.Cuts, Cut{i, b.IDs.Min})
		}
	}
	return e
}

func newPart(m *block.PartMeta) Part {
	return Part{Rows: m.Rows, Traces: m.Traces, MinStart: m.MinStart, MaxStart: m.MaxStart, MaxEnd: m.MaxEnd, MaxTraceStart: m.MaxTraceStart}
}

// Rows is the number of spans.
func (e *Entry) Rows() uint64 { return e.Normal.Rows + e.OutOfWindow.Rows }

// Traces is the number of traces.
func (e *Entry) Traces() uint64 { return e.Normal.Traces + e.OutOfWindow.Traces }

// Bytes is the total size of the block's objects, excluding meta.json.
func (e *Entry) Bytes() uint64 {
	n := e.IndexBytes + e.DataBytes
	for i := range e.Blooms {
		n += uint64(e.Blooms[i].Size)
	}
	return n
}

// Objects returns the names of the block's objects. meta.json comes first, so that an interrupted deletion
// does not leave something that looks like a complete block.
func (e *Entry) Objects() []string { return objectsOf(len(e.Blooms)) }

func objectsOf(blooms int) []string {
	out := []string{block.MetaObject, block.IndexObject, block.DataObject}
	for n := range blooms {
		out = append(out, block.BloomObject(n))
	}
	return out
}

// Meta returns the metadata that block.Open needs. Unlike meta.json it has no checksums, coverage or
// lineage, and its ID ranges are widened to the manifest's precision.
func (e *Entry) Meta(id tenant.ID) *block.Meta {
	m := &block.Meta{Format: int(e.MinReader), MinReader: int(e.MinReader), Block: e.ID, Tenant: id, Level: int(e.Level), Assembly: int(e.Assembly),
		Rows: e.Rows(), Traces: e.Traces(), Normal: e.Normal.meta(), Wild: e.OutOfWindow.meta(),
		Objects: make([]block.ObjectMeta, 0, 2+len(e.Blooms)), Blooms: make([]block.BloomMeta, 0, len(e.Blooms))}
	m.Objects = append(m.Objects, block.ObjectMeta{Name: block.DataObject, Size: e.DataBytes}, block.ObjectMeta{Name: block.IndexObject, Size: e.IndexBytes})
	for i := range e.Blooms {
		b := &e.Blooms[i]
		ids := idsBetween(b.First, b.Last)
		m.Objects = append(m.Objects, block.ObjectMeta{Name: block.BloomObject(i), Size: uint64(b.Size)})
		m.Blooms = append(m.Blooms, block.BloomMeta{IDs: ids, Wild: b.OutOfWindow, Traces: uint64(b.Traces), Probe: uint64(b.Probe), Size: uint64(b.Size)})
	}
	for _, c := range e.Cuts {
		m.Blooms[c.Bloom].IDs.Min, m.Blooms[c.Bloom-1].IDs.Max = c.ID, previousID(c.ID)
	}
	return m
}

func (p *Part) meta() block.PartMeta {
	return block.PartMeta{Rows: p.Rows, Traces: p.Traces, MinStart: p.MinStart, MaxStart: p.MaxStart, MaxEnd: p.MaxEnd, MaxTraceStart: p.MaxTraceStart}
}
