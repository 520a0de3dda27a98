package cache

import "hash/maphash"

// Digest is a 128-bit hash. Its seeds are random for each process, so a client cannot construct
// a collision, and a digest must never be stored or sent.
type Digest [2]uint64

var seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

// DigestOf hashes a value. Values that are equal by == have the same digest.
func DigestOf[T comparable](v T) Digest {
	return Digest{maphash.Comparable(seeds[0], v), maphash.Comparable(seeds[1], v)}
}

// Add adds a member to the digest of a set. The order of the members does not matter.
func (d *Digest) Add(member Digest) {
	d[0] += member[0]
	d[1] += member[1]
}

// With returns the digest of the ordered pair of d and v.
func With[T comparable](d Digest, v T) Digest {
	return DigestOf(struct {
		d Digest
		v T
	}{d, v})
}
