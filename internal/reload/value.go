package reload

import (
	"crypto/sha256"
	"fmt"
	"os"
	"sync/atomic"
)

// Value holds what was parsed from the last valid version of some files. Load returns it, and is safe for
// concurrent use. Store sets a default before the first update. Updates must not run concurrently.
//
// A Value compares contents, because a file can change and keep its modification time.
type Value[T any] struct {
	atomic.Pointer[T]
	sum [sha256.Size]byte // of the texts in effect
}

// Update replaces the value with the result of parse, unless the texts are those in effect or parse fails.
func (v *Value[T]) Update(parse func() (*T, error), texts ...[]byte) (changed bool, err error) {
	var sums []byte
	for _, text := range texts {
		sum := sha256.Sum256(text)
		sums = append(sums, sum[:]...)
	}
	sum := sha256.Sum256(sums)
	if sum == v.sum {
		return false, nil
	}
	next, err := parse()
	if err != nil {
		return false, err
	}
	v.Store(next)
	v.sum = sum
	return true, nil
}

// ReadFile is Update for one file. An error names the file.
func (v *Value[T]) ReadFile(path string, parse func([]byte) (*T, error)) (changed bool, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return false, err
	}
	changed, err = v.Update(func() (*T, error) { return parse(text) }, text)
	if err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}
	return changed, nil
}
