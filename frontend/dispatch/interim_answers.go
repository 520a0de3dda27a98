package dispatch

import "sync"

// interimAnswers are what parts of a query have answered so far, for its client.
type interimAnswers[A any] struct {
	mu     sync.Mutex
	of     map[int]*A
	notify func([]*A)
	ended  bool
}

func newInterimAnswers[A any](tell func([]*A)) *interimAnswers[A] {
	return &interimAnswers[A]{of: map[int]*A{}, notify: tell}
}

// end keeps a querier whose answer is not needed any more from telling the client.
func (i *interimAnswers[A]) end() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.ended = true
}

// note keeps the last answer of part n for what is told next.
func (i *interimAnswers[A]) note(n int, a *A) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.of[n] = a
}

// progress returns what a part calls with its answers so far. nil: the client does not want
// them, or another querier may send them too.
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
