package breakdown

import "github.com/clewtrace/clew/storage/cache"

var cachedTraces = cache.Kind[readTrace]{Name: "breakdown_traces", Size: func(t readTrace) int64 { return t.bytes }}

// keyOf identifies a trace as the search that listed it saw it. Every breakdown lists its traces anew, so a late span,
// a deletion, other rules and other namespaces of the user all give another key.
func (j *job) keyOf(t *listedTrace) cache.Key {
	return cache.Key{
		Tenant: j.reader.Tenant,
		Query:  cache.DigestOf(j.AllEnvironments == nil),
		Inputs: cache.With(cache.DigestOf(t.id), [...]uint64{t.version, uint64(t.spans), t.start, t.end}),
	}
}

// keep caches the spans of a trace, if they are what was listed. version is that of the search that read them. One
// breakdown fills at most half of the cache.
func (j *job) keep(t *listedTrace, read readTrace, version uint64) {
	isAsListed := version == t.version && len(read.spans) == t.spans && read.stored == t.spans
	if j.Cache == nil || version == 0 || !isAsListed || len(j.completeness.Failed) > 0 {
		return
	}
	j.cachedBytes += read.bytes
	if j.cachedBytes <= j.Cache.MaxValueBytes() {
		cachedTraces.Put(j.Cache, j.keyOf(t), read)
	}
}

// cachedShares has the share of all traces that filled a sample, so that a repeat needs no search to estimate it.
var cachedShares = cache.Kind[float64]{Name: "breakdown_shares", Size: func(float64) int64 { return 8 }}

// keyOfShare is the same for time ranges of one length that end in the same hour.
func (j *job) keyOfShare(s *sample) cache.Key {
	return cache.Key{
		Tenant: j.reader.Tenant,
		Query:  cache.With(cache.DigestOf(s.Spans.String()+s.more), s.limits),
		Inputs: cache.DigestOf([...]int64{s.among, int64(s.End.Sub(s.Start).Minutes()), s.End.Unix() / 3600}),
	}
}
