package duty

import (
	"fmt"

	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// Document returns an object in the format of a State that has no owner: any process may change it, and a
// conflict is retried. It is not safe for concurrent use. marshal returns the version of its data, and
// unmarshal reads every version up to newest. An error of unmarshal counts as ErrDamaged.
func Document[T any](id tenant.ID, name string, newest uint32, marshal func(T) (data []byte, version uint32, err error), unmarshal func([]byte) (T, error)) document.Doc[T] {
	s := NewState(nil, id, name)
	return document.Doc[T]{
		Key:     s.key,
		Unique:  true, // by the writer's ID and save count
		Timeout: storeTimeout,
		Encode: func(value T) ([]byte, error) {
			data, version, err := marshal(value)
			if err != nil {
				return nil, err
			}
			return s.encode(version, data)
		},
		Decode: func(raw []byte) (none T, err error) {
			data, _, err := decode(raw, newest)
			if err != nil {
				return none, fmt.Errorf("load %s: %w", s.key, err)
			}
			value, err := unmarshal(data)
			if err != nil {
				return none, fmt.Errorf("load %s: %w: %w", s.key, ErrDamaged, err)
			}
			return value, nil
		},
	}
}
