package limits

import (
	"context"

	"github.com/clewtrace/clew/storage/backend"
)

// aheadStore is a store in which the first read of one object has begun already. Later reads of it go to the store,
// so an update that fails by what the first has returned is repeated with the current content.
type aheadStore struct {
	backend.Store
	key  string        // empty after the first read
	done chan struct{} // closed when the fields below are set
	data []byte
	tag  backend.Tag
	err  error
}

// readAhead starts to read an object. The store that it returns is not safe for concurrent use. stop ends the read.
func readAhead(ctx context.Context, store backend.Store, key string) (_ backend.Store, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	a := &aheadStore{Store: store, key: key, done: make(chan struct{})}
	go func() {
		defer close(a.done)
		a.data, a.tag, a.err = store.Read(ctx, key, "")
	}()
	return a, cancel
}

// Read implements backend.Store.
func (a *aheadStore) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	if key != a.key || known != "" {
		return a.Store.Read(ctx, key, known)
	}
	a.key = ""
	<-a.done
	return a.data, a.tag, a.err
}
