package errorgroups

import (
	"context"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/trace"
)

// The cache has every joined trace in a packed form, without messages and stack traces. It also has the few that are
// the example of a group as they are.
var (
	cachedTraces   = cache.Kind[*packedTrace]{Name: "joined_traces", Size: func(t *packedTrace) int64 { return t.bytes }}
	cachedExamples = cache.Kind[*joinedTrace]{Name: "joined_examples", Size: func(t *joinedTrace) int64 { return t.bytes }}
)

// CacheBytes is a size for Request.Cache at which the logged exceptions that one time range may have fit into the
// share of a request.
const CacheBytes = 96 << 20

// A request that stored all that it reads would evict its own first traces for its last ones, and those of other
// tenants. It therefore stores up to a share of the cache, and each refresh reads only the remainder again.
const (
	tracesPercent   = 66
	examplesPercent = 9
	// entryBytes is what the cache adds to the memory of a value.
	entryBytes = 256
)

// cacheShare counts the bytes of the entries that a request has found or stored.
type cacheShare int64

// use counts an entry that was found.
func (s *cacheShare) use(bytes int64) { *s += cacheShare(entryBytes + bytes) }

// admits counts a new entry, unless the request would then have more than a percentage of the cache.
func (s *cacheShare) admits(c *cache.Cache, bytes, percent int64) bool {
	budget := 2 * c.MaxValueBytes()
	if int64(*s)+entryBytes+bytes > budget*percent/100 {
		return false
	}
	s.use(bytes)
	return true
}

// packedTrace is a joinedTrace without its texts. It is immutable.
type packedTrace struct {
	errors   []packedError
	tooLarge bool
	bytes    int64
}

// packedError is one of the classes of a joinedSpan.
type packedError struct {
	start, end uint64
	span       trace.SpanID
	*traits
	class errorkind.Packed
}

// traits are what many errors have in common.
type traits struct {
	site                  errorcount.WeightedSite
	handled, unlikeRecord bool
	first                 bool // of its span
}

// packer packs the traces of a page. What they share counts for the first that has it.
type packer struct {
	classes errorkind.Packer
	traits  map[traits]*traits
}

func (p *packer) pack(t *joinedTrace) *packedTrace {
	n := 0
	for i := range t.spans {
		n += len(t.spans[i].classes)
	}
	out := &packedTrace{errors: make([]packedError, 0, n), tooLarge: t.tooLarge}
	bytes := int(unsafe.Sizeof(*out)) + n*int(unsafe.Sizeof(packedError{}))
	for i := range t.spans {
		s := &t.spans[i]
		for k, class := range s.classes {
			shared, ofTraits := p.share(traits{s.Site, s.handled, s.unlikeRecord, k == 0})
			packed, ofClass := p.classes.Pack(class)
			out.errors = append(out.errors, packedError{s.Start, s.end, s.Span, shared, packed})
			bytes += ofTraits + ofClass
		}
	}
	out.bytes = int64(bytes)
	return out
}

// share returns the page's one copy of some traits, and its memory if it is new.
func (p *packer) share(t traits) (_ *traits, bytes int) {
	if known := p.traits[t]; known != nil {
		return known, 0
	}
	own := t
	own.site = t.site.Clone()
	p.traits[own] = &own
	return &own, int(unsafe.Sizeof(own)) + own.site.TextBytes()
}

// unpacker has the classes that a joiner has unpacked.
type unpacker map[errorkind.Packed]*errorkind.Class

func (u unpacker) unpack(id trace.ID, packed *packedTrace) *joinedTrace {
	t := &joinedTrace{tooLarge: packed.tooLarge, bytes: joinedTraceBytes}
	for _, e := range packed.errors {
		if e.first {
			key := errorcount.SpanKey{Start: e.start, Trace: id, Span: e.span}
			t.spans = append(t.spans, joinedSpan{SpanKey: key, Site: e.site, end: e.end,
				handled: e.handled, unlikeRecord: e.unlikeRecord})
		}
		class := u[e.class]
		if class == nil {
			var bytes int
			class, bytes = e.class.Unpack()
			u[e.class] = class
			t.bytes += int64(bytes)
		}
		s := &t.spans[len(t.spans)-1]
		s.classes = append(s.classes, class)
	}
	for i := range t.spans {
		s := &t.spans[i]
		s.Classified = errorcount.WithoutTexts(s.SpanKey, s.Site, s.classes)
		t.bytes += int64(unsafe.Sizeof(*s)) + joinedSpanBytes
	}
	return t
}

// takeCached adds those of some traces that are cached to joiner.traces, and returns the others.
func (j *joiner) takeCached(ctx context.Context, list []stamped) (missing []stamped, err error) {
	classes := unpacker{}
	for _, s := range list {
		packed, ok := cachedTraces.Get(j.Cache, s.key)
		if !ok {
			missing = append(missing, s)
			continue
		}
		j.tracesShare.use(packed.bytes)
		t := classes.unpack(s.id, packed)
		if err := memory.Of(ctx).Query().Charge(t.bytes); err != nil {
			return nil, err
		}
		j.traces[s.id] = t
	}
	return missing, nil
}

// addPage adds the traces of a page to joiner.traces, and caches them if they are as their stamps describe them.
func (j *joiner) addPage(page []stamped, joined map[trace.ID]*joinedTrace) {
	p := packer{traits: map[traits]*traits{}}
	for _, s := range page {
		t := joined[s.id]
		t.cacheable = j.Cache != nil && !j.unlikeStamps && !t.lookedUp
		isNew := j.traces[s.id] == nil // or else it was read again for its texts
		j.traces[s.id] = t
		if !t.cacheable || !isNew {
			continue
		}
		packed := p.pack(t)
		if j.tracesShare.admits(j.Cache, packed.bytes, tracesPercent) {
			cachedTraces.Put(j.Cache, s.key, packed)
			j.progressed = true
		}
	}
}

// takeExamples gives some traces their texts from the cache, and returns those that still lack them.
func (j *joiner) takeExamples(list []stamped) (missing []stamped) {
	for _, s := range list {
		if j.traces[s.id].hasTexts {
			continue
		}
		t, ok := cachedExamples.Get(j.Cache, s.key)
		if !ok {
			missing = append(missing, s)
			continue
		}
		j.examplesShare.use(t.bytes)
		j.traces[s.id] = t
	}
	return missing
}

// cacheExample caches a trace with its texts, if this joiner has read those.
func (j *joiner) cacheExample(key cache.Key, t *joinedTrace) {
	if !t.cacheable || !t.hasTexts {
		return
	}
	kept := &joinedTrace{spans: t.spans, hasTexts: true}
	kept.measure(map[*errorkind.Class]bool{})
	if j.examplesShare.admits(j.Cache, kept.bytes, examplesPercent) {
		cachedExamples.Put(j.Cache, key, kept)
		j.progressed = true
	}
}
