package manifest

import (
	"bytes"
	"cmp"
	"sync"

	"github.com/clewtrace/clew/storage/tenant"
)

// Decoded lets several Manifests of one store share the versions that any of them has read or written last. A
// simulation uses it to fit a hundred processes into the memory and the CPU time of one. Each still reads the root
// for itself. The zero value is ready for use, and a nil *Decoded shares nothing.
type Decoded struct {
	mu   sync.Mutex
	last map[tenant.ID][]decodedRoot // newest first
}

// sharedVersions is enough for the readers of one version while others try to write the next.
const sharedVersions = 8

type decodedRoot struct {
	raw   []byte
	state *State
}

// get returns the version of the root raw, or else the last shared version, or nil.
func (d *Decoded) get(id tenant.ID, raw []byte) (s *State, same bool) {
	if d == nil {
		return nil, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, known := range d.last[id] {
		if bytes.Equal(known.raw, raw) {
			return known.state, true
		}
		s = cmp.Or(s, known.state)
	}
	return s, false
}

func (d *Decoded) put(id tenant.ID, raw []byte, s *State) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last == nil {
		d.last = map[tenant.ID][]decodedRoot{}
	}
	known := d.last[id]
	d.last[id] = append([]decodedRoot{{raw, s}}, known[:min(len(known), sharedVersions-1)]...)
}
