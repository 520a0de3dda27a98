package logouts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
)

// Key is the object that holds the List of all tenants.
const Key = "~logouts"

const format = 1

type object struct {
	Format  int  `json:"format"`
	Entries List `json:"entries"`
}

var errDamaged = errors.New(Key + " is damaged, and the next logout replaces it")

func encode(l List) ([]byte, error) {
	data, err := json.Marshal(object{format, l})
	if err != nil {
		return nil, err
	}
	return backend.Seal(data), nil
}

func decode(raw []byte) (List, error) {
	var o object
	data, err := backend.Unseal(raw)
	if err == nil {
		err = json.Unmarshal(data, &o)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	if o.Format > format {
		return nil, fmt.Errorf("%s has format %d, which a later release wrote: upgrade this process", Key, o.Format)
	}
	return o.Entries, nil
}

// InStore returns the Source that keeps the List in a store. writable says why the store must not be changed yet, and
// may be nil.
func InStore(store backend.Store, writable func() error) Source {
	doc := document.Doc[List]{
		Key: Key, Encode: encode, Decode: decode,
		Recover: func(err error) (List, bool) { return nil, errors.Is(err, errDamaged) }, // caches write their entries again
	}
	var mu sync.Mutex
	var last document.Version[List]
	return func(ctx context.Context, add List) (_ List, err error) {
		if len(add) > 0 && writable != nil {
			if err := writable(); err != nil {
				return nil, err
			}
		}
		mu.Lock()
		v := last
		mu.Unlock()
		if len(add) == 0 {
			v, err = doc.Refresh(ctx, store, v)
		} else {
			v, err = doc.Update(ctx, store, func(old List) (List, bool, error) {
				return merge(time.Now(), old, add), len(old.lacking(add)) > 0, nil
			})
		}
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		last = v
		return v.Value, nil
	}
}

// Copy adds the logouts of one store to another. It skips a damaged object.
func Copy(ctx context.Context, from, to backend.Store) error {
	l, err := InStore(from, nil)(ctx, nil)
	if errors.Is(err, errDamaged) {
		return nil
	}
	if len(l) > 0 {
		_, err = InStore(to, nil)(ctx, l)
	}
	return err
}
