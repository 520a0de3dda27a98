package atscale

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/versions"
)

// The sizes of the traffic of clew load, in blocks of format 3.
const (
	spansPerTrace = 20
	bytesPerSpan  = 43     // in a block, with its index and Bloom filters
	bloomTraces   = 30_000 // in one Bloom filter object
	// fullBlockBytes is the default of compactor.block_bytes.
	fullBlockBytes = 512 << 20
)

// newID returns the ID of a block or job that is created at the given time.
func (w *world) newID(at time.Time) (id ulid.ULID) {
	binary.BigEndian.PutUint64(id[8:], uint64(w.random(math.MaxInt64)))
	if err := id.SetTime(ulid.Timestamp(at)); err != nil {
		panic(err)
	}
	return id
}

// meta describes a new block whose spans start between two times, and which has one part of the trace IDs.
func (w *world) meta(level int, rows uint64, from, to time.Time, part, parts int) *block.Meta {
	m := blockOfPart(rows, part, parts)
	m.Block, m.Level = w.newID(time.Now()), level
	first, last := uint64(from.UnixNano()), uint64(to.UnixNano())
	m.Normal = block.PartMeta{Rows: rows, Traces: m.Traces, MinStart: first, MaxStart: last, MaxEnd: last + uint64(time.Second), MaxTraceStart: last}
	return m
}

// blockOfPart describes a block without its ID and times. The trace IDs are divided into equal parts, of which the
// block has the given one, as the outputs of a merge do. The ring divides the thinnings by these parts.
func blockOfPart(rows uint64, part, parts int) *block.Meta {
	traces := max(rows/spansPerTrace, 1)
	m := &block.Meta{Tenant: big, Format: block.FormatVersion(), MinReader: block.FormatVersion(), Rows: rows, Traces: traces}
	m.Rules, m.Assembly = (*derived.Rules)(nil).ID(), versions.Assembly // otherwise a compactor would upgrade the block
	blooms := (traces + bloomTraces - 1) / bloomTraces
	width := math.MaxUint64 / (uint64(parts) * blooms)
	idAt := func(position uint64) (id trace.ID) {
		binary.BigEndian.PutUint64(id[:], position)
		return id
	}
	bloomBytes := uint64(0)
	m.Blooms = make([]block.BloomMeta, blooms)
	for n := range blooms {
		b, start := &m.Blooms[n], (uint64(part)*blooms+n)*width
		b.Traces = min(bloomTraces, traces-n*bloomTraces)
		b.Probe, b.Size = 2*b.Traces, 5*b.Traces
		b.IDs.Min, b.IDs.Max = idAt(start+width/1024), idAt(start+width-width/1024)
		bloomBytes += b.Size
	}
	m.Objects = []block.ObjectMeta{{Name: block.DataObject, Size: (bytesPerSpan-1)*rows - bloomBytes}, {Name: block.IndexObject, Size: rows}}
	return m
}

// seed writes the manifest that the days before the start have left: for each hour the full blocks of level 2,
// and for the last day the records of the ingesters' blocks, which were merged. The start is on the hour.
func (w *world) seed() {
	start := time.Now()
	hours := int(math.Ceil(w.days * 24))
	var ops seeded
	for h := hours; h > 0; h-- {
		end := start.Add(-time.Duration(h-1) * time.Hour)
		for _, e := range w.fullBlocks(2, end.Add(-time.Hour), end) {
			if w.aged == nil {
				ops.blocks = append(ops.blocks, e)
			} else {
				ops.blocks = append(ops.blocks, w.aged(e, start.Sub(end))...)
			}
		}
	}
	if w.ingesters > 0 && !w.noneRemoved {
		every := cutInterval(w.spansPerSecond/float64(w.ingesters)) / time.Duration(w.ingesters)
		for ago := time.Duration(min(hours, 24)) * time.Hour; ago > time.Minute; ago -= every {
			at := start.Add(-ago)
			ops.removed = append(ops.removed, manifest.Removed{ID: w.newID(at), Version: 1, Blooms: 2, Why: manifest.Merged, Job: w.newID(at.Add(time.Minute))})
		}
	}
	must(must(manifest.Open(w.server.instantClient(), manifest.Options{})).Commit(w.ctx, big, ops))
	w.manifest()
}

// seeded is an Op that fills an empty manifest.
type seeded struct {
	blocks  []*manifest.Entry
	removed []manifest.Removed // sorted
}

func (o seeded) Apply(s *manifest.State) (*manifest.State, error) {
	n := *s
	n.Blocks, n.Removed = o.blocks, o.removed
	slices.SortFunc(n.Blocks, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
	return &n, nil
}

// startHourlyBlocks stands in for the ingesters and the compactors, where their work does not matter. Each minute it
// adds blocks of level 1, and after each hour it replaces them with blocks of level 2.
func (w *world) startHourlyBlocks() {
	m := must(manifest.Open(w.server.instantClient(), manifest.Options{Decoded: w.decoded}))
	w.running.Go(func() {
		var hour []ulid.ULID
		for sleep(w.ctx, time.Minute) {
			now, s := time.Now(), w.manifest()
			var ops []manifest.Op
			for _, e := range w.fullBlocks(1, now.Add(-time.Minute), now) {
				ops, hour = append(ops, manifest.Add{Block: e, BegunAt: s.Version}), append(hour, e.ID)
			}
			if now.Minute() == 0 {
				ops = append(ops, manifest.Replace{Job: w.newID(now), Inputs: hour, Outputs: w.fullBlocks(2, now.Add(-time.Hour), now), Why: manifest.Merged, BegunAt: s.Version})
				hour = nil
			}
			if _, err := m.Commit(w.ctx, big, ops...); err != nil && w.ctx.Err() == nil {
				w.t.Error(err)
			}
		}
	})
}

// fullBlocks returns the outputs of a merge of all spans between two times, as stored at the second.
func (w *world) fullBlocks(level int, from, to time.Time) (out []*manifest.Entry) {
	spans := uint64(w.spansPerSecond * to.Sub(from).Seconds())
	parts := int((spans*bytesPerSpan + fullBlockBytes - 1) / fullBlockBytes)
	last := to.Add(-time.Millisecond)
	for part := range parts {
		m := w.meta(level, spans/uint64(parts), from, last, part, parts)
		m.Block = w.newID(to.Add(-time.Duration(parts-part) * time.Millisecond))
		out = append(out, manifest.NewEntry(m, last))
	}
	return out
}
