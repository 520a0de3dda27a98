// Package received finds the spans of a file that Clew already has in another form.
//
// The formats of Jaeger and Zipkin truncate or round a start to microseconds. Zipkin's also has no internal spans, and may
// change the case of a service. Such a span is no copy of the one that came over OTLP (trace.SpanKey), so both would count.
package received

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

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

	unflushed map[spanID][]span // nil until the first lookup
	blocks    *offline.Reader   // nil if there are none
	opened    time.Time         // when the manifest was read
}

type spanID struct {
	trace trace.ID
	span  trace.SpanID
}

// span has the fields that make spans copies, and the end.
type span struct {
	spanID
	service    string
	kind       int32
	start, end uint64
}

// isOtherForm reports whether two spans with the same ID are one span, but no copies.
func (s span) isOtherForm(o span) bool {
	const kindInternal = 1 // follows the unspecified kind
	isCopy := s.start == o.start && s.kind == o.kind && s.service == o.service
	return !isCopy && max(s.start, o.start)-min(s.start, o.start) < microsecond && max(s.kind, kindInternal) == max(o.kind, kindInternal)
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
func (f *Finder) Find(ctx context.Context, otlp []byte) (map[int]importer.Reason, error) {
	spans := spansIn(otlp)
	if slices.ContainsFunc(spans, func(s span) bool { return s.start%microsecond != 0 }) {
		return nil, nil
	}
	if err := f.open(ctx); err != nil {
		return nil, err
	}
	stored, err := f.lookUp(ctx, spans)
	if err != nil {
		return nil, fmt.Errorf("look for spans that Clew has received: %w", err)
	}
	out := map[int]importer.Reason{}
	for i, s := range spans {
		switch {
		case slices.ContainsFunc(stored[s.spanID], s.isOtherForm), slices.ContainsFunc(f.unflushed[s.spanID], s.isOtherForm):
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
	f.unflushed = map[spanID][]span{}
	if _, err := os.Stat(f.WAL); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	flushed, err := f.Import.Manifests.Read(ctx, f.Import.Tenant, 0)
	if err != nil {
		return err
	}
	_, err = wal.Inspect(ctx, vfs.ReadOnly{}, f.WAL, func() { clear(f.unflushed) }, func(r wal.Record) error {
		if r.Kind == portionlog.KindRole {
			return nil
		}
		p, err := portion.Parse(r.Data)
		if err != nil || p.Stream.Tenant != f.Import.Tenant || flushed.Covered(new(p.Stream.Coverage()), p.Seq) {
			return err
		}
		otlp, err := s2.Decode(nil, p.Payload)
		for _, s := range spansIn(otlp) {
			f.unflushed[s.spanID] = append(f.unflushed[s.spanID], s)
		}
		return err
	})
	return err
}

// lookUp returns what the blocks have of the traces of some spans, around their times.
func (f *Finder) lookUp(ctx context.Context, spans []span) (map[spanID][]span, error) {
	if f.blocks == nil || len(spans) == 0 {
		return nil, nil
	}
	traces, first, last := map[trace.ID]bool{}, spans[0].start, spans[0].start
	for _, s := range spans {
		traces[s.trace], first, last = true, min(first, s.start), max(last, s.start)
	}
	within := storage.TimeRange{Start: first - min(first, microsecond), End: last + microsecond}
	sorted := slices.SortedFunc(maps.Keys(traces), func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	out := map[spanID][]span{}
	for ids := range slices.Chunk(sorted, tracesAtOnce) {
		err := f.blocks.LookUp(ctx, ids, within, func(t *trace.Trace) {
			for i := range t.Spans {
				s := decode(t.Service(&t.Spans[i]), t.Spans[i].Raw)
				out[s.spanID] = append(out[s.spanID], s)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// spansIn returns the spans of TracesData, in their order.
func spansIn(otlp []byte) (spans []span) {
	trace.EachOccurrence(otlp, 1, func(resource []byte) {
		service := trace.ServiceNameFromResource(resource)
		trace.EachOccurrence(resource, 2, func(scope []byte) {
			trace.EachOccurrence(scope, 2, func(raw []byte) { spans = append(spans, decode(service, raw)) })
		})
	})
	return spans
}

func decode(service string, raw []byte) span {
	const traceIDField, spanIDField, kindField, startField, endField = 1, 2, 6, 7, 8
	s := span{service: service}
	for i := 0; i >= 0 && i < len(raw); {
		var f trace.Field
		switch f, i = trace.NextField(raw, i); f.Num {
		case traceIDField:
			copy(s.trace[:], f.Data)
		case spanIDField:
			copy(s.span[:], f.Data)
		case kindField:
			s.kind = int32(f.Val)
		case startField:
			s.start = f.Val
		case endField:
			s.end = f.Val
		}
	}
	return s
}
