package rollup

import (
	"fmt"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Partials is the kind of the cache's entries for rollups.
const Partials = "rollup_partials"

// hour is a step, in minutes.
const hour = 60

var cachedPartials = cache.Kind[rollups.Packed]{Name: Partials, Size: func(p rollups.Packed) int64 { return int64(cap(p)) }}

// partials caches the partial aggregates of one request. One that was counted from spans is cached
// twice: by single minutes, which serves other requests, and at the resolution of this request,
// which is usually only a few numbers.
type partials struct {
	cache   *cache.Cache // nil: nothing is cached
	tenant  tenant.ID
	maxSize int64

	fine    resolution // in which spans are counted
	stepped resolution // of the request
	whole   resolution // the same for an aggregate that lies within one step, and so serves any step
	// finer has the fine resolutions of other requests, whose counts serve this one too.
	finer []resolution
	// clipped is stepped without the steps outside the request's range. See clips.
	clipped resolution
	// alwaysClips is set if a narrow request is counted in more steps than it has, which are too many for a long part.
	alwaysClips bool
}

// resolution is a rollups.View with a digest of it and of what is counted.
type resolution struct {
	rollups.View
	digest cache.Digest
}

// partial is a partial aggregate at the resolution of a request. Its minutes count from offset.
type partial struct {
	series rollups.Packed
	offset rollups.Minute
}

// inputs identifies a partial aggregate, and says when its spans start.
type inputs struct {
	digest cache.Digest
	starts snapshot.Extent
}

func newPartials(s *view.Set, req *rollups.Request, store bool) partials {
	named := func(v rollups.View) resolution {
		return resolution{v, cache.With(s.Digest(), fmt.Sprintf("%d %#v %#v", req.Subject, req.Attributes, v))}
	}
	fine, whole := rollups.Finest, req.View()
	if req.Subject == rollups.Operations { // there may be as many names as spans, and attributes take time to read
		fine = whole
		fine.By |= rollups.ByService | rollups.ByKind | rollups.ByStatus
		if !req.Narrow || !fine.Durations && req.Step < hour { // minutes without histograms are small
			fine.Step, fine.Phase = 1, 0
		}
		if !req.Narrow {
			fine.Durations = true
			// Pages ask for the roles of services with and without percentiles, and must not count the spans twice.
			isByService := req.By&(rollups.ByFacts|rollups.ByOperation|rollups.ByName) == rollups.ByFacts && len(req.Attributes) == 0
			fine.Percentiles = fine.Percentiles || isByService && req.Durations
		}
		if req.MaxBytes == 0 && !req.Narrow { // otherwise the names of other services must not count against the limit
			fine = fine.Unfiltered()
			fine.NoOutgoing = whole.NoOutgoing // spares nearly half of the spans
		}
	}
	fine.By |= whole.Needs() & rollups.ByEnvironment
	fine.ExactFacts = false // counted spans serve both kinds of request
	whole.Step, whole.Phase = 0, 0
	p := partials{tenant: s.Tenant, maxSize: s.MaxPartialBytes, fine: named(fine), stepped: named(steppedView(req)), whole: named(whole)}
	for _, v := range finerViews(req, fine) {
		p.finer = append(p.finer, named(v))
	}
	if req.By&rollups.ByEnvironment != 0 && req.Environment == nil {
		// These counts may have other or unknown environments, so they must not pass for the fine ones of a request for one.
		p.stepped.digest = cache.With(p.stepped.digest, "all environments")
	}
	if req.By&rollups.ByFacts != 0 {
		// These counts may have derived.InexactFacts, so they must not pass for the fine ones either.
		p.stepped.digest = cache.With(p.stepped.digest, "facts")
	}
	p.clipped = resolution{p.stepped.View, cache.With(p.stepped.digest, [...]rollups.Minute{req.From, req.To})}
	p.clipped.From = req.From
	p.clipped.To = req.To
	p.alwaysClips = req.Narrow && req.Subject == rollups.Operations && fine.Step < req.Step
	if store {
		p.cache = s.Cache
	}
	return p
}

// finerViews returns views in which the spans of a request have probably been counted already. The list of services and
// the map ask for the sum of all services after their own counts.
func finerViews(req *rollups.Request, fine rollups.View) []rollups.View {
	if req.Subject != rollups.Operations || req.By != 0 {
		return nil
	}
	ofList := fine
	ofList.By |= rollups.ByNamespace | rollups.ByFacts | rollups.ByNoParent
	ofList.Percentiles = true
	ofList.HTTPErrors = true
	ofMap := ofList
	ofMap.By |= rollups.ByStage | rollups.ByServer
	return []rollups.View{ofList, ofMap}
}

// steppedView returns the view for parts that have several steps. It usually keeps the steps outside the range too,
// which serve a range that has moved. A single long step seldom moves by its whole length, so it does without them.
// Adjacent periods then each add up their own minutes of the block that they share.
func steppedView(req *rollups.Request) rollups.View {
	v := req.View()
	if req.Step > hour && uint32(req.To-req.From) == req.Step {
		v.From, v.To = req.From, req.To
	}
	return v
}

// resolutionFor returns the resolution and the offset of a partial aggregate for this request.
func (p *partials) resolutionFor(in inputs) (*resolution, rollups.Minute) {
	first, ok := p.stepped.StepOf(rollups.OfNanos(in.starts.From))
	if last, _ := p.stepped.StepOf(rollups.OfNanos(in.starts.To)); ok && first == last {
		return &p.whole, first
	}
	return &p.stepped, 0
}

// minClippedMinutes is the length of the shortest part that is clipped. Ranges that end now move over shorter ones.
const minClippedMinutes = 3 * 60

// clips reports whether only the request's range of a part is worth counting, as for an hour of a merged day. Such counts
// serve no other range, so a part is clipped only once for requests that differ in nothing else. Then all of it is counted.
func (p *partials) clips(in inputs) bool {
	from := rollups.OfNanos(in.starts.From)
	to := rollups.OfNanos(in.starts.To) + 1
	wanted := int64(min(to, p.clipped.To)) - int64(max(from, p.clipped.From))
	if to-from < minClippedMinutes || 2*wanted > int64(to-from) {
		return false
	}
	_, wasClipped := p.get(&p.stepped, clippedMark(in))
	return !wasClipped || p.alwaysClips
}

// clippedMark returns the inputs of an empty entry, which says that a part has been clipped.
func clippedMark(in inputs) cache.Digest { return cache.With(in.digest, "clipped") }

// keepClipped is keep for series that may lack the steps outside the request's range.
func (p *partials) keepClipped(in inputs, series rollups.Packed) partial {
	p.put(&p.clipped, in.digest, series)
	p.put(&p.stepped, clippedMark(in), nil)
	return partial{series: series}
}

func (p *partials) key(r *resolution, inputs cache.Digest) cache.Key {
	return cache.Key{Tenant: p.tenant, Query: r.digest, Inputs: inputs}
}

func (p *partials) get(r *resolution, inputs cache.Digest) (rollups.Packed, bool) {
	return cachedPartials.Get(p.cache, p.key(r, inputs))
}

func (p *partials) put(r *resolution, inputs cache.Digest, series rollups.Packed) {
	if int64(cap(series)) <= p.maxSize {
		cachedPartials.Put(p.cache, p.key(r, inputs), series)
	}
}

// find returns a cached partial aggregate.
func (p *partials) find(in inputs) (partial, bool) {
	r, offset := p.resolutionFor(in)
	if series, ok := p.get(r, in.digest); ok {
		return partial{series, offset}, true
	}
	if series, ok := p.get(&p.clipped, in.digest); ok {
		return partial{series: series}, true
	}
	fine, ok := p.get(&p.fine, in.digest)
	for i := 0; !ok && i < len(p.finer); i++ {
		fine, ok = p.get(&p.finer[i], in.digest)
	}
	if !ok {
		return partial{}, false
	}
	return p.reduce(in, fine, true), true
}

// reduce turns series of any finer resolution into a partial aggregate, and caches it if it is complete.
func (p *partials) reduce(in inputs, series rollups.Packed, complete bool) partial {
	r, _ := p.resolutionFor(in)
	return p.keep(in, rollups.Reduce(r.View, series), complete)
}

// keep is reduce for series that have the resolution of the request.
func (p *partials) keep(in inputs, series rollups.Packed, complete bool) partial {
	r, offset := p.resolutionFor(in)
	if complete {
		p.put(r, in.digest, series)
	}
	return partial{series, offset}
}

// fromFine is reduce for series at the fine resolution, which it caches too.
func (p *partials) fromFine(in inputs, fine rollups.Packed, complete bool) partial {
	if complete {
		p.put(&p.fine, in.digest, fine)
	}
	return p.reduce(in, fine, complete)
}
