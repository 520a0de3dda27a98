package stored

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// IndexKey is the object that holds List.Stamp for each tenant with stored rules.
const IndexKey = "~rules"

const indexTimeout = 30 * time.Second

// Index lets a frontend find the changed rules of all tenants with one request. It is only a hint: whoever
// finds that it differs from a tenant's List corrects it, so it may be lost or damaged. It is safe for
// concurrent use.
type Index struct {
	store backend.Store

	mu     sync.Mutex // held during requests
	tag    backend.Tag
	stamps map[tenant.ID]string // immutable
}

// NewIndex returns the index of a store.
func NewIndex(store backend.Store) *Index { return &Index{store: store} }

// Read returns the current stamps. The caller must not modify them.
func (x *Index) Read(ctx context.Context) (map[tenant.ID]string, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	err := x.read(ctx)
	return x.stamps, err
}

func (x *Index) read(ctx context.Context) error {
	data, tag, err := x.store.Read(ctx, IndexKey, x.tag)
	switch {
	case errors.Is(err, backend.ErrNotModified):
		return nil
	case errors.Is(err, backend.ErrNotFound):
		data, tag = nil, ""
	case err != nil:
		return err
	}
	var stamps map[tenant.ID]string
	if json.Unmarshal(data, &stamps) != nil {
		stamps = nil
	}
	maps.DeleteFunc(stamps, func(id tenant.ID, _ string) bool {
		_, err := tenant.Parse(string(id))
		return err != nil
	})
	x.tag, x.stamps = tag, stamps
	return nil
}

// Mark records a tenant's stamp. It sends no request if the last Read had that stamp.
func (x *Index) Mark(ctx context.Context, id tenant.ID, stamp string) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.stamps[id] == stamp {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	return retry(ctx, func() error {
		if err := x.read(ctx); err != nil || x.stamps[id] == stamp {
			return err
		}
		stamps := map[tenant.ID]string{}
		maps.Copy(stamps, x.stamps)
		if stamps[id] = stamp; stamp == "" {
			delete(stamps, id)
		}
		data, err := json.Marshal(stamps)
		if err != nil {
			return err
		}
		tag, err := x.store.Swap(ctx, IndexKey, data, x.tag)
		if errors.Is(err, backend.ErrNoConditions) {
			tag, err = "", x.store.Put(ctx, IndexKey, data)
		}
		if err == nil {
			x.tag, x.stamps = tag, stamps
		}
		return err
	})
}
