// Package received finds the spans of a file that Clew already has in another form.
//
// The formats of Jaeger and Zipkin truncate or round a start to microseconds. Zipkin's also has no internal spans, and may
// change the case of a service. Such a span is no copy of the one that came over OTLP (trace.SpanKey), so both would count.
package received

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	microsecond = uint64(time.Microsecond)
	// tracesAtOnce is the number of stored traces that are in memory at a time.
	tracesAtOnce = 64
	// manifestAge is how long one manifest is used. It is less than the least time for which replaced blocks are kept.
	manifestAge = 5 * time.Minute
)

// Finder looks for spans in the blocks of a tenant, and in the WAL of this machine. The caller sets the exported fields.
type Finder struct {
	Import *importer.Options
	Limits limits.Config
	WAL    string // a directory, which need not exist
	// UnseenFrom, unless it is zero, is the time from which spans may be only in the WAL of another machine.
	UnseenFrom time.Time

	unflushed []span          // sorted; nil until the first lookup
	blocks    *offline.Reader // nil if there are none
	opened    time.Time       // when the manifest was read
}

// span has the fields that make spans copies. Texts and IDs are hashed, so that all unflushed spans take a small part of
// the memory that their ingester needs for them.
type span struct {
	ids, start uint64
	service    uint32
	kind       int32
}

func spanOf(id trace.ID, own trace.SpanID, service string, kind int32, start uint64) span {
	return span{xxhash.Sum64(append(id[:], own[:]...)), start, uint32(xxhash.Sum64String(service)), kind}
}

func byIDs(a, b span) int { return cmp.Compare(a.ids, b.ids) }

// hasOtherFormIn searches spans that are sorted byIDs.
func (s span) hasOtherFormIn(sorted []span) bool {
	first, _ := slices.BinarySearchFunc(sorted, s, byIDs)
	for i := first; i < len(sorted) && sorted[i].ids == s.ids; i++ {
		if s.isOtherForm(sorted[i]) {
			return true
		}
	}
	return false
}

// isOtherForm reports whether two spans with the same ID are one span, but no copies.
func (s span) isOtherForm(o span) bool {
	const kindInternal = 1 // follows the unspecified kind
	return s != o && max(s.start, o.start)-min(s.start, o.start) < microsecond && max(s.kind, kindInternal) == max(o.kind, kindInternal)
}

// Close releases the caches.
func (f *Finder) Close() {
	if f.blocks != nil {
		f.blocks.Close()
		f.blocks = nil
	}
}

// Find is an importer.Options.Exclude. It reads nothing if a start has nanoseconds, because OTLP has then kept the spans as
// they were sent.
func (f *Finder) Find(ctx context.Context, otlp []byte, isWanted func(start uint64) bool) (map[int]importer.Reason, error) {
	spans := spansIn(otlp)
	if slices.ContainsFunc(spans, func(s sent) bool { return s.start%microsecond != 0 }) {
		return nil, nil
	}
	wanted := slices.DeleteFunc(slices.Clone(spans), func(s sent) bool { return !isWanted(s.start) })
	if len(wanted) == 0 {
		return nil, nil
	}
	if err := f.open(ctx); err != nil {
		return nil, err
	}
	stored, err := f.lookUp(ctx, wanted)
	if err != nil {
		return nil, fmt.Errorf("look for spans that Clew has received: %w", err)
	}
	out := map[int]importer.Reason{}
	for i, s := range spans {
		switch {
		case s.hasOtherFormIn(stored), s.hasOtherFormIn(f.unflushed):
			out[i] = importer.Received
		case !f.UnseenFrom.IsZero() && s.end >= importer.Nanos(f.UnseenFrom):
			out[i] = importer.Recent
		}
	}
	return out, nil
}

// open reads the WAL before the manifest, so that it misses no span that a running Clew flushes meanwhile.
func (f *Finder) open(ctx context.Context) error {
	if f.unflushed == nil {
		if err := f.readWAL(ctx); err != nil {
			return err
		}
	}
	if time.Since(f.opened) < manifestAge {
		return nil
	}
	f.Close()
	f.opened = time.Now()
	o := f.Import
	s, err := o.Manifests.Read(ctx, o.Tenant, 0)
	if err != nil || len(s.Blocks) == 0 {
		return err
	}
	f.blocks, err = offline.Open(ctx, o.Store, offline.Options{Tenant: string(o.Tenant), Limits: f.Limits,
		Memory: setting.Bytes(o.MemoryBytes), MemoryFlag: "--memory-mib"})
	return err
}

func (f *Finder) readWAL(ctx context.Context) error {
	f.unflushed = []span{}
	if _, err := os.Stat(f.WAL); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	flushed, err := f.Import.Manifests.Read(ctx, f.Import.Tenant, 0)
	if err != nil {
		return err
	}
	_, err = wal.Inspect(ctx, vfs.ReadOnly{}, f.WAL, func() { f.unflushed = f.unflushed[:0] }, func(r wal.Record) error {
		if r.Kind == portionlog.KindRole {
			return nil
		}
		p, err := portion.Parse(r.Data)
		if err != nil || p.Stream.Tenant != f.Import.Tenant || flushed.Covered(new(p.Stream.Coverage()), p.Seq) {
			return err
		}
		otlp, err := s2.Decode(nil, p.Payload)
		for _, s := range spansIn(otlp) {
			f.unflushed = append(f.unflushed, s.span)
		}
		return err
	})
	slices.SortFunc(f.unflushed, byIDs)
	return err
}

// lookUp returns what the blocks have of the traces of some spans, around their times. It is sorted byIDs.
func (f *Finder) lookUp(ctx context.Context, spans []sent) (stored []span, err error) {
	if f.blocks == nil {
		return nil, nil
	}
	traces, first, last := map[trace.ID]bool{}, spans[0].start, spans[0].start
	for _, s := range spans {
		traces[s.trace], first, last = true, min(first, s.start), max(last, s.start)
	}
	within := storage.TimeRange{Start: first - min(first, microsecond), End: last + microsecond}
	sorted := slices.SortedFunc(maps.Keys(traces), func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	add := func(t *trace.Trace) {
		for i := range t.Spans {
			s := &t.Spans[i]
			stored = append(stored, spanOf(t.ID, s.ID, t.Service(s), s.Kind, s.Start))
		}
	}
	for size := tracesAtOnce; len(sorted) > 0; {
		ids := sorted[:min(size, len(sorted))]
		switch err := f.blocks.LookUp(ctx, ids, within, add); {
		case err == nil:
			sorted = sorted[len(ids):]
		case len(ids) == 1:
			return nil, err
		default: // they may be too large together
			size = len(ids) / 2
		}
	}
	slices.SortFunc(stored, byIDs)
	return stored, nil
}

// sent is a span of a request.
type sent struct {
	span
	trace trace.ID
	end   uint64
}

// spansIn returns the spans of TracesData, in their order.
func spansIn(otlp []byte) (spans []sent) {
	trace.EachOccurrence(otlp, 1, func(resource []byte) {
		service := trace.ServiceNameFromResource(resource)
		trace.EachOccurrence(resource, 2, func(scope []byte) {
			trace.EachOccurrence(scope, 2, func(raw []byte) { spans = append(spans, decode(service, raw)) })
		})
	})
	return spans
}

func decode(service string, raw []byte) (s sent) {
	const traceIDField, spanIDField, kindField, startField, endField = 1, 2, 6, 7, 8
	var id trace.SpanID
	for i := 0; i >= 0 && i < len(raw); {
		var f trace.Field
		switch f, i = trace.NextField(raw, i); f.Num {
		case traceIDField:
			copy(s.trace[:], f.Data)
		case spanIDField:
			copy(id[:], f.Data)
		case kindField:
			s.kind = int32(f.Val)
		case startField:
			s.start = f.Val
		case endField:
			s.end = f.Val
		}
	}
	s.span = spanOf(s.trace, id, service, s.kind, s.start)
	return s
}
