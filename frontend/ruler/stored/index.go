package stored

import (
	"context"
	"encoding/json"
	"maps"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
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

	mu   sync.Mutex               // held during requests
	last document.Version[stamps] // its value is immutable
}

type stamps = map[tenant.ID]string

var indexDoc = document.Doc[stamps]{
	Key:    IndexKey,
	Encode: func(s stamps) ([]byte, error) { return json.Marshal(s) },
	Decode: func(data []byte) (stamps, error) { return validStamps(data), nil },
}

// validStamps treats damaged entries as missing.
func validStamps(data []byte) (s stamps) {
	if json.Unmarshal(data, &s) != nil {
		return nil
	}
	maps.DeleteFunc(s, func(id tenant.ID, _ string) bool {
		_, err := tenant.Parse(string(id))
		return err != nil
	})
	return s
}

// NewIndex returns the index of a store.
func NewIndex(store backend.Store) *Index { return &Index{store: store} }

// Read returns the current stamps. The caller must not modify them.
func (x *Index) Read(ctx context.Context) (map[tenant.ID]string, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	v, err := indexDoc.Refresh(ctx, x.store, x.last)
	x.last = v
	return v.Value, err
}

// Mark records a tenant's stamp. It sends no request if the last Read had that stamp.
func (x *Index) Mark(ctx context.Context, id tenant.ID, stamp string) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.last.Value[id] == stamp {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, indexTimeout)
	defer cancel()
	v, err := indexDoc.Update(ctx, x.store, func(old stamps) (stamps, bool, error) {
		next := stamps{}
		maps.Copy(next, old)
		next[id] = stamp
		if stamp == "" {
			delete(next, id)
		}
		return next, old[id] != stamp, nil
	})
	if err == nil {
		x.last = v
	}
	return err
}
