package manifest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
)

// LIST mode supports stores without conditional writes. Every version is a separate object that names the
// objects it replaces. The roots that nothing replaces are the heads. Concurrent writers can create
// several heads, and readers join them until the next version replaces them all.
//
// No added block is lost, but two merges of the same block may both commit. A new root can also appear at
// any time, so blocks are never aborted, and the orphans that crashes leave stay in the store.
//
// The manifest's version is the highest version of any head, plus one for each additional head. It grows
// whenever a root appears, so a manifest contains every change of a manifest with a lower or equal
// version.

// settleMode makes ListMode final, or returns why the store cannot tell yet.
func (m *Manifests) settleMode(ctx context.Context) error {
	if m.findMode == nil {
		return nil
	}
	listMode, err := m.findMode(ctx)
	if listMode {
		m.enterListMode()
	}
	return err
}

func (m *Manifests) enterListMode() {
	if m.listMode.CompareAndSwap(false, true) {
		m.m.listMode.Set(1)
		m.log.Warn("the store has no conditional writes: manifests are in LIST mode. Merges may leave duplicate spans for a while, and orphan blocks from crashes are not deleted", "store", m.store)
	}
}

// roots lists the names of all roots, newest first. The joined names serve as the manifest's tag.
func (l *tenantManifest) roots(ctx context.Context) (backend.Tag, error) {
	var names []string
	err := l.store.List(ctx, l.key(rootName), func(o backend.Object) error {
		names = append(names, strings.TrimPrefix(o.Key, l.key("")))
		return nil
	})
	slices.Reverse(names)
	return backend.Tag(strings.Join(names, "\n")), err
}

func split(tag backend.Tag) []string {
	return strings.FieldsFunc(string(tag), func(r rune) bool { return r == '\n' })
}

// newRootName returns a unique object name for a version in LIST mode.
func newRootName(version uint64) string {
	return fmt.Sprintf("%s.%016x.%s", rootName, version, ulid.Make())
}

// fetchHeads is fetch in LIST mode.
func (l *tenantManifest) fetchHeads(ctx context.Context, old snapshot) (*State, backend.Tag, error) {
	for {
		tag, err := l.roots(ctx)
		if err != nil {
			return nil, "", err
		}
		if tag == "" {
			s, tag, err := l.rootMissing(ctx, old)
			if errors.Is(err, backend.ErrConflict) {
				continue // another process created a root
			}
			return s, tag, err
		}
		if tag == old.tag {
			return nil, "", backend.ErrNotModified
		}
		s, err := l.openHeads(ctx, split(tag), old.state)
		if !errors.Is(err, backend.ErrNotFound) {
			return s, tag, err
		}
		// A root was replaced and deleted after the listing. If the listing has not changed, the manifest
		// is damaged.
		if again, listed := l.roots(ctx); listed != nil || again == tag {
			return nil, "", errors.Join(err, listed)
		}
	}
}

// openHeads reads the roots that no other root replaces, and joins them.
func (l *tenantManifest) openHeads(ctx context.Context, names []string, old *State) (*State, error) {
	replaced, heads := map[string]bool{}, 0
	var s *State
	for _, name := range names {
		if replaced[name] {
			continue // by a newer root, which sorts earlier
		}
		b, _, err := l.store.Read(ctx, l.key(name), "")
		if err != nil {
			return nil, err
		}
		r, err := l.open(ctx, name, b, old)
		if err != nil {
			return nil, err
		}
		for _, o := range r.replaces {
			replaced[o] = true
		}
		if heads++; heads == 1 {
			s = r.version(old)
		} else {
			s = join(s, r.version(old))
		}
	}
	s.Version += uint64(heads - 1)
	s.forked = heads > 1
	return s, nil
}

// join merges two concurrent versions, of which a is the newer. A block that either version has removed
// stays removed.
func join(a, b *State) *State {
	s := *a
	s.rest, s.storedBlocks = nil, nil
	if b.Version <= a.ForgottenUpTo {
		return &s // b is so old that a may have forgotten removals since; b's writer will notice
	}
	s.Removed, s.Aborted = sorted(slices.Concat(a.Removed, b.Removed)), sorted(slices.Concat(a.Aborted, b.Aborted))
	s.Blocks = nil
	for _, e := range merge(slices.Clone(a.Blocks), b.Blocks, compareEntries) {
		if n := len(s.Blocks); !s.WasRemoved(e.ID) && !s.IsAborted(e.ID) && (n == 0 || s.Blocks[n-1].ID != e.ID) {
			s.Blocks = append(s.Blocks, e)
		}
	}
	covered := make([]block.Coverage, len(b.Coverage))
	for i := range b.Coverage {
		covered[i] = b.Coverage[i].Coverage
	}
	s.Coverage = cover(a.Coverage, covered, a.Version)
	// If two tombstones have the same sequence number, only one is kept. The writer of the other adds it
	// again.
	s.Tombstones = slices.CompactFunc(merge(slices.Clone(a.Tombstones), b.Tombstones, compareTombstones), func(a, b Tombstone) bool { return a.Seq == b.Seq })
	s.Pins = slices.CompactFunc(merge(slices.Clone(a.Pins), b.Pins, comparePins), func(a, b Pin) bool { return a.Name == b.Name })
	s.LastTombstone, s.ForgottenUpTo = max(a.LastTombstone, b.LastTombstone), max(a.ForgottenUpTo, b.ForgottenUpTo)
	s.chunks = slices.Clone(a.chunks)
	for _, c := range b.chunks {
		if !slices.ContainsFunc(s.chunks, func(o Chunk) bool { return o.Name == c.Name }) {
			s.chunks = append(s.chunks, c)
		}
	}
	return &s
}

// errListMode reports that a root was written in LIST mode. The caller must list the roots again to see
// concurrent writes.
var errListMode = errors.New("written in LIST mode; concurrent versions may exist")

// deleteReplaced deletes the versions that the newest replaces.
func (l *tenantManifest) deleteReplaced(ctx context.Context, k snapshot) {
	names := split(k.tag)
	if len(names) < 2 || k.state.forked {
		return
	}
	var keys []string
	for _, n := range names[1:] {
		keys = append(keys, l.key(n))
	}
	if err := l.store.Delete(ctx, keys...); err != nil {
		l.log.Warn("cannot delete old manifest versions; the next change will retry", "tenant", l.id, "err", err)
	}
}
