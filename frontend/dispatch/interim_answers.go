package dispatch

import (
	"maps"
	"slices"
	"sync"
)

// interimAnswers collects the partial results of a query's shards, to stream them to the client.
type interimAnswers struct {
	mu     sync.Mutex
	of     map[int]any
	notify func([]any)
	ended  bool
}

// end stops further updates, so that a querier whose result is no longer needed cannot send to the client.
func (i *interimAnswers) end() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.ended = true
}

// record stores the final result of shard n, to be included in the next update.
func (i *interimAnswers) record(n int, a any) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.of[n] = a
}

// update stores a partial result of shard n, and passes on those of all shards.
func (i *interimAnswers) update(n int, a any) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.ended {
		return
	}
	i.of[n] = a
	i.notify(slices.Collect(maps.Values(i.of)))
}
