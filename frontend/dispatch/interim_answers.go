package dispatch

import "sync"

// interimAnswers collects the partial results of a query's shards, to stream them to the client.
type interimAnswers[A any] struct {
	mu     sync.Mutex
	of     map[int]*A
	notify func([]*A)
	ended  bool
}

func newInterimAnswers[A any](notify func([]*A)) *interimAnswers[A] {
	return &interimAnswers[A]{of: map[int]*A{}, notify: notify}
}

// end stops further updates, so that a querier whose result is no longer needed cannot send to the client.
func (i *interimAnswers[A]) end() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.ended = true
}

// record stores the final result of shard n, to be included in the next update.
func (i *interimAnswers[A]) record(n int, a *A) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.of[n] = a
}

// progress returns the callback for a shard's partial results. It returns nil if the client does not want
// them, or if another querier may be sending them too.
func (i *interimAnswers[A]) progress(p part, wanted bool) func(*A) {
	if !wanted || !p.first {
		return nil
	}
	return func(a *A) {
		i.mu.Lock()
		defer i.mu.Unlock()
		if i.ended {
			return
		}
		i.of[p.n] = a
		all := make([]*A, 0, len(i.of))
		for _, a := range i.of {
			all = append(all, a)
		}
		i.notify(all)
	}
}
