package exec

import "github.com/clewtrace/clew/storage/cache"

// Whether the partial aggregate of a block is cached is known only once the block is prepared. The forecast of a long scan
// needs it earlier, or it would project the cost of a dashboard's newest blocks to all others.

// cachedMarks has the blocks for which a query has cached a partial aggregate.
var cachedMarks = cache.Kind[bool]{Name: "partial_marks", Size: func(bool) int64 { return 0 }}

func (j *Job[A]) markOf(source int32) (key cache.Key, ok bool) {
	if j.PartialKey == nil || !j.forecast.MayEnd() {
		return key, false
	}
	block, ok := j.Set.Sources[source].BlockKey()
	return j.PartialKey(cache.DigestOf(block)), ok
}

// markCached is safe for concurrent use.
func (j *Job[A]) markCached(source int32) {
	if key, ok := j.markOf(source); ok {
		cachedMarks.Put(j.Set.Cache, key, true)
	}
}

// skipLikelyCached takes the marked ones of some sources out of the forecast.
func (j *Job[A]) skipLikelyCached(sources []int32) {
	for _, i := range sources {
		if key, ok := j.markOf(i); ok {
			if marked, _ := cachedMarks.Get(j.Set.Cache, key); marked {
				j.forecast.Skip(i)
			}
		}
	}
}
