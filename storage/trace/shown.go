package trace

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

// shownSize is the length of the identity prefix that depends only on fields that are never redacted.
const shownSize = 12

// WholeOrder disables that prefix, as in releases up to 0.1. It is for tests that compare against blocks
// from those releases. Other processes never see identities.
var WholeOrder bool

const namespaceKey = "k8s.namespace.name"

// shownKeys are the resource attributes that are never redacted (storage/tenant/redact).
var shownKeys = [...]string{namespaceKey, serviceNameKey}

// shownResource appends the canonical form of the unredacted attributes of a ResourceSpans message.
func shownResource(dst, resourceSpans []byte) []byte {
	var shown []byte // as a Resource
	EachOccurrence(resourceSpans, 1, func(resource []byte) {
		for i := 0; i < len(resource); {
			f, n := NextField(resource, i)
			if n < 0 {
				return
			}
			if f.Num == 1 && f.Wire == 2 && slices.Contains(shownKeys[:], string(keyOf(f.Data))) {
				shown = append(shown, resource[i:n]...)
			}
			i = n
		}
	})
	return appendSorted(dst, shown, 1, keyValue, 0)
}

// keyOf returns the key of a KeyValue message.
func keyOf(keyValue []byte) (key []byte) {
	for i := 0; i < len(keyValue); {
		f, n := NextField(keyValue, i)
		if n < 0 {
			return nil
		}
		if f.Num == 1 && f.Wire == 2 {
			key = f.Data
		}
		i = n
	}
	return key
}

// shownHash returns the prefix of an identity: a hash of the unredacted fields of a span and of its
// resource, as returned by shownResource. span must be well-formed.
//
// Identities order spans that share an ID. If that order depended on the whole span, it would reveal to a
// namespace-restricted user whether two hidden values are equal or have changed.
func shownHash(resource, span []byte) (out [shownSize]byte) {
	var parent, name []byte
	var numbers [4]uint64 // kind, start, end, status
	for i := 0; i < len(span); {
		f, n := NextField(span, i)
		if n < 0 {
			break
		}
		switch {
		case f.Num == 4 && f.Wire == 2:
			parent = f.Data
		case f.Num == 5 && f.Wire == 2:
			name = f.Data
		case f.Num == 6 && f.Wire == 0:
			numbers[0] = uint64(uint32(f.Val))
		case f.Num == 7 && f.Wire == 1:
			numbers[1] = f.Val
		case f.Num == 8 && f.Wire == 1:
			numbers[2] = f.Val
		case f.Num == 15 && f.Wire == 2:
			for j := 0; j < len(f.Data); {
				g, m := NextField(f.Data, j)
				if m < 0 {
					break
				}
				if g.Num == 3 && g.Wire == 0 {
					numbers[3] = uint64(uint32(g.Val))
				}
				j = m
			}
		}
		i = n
	}
	var id [8]byte // all zero is none
	copy(id[:], parent)
	var space [512]byte
	all := appendValue(appendValue(append(space[:0], id[:]...), name), resource)
	for _, v := range numbers {
		all = binary.BigEndian.AppendUint64(all, v)
	}
	hash := sha256.Sum256(all)
	copy(out[:], hash[:])
	return out
}
