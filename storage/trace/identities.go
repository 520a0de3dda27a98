package trace

import "crypto/sha256"

// Likeness selects which spans get the same hash.
type Likeness uint8

const (
	// SameMeaning compares spans as Identity does.
	SameMeaning Likeness = iota
	// SameBytes compares the encoded bytes of spans, resources and scopes, which is enough to detect a
	// retried request. It implies SameMeaning and takes a tenth of the time.
	SameBytes
	// SameSpan finds the copies of a span, whatever they contain. Read its hashes with KeyAndDuration.
	SameSpan
)

// IdentityVersion identifies how all kinds of hashes are computed, and must change when the computation
// does. Processes compare hashes only if their versions match.
const IdentityVersion = 1

// Identities computes the identities of many spans. It hashes each resource and each scope
// once. The zero value is ready. Not for concurrent use.
type Identities struct {
	By Likeness // must not change

	resources map[uint32]*envelope
	services  map[uint32]string
	scopes    map[uint32][32]byte
	hashed    []byte // scratch
}

// Of is like Identity for a numbered resource and scope. The same number must always come with the same
// bytes.
func (s *Identities) Of(resource uint32, resourceRaw []byte, scope uint32, scopeRaw, span []byte) (id [32]byte, err error) {
	if s.resources == nil {
		s.resources, s.services, s.scopes = map[uint32]*envelope{}, map[uint32]string{}, map[uint32][32]byte{}
	}
	if s.By == SameSpan {
		if s.services[resource] == "" {
			s.services[resource] = ServiceNameFromResource(resourceRaw)
		}
		return sameSpanHash(s.services[resource], span)
	}
	r, ok := s.resources[resource]
	if !ok {
		r = &envelope{shown: shownResource(nil, resourceRaw)}
		if r.hash, err = s.hash(resourceRaw, resourceSpansMessage); err != nil {
			return id, err
		}
		s.resources[resource] = r
	}
	c, ok := s.scopes[scope]
	if !ok {
		if c, err = s.hash(scopeRaw, scopeSpansMessage); err != nil {
			return id, err
		}
		s.scopes[scope] = c
	}
	if s.By == SameBytes {
		s.hashed = append(append(append(s.hashed[:0], r.hash[:]...), c[:]...), span...)
		return sha256.Sum256(s.hashed), nil
	}
	return identity(r, c, span)
}

func (s *Identities) hash(b []byte, m *message) ([32]byte, error) {
	if s.By == SameBytes {
		return sha256.Sum256(b), nil
	}
	return contentHash(b, m)
}
