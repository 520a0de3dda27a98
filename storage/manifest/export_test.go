package manifest

import "time"

// Shrink makes chunks so small that a small manifest has many.
func (m *Manifests) Shrink() {
	m.limits = limits{chunkItems: 6, rootBytes: 400, orphanAge: 20 * time.Minute}
}
