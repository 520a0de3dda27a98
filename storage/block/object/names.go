// Package object contains what all block packages share: object names, interfaces for reading and writing
// objects, checksums and corruption errors. The objects are written in this order:
//
//	data.parquet | bloom-0 | … | bloom-N | index | meta.json
//
// A Writer buffers one object and computes its size and checksum:
//
//	Write → buffer → CRC-32C, size → OutputObject → Info, which meta.json lists
package object

import (
	"fmt"
)

// Names of the objects that occur exactly once in a block.
const (
	Data  = "data.parquet"
	Index = "index"
)

// Meta is the name of the object that is written last.
const Meta = "meta.json"

// Bloom is the name of the n-th bloom object.
func Bloom(n int) string {
	if n < len(bloomObjects) {
		return bloomObjects[n]
	}
	return fmt.Sprintf("bloom-%d", n)
}

// bloomObjects holds the first names precomputed, because every query opens blocks.
var bloomObjects = func() (names [64]string) {
	for n := range names {
		names[n] = fmt.Sprintf("bloom-%d", n)
	}
	return names
}()
