package manifest

import (
	"bytes"
	"sync"

	"github.com/clewtrace/clew/storage/tenant"
)

// Decoded lets several Manifests of one store share the version that any of them has read last. A
// simulation uses it to fit a hundred processes into the memory of one. Each still reads the root for
// itself. The zero value is ready for use, and a nil *Decoded shares nothing.
type Decoded struct {
	mu   sync.Mutex
	last map[tenant.ID]decodedRoot
}

type decodedRoot struct {
	raw   []byte
	state *State
}

// get returns the shared version, or nil, and whether it was decoded from the root raw.
func (d *Decoded) get(id tenant.ID, raw []byte) (s *State, same bool) {
	if d == nil {
		return nil, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	last := d.last[id]
	return last.state, last.state != nil && bytes.Equal(last.raw, raw)
}

func (d *Decoded) put(id tenant.ID, raw []byte, s *State) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last == nil {
		d.last = map[tenant.ID]decodedRoot{}
	}
	d.last[id] = decodedRoot{raw, s}
}
