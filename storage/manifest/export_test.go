package manifest

import "time"

// Shrink makes chunks so small that a small manifest has many.
func (m *Manifests) Shrink() {
	m.limits = limits{chunkItems: 6, rootBytes: 400, orphanAge: 20 * time.Minute}
}

// Visit is Overlapping, and also returns how many entries it has looked at.
func (s *State) Visit(from, to uint64) (found []int, visited int) { return s.overlapping(from, to) }

// Request returns the request that forwards an operation.
func Request(op Op) []byte {
	b, _ := encodeChanges([]*change{{ops: []Op{op}}})
	return b
}
