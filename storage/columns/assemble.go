package columns

import (
	"fmt"

	"github.com/clewtrace/clew/storage"
)

// Assemble builds a source from fragments of any number of traces. Each fragment is OTLP TracesData wire
// bytes, as storage.Source.Fragment returns them. Duplicate spans appear once, and out-of-window traces
// are included. Assemble does not retain the fragments.
func Assemble(fragments ...[]byte) (storage.Scanner, error) {
	s := New("assembled traces", Options{})
	for i, f := range fragments {
		r, err := s.Append(f, 0)
		if err == nil && r.Rejected != nil {
			err = fmt.Errorf("%w: spans left out: %v", ErrMalformed, r.Rejected)
		}
		if err != nil {
			return nil, fmt.Errorf("assemble traces: fragment %d of %d bytes: %w", i, len(f), err)
		}
	}
	s.Seal()
	return &Part{s: s, rows: s.nrows}, nil
}
