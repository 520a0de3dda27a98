package vfs

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// Crash returns a copy of the file system as a power cut could leave it. A random subset of the unsynced
// changes survives: each folder entry is either old or new, each page of a file is either old or new, and
// a file has any length between its old and new lengths. If rng is nil, no unsynced change survives. The
// receiver is not modified.
func (m *Memory) Crash(rng *rand.Rand) *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := NewMemory()
	n.Space, n.now = m.Space, m.now
	n.root = m.root.crash(rng, map[*node]*node{})
	return n
}

// crash returns what survives of a node. A node that is reachable by both names of a rename remains a
// single node.
func (n *node) crash(rng *rand.Rand, done map[*node]*node) *node {
	if out := done[n]; out != nil {
		return out
	}
	if !n.isDir() {
		out := n.crashFile(rng)
		out.modified = n.modified
		done[n] = out
		return out
	}
	out := newDir()
	done[n] = out
	names := maps.Clone(n.entries)
	maps.Copy(names, n.saved)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		e := n.saved[name]
		if now := n.entries[name]; now != e && rng != nil && rng.IntN(2) == 0 {
			e = now // the unsynced change happened to be written
		}
		if e != nil {
			out.entries[name] = e.crash(rng, done)
		}
	}
	out.saved = maps.Clone(out.entries)
	return out
}

func (n *node) crashFile(rng *rand.Rand) *node {
	size := len(n.synced)
	if rng == nil {
		return &node{data: slices.Clone(n.synced), synced: slices.Clone(n.synced)}
	}
	if now := len(n.data); now != size {
		switch rng.IntN(3) {
		case 0:
			size = now
		case 1:
			size = min(now, size) + rng.IntN(max(now, size)-min(now, size)+1)
		}
	}
	data := make([]byte, size)
	copy(data, n.synced)
	page := []int{32, 512, 4096}[rng.IntN(3)]
	for at := n.lo - n.lo%page; at < min(n.hi, size); at += page {
		if end := min(at+page, size, len(n.data)); at < end && rng.IntN(2) == 0 {
			copy(data[at:end], n.data[at:end])
		}
	}
	return &node{data: data, synced: slices.Clone(data)}
}
