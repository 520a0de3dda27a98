package meta

import (
	"encoding/base64"
	"iter"

	"github.com/oklog/ulid/v2"
)

// Fingerprint stands for the ID of a block. It is the last bytes of the ID, which are random.
type Fingerprint [8]byte

// FingerprintOf returns the Fingerprint of a block.
func FingerprintOf(id ulid.ULID) Fingerprint { return Fingerprint(id[8:]) }

// Ancestors is a list of fingerprints, in base64.
type Ancestors string

// AncestorsOf encodes a list.
func AncestorsOf(list []Fingerprint) Ancestors {
	b := make([]byte, 0, len(list)*len(Fingerprint{}))
	for _, f := range list {
		b = append(b, f[:]...)
	}
	return Ancestors(base64.StdEncoding.EncodeToString(b))
}

// All yields the fingerprints. It stops where the encoding is invalid.
func (a Ancestors) All() iter.Seq[Fingerprint] {
	return func(yield func(Fingerprint) bool) {
		const size = len(Fingerprint{})
		b, _ := base64.StdEncoding.DecodeString(string(a))
		for len(b) >= size && yield(Fingerprint(b)) {
			b = b[size:]
		}
	}
}
