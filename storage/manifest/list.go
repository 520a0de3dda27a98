package manifest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// tenantManifest is this process's cached copy of one tenant's manifest, with its pending changes.
type tenantManifest struct {
	*Manifests
	id tenant.ID
	// reading and writing are locks that can be awaited with a context: a send acquires, a receive
	// releases.
	reading, writing chan struct{}
	// The error and time of the last failed read, guarded by reading.
	failed   error
	failedAt time.Time
	pacing   pacing

	mu       sync.Mutex
	latest   snapshot
	waiting  []*change
	activity activity
}

// snapshot is a manifest version and a time at which it was known to be the newest.
type snapshot struct {
	state *State
	tag   backend.Tag
	at    time.Time
}

func (l *tenantManifest) cached() snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest
}

// update caches k unless the cached version is newer. It keeps the later time in either case, because a
// version newer than the store's response was written after the request started.
func (l *tenantManifest) update(k snapshot) snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k.state.Version > l.latest.state.Version {
		l.observe(l.id, l.latest.state, k.state)
		l.latest.state = k.state
	}
	if k.state.Version == l.latest.state.Version {
		l.latest.tag = k.tag
	}
	if k.at.After(l.latest.at) {
		l.latest.at = k.at
		l.activity.observe(l.latest.state.Version, k.at)
	}
	return l.latest
}

func (l *tenantManifest) key(name string) string { return string(l.id) + "/manifest/" + name }

const (
	rootName = "root"
	// rootTimeout bounds one request for the root. Queries wait for it.
	rootTimeout = 5 * time.Second
	// retryAfter is how long the error of a failed read is returned to callers that need the same read.
	retryAfter = 5 * time.Second
)

// read returns a version that was the newest at the given time or later.
func (l *tenantManifest) read(ctx context.Context, at time.Time) (snapshot, error) {
	if k := l.cached(); !k.at.Before(at) {
		return k, nil
	}
	select {
	case l.reading <- struct{}{}:
		defer func() { <-l.reading }()
	case <-ctx.Done():
		return l.cached(), ctx.Err()
	}
	old := l.cached()
	if !old.at.Before(at) { // the previous holder of the lock has already refreshed it
		return old, nil
	}
	if l.failedAt.After(at) && time.Since(l.failedAt) < retryAfter {
		return old, l.failed
	}
	k := snapshot{at: time.Now()}
	var err error
	k.state, k.tag, err = l.fetch(ctx, old)
	if !errors.Is(err, context.Canceled) { // such as a prefetch that has outlasted its query
		l.m.read(err)
	}
	if errors.Is(err, backend.ErrNotModified) {
		k.state, k.tag, err = old.state, old.tag, nil
	}
	if err == nil && k.state.Version < old.state.Version {
		err = fmt.Errorf("the version went back from %d to %d: if %s was restored, restart every process", old.state.Version, k.state.Version, l.store)
	}
	if err != nil {
		err = fmt.Errorf("manifest of tenant %s: %w", l.id, err)
		// Do not cache the error of an open circuit breaker: it fails fast and schedules its own retries.
		if ctx.Err() == nil && !errors.Is(err, backend.ErrUnavailable) {
			l.failed, l.failedAt = err, time.Now()
		}
		return old, err
	}
	return l.update(k), nil
}

// fetch reads the newest version. It returns backend.ErrNotModified if old is still the newest.
func (l *tenantManifest) fetch(ctx context.Context, old snapshot) (*State, backend.Tag, error) {
	if l.ListMode() {
		return l.fetchHeads(ctx, old)
	}
	for {
		b, tag, err := l.readRoot(ctx, old.tag)
		if errors.Is(err, backend.ErrNotFound) {
			if err := l.settleMode(ctx); err != nil {
				return nil, "", err
			}
			if l.ListMode() {
				return l.fetchHeads(ctx, old)
			}
			s, tag, err := l.rootMissing(ctx, old)
			if errors.Is(err, backend.ErrConflict) {
				continue // another process created the root
			}
			return s, tag, err
		}
		if err != nil {
			return nil, "", err
		}
		s, err := l.decode(ctx, b, old.state)
		if err == nil {
			return s, tag, nil
		}
		if !errors.Is(err, backend.ErrNotFound) {
			return nil, "", err
		}
		// A chunk is missing. Either a newer root no longer references it, or it is lost.
		if _, _, again := l.readRoot(ctx, tag); again != nil {
			return nil, "", err
		}
	}
}

// decode returns the version of a root. It reuses what it can of the version old.
func (l *tenantManifest) decode(ctx context.Context, b []byte, old *State) (*State, error) {
	if shared, same := l.decoded.get(l.id, b); same {
		return shared, nil
	} else if shared != nil {
		old = shared
	}
	r, err := l.open(ctx, rootName, b, old)
	if err != nil {
		return nil, err
	}
	s := r.version(old)
	l.decoded.put(l.id, b, s)
	return s, nil
}

func (l *tenantManifest) readRoot(ctx context.Context, known backend.Tag) ([]byte, backend.Tag, error) {
	ctx, cancel := context.WithTimeout(ctx, rootTimeout)
	defer cancel()
	return l.store.Read(ctx, l.key(rootName), known)
}

const toRebuild = "restore it, or rebuild it with clew inspect manifest --rebuild"

// rootMissing handles a tenant that has no root. A tenant without blocks has version 0. A manifest that
// was written in LIST mode is converted. If a local store has blocks from a backup or from a release without
// manifests, rootMissing builds a manifest for them. In any store, it builds one for the tombstones of a
// tenant without blocks.
func (l *tenantManifest) rootMissing(ctx context.Context, old snapshot) (*State, backend.Tag, error) {
	if old.state.Version > 0 {
		return nil, "", fmt.Errorf("version %d existed, but %s is now missing: %s", old.state.Version, l.key(rootName), toRebuild)
	}
	if !old.at.IsZero() {
		return old.state, "", nil // writers create the root before the first block
	}
	if exists, err := l.hasKeys(ctx, string(l.id)+"/"); err != nil || !exists { // a new tenant costs only this request
		return old.state, "", err
	}
	roots, err := l.roots(ctx)
	if err != nil {
		return nil, "", err
	}
	if roots != "" && l.ListMode() || roots == rootName {
		return nil, "", backend.ErrConflict
	}
	if roots != "" {
		l.log.Info("converting a manifest that was written in LIST mode", "tenant", l.id)
		s, err := l.openHeads(ctx, split(roots), old.state)
		if err != nil {
			return nil, "", err
		}
		return l.save(ctx, s, "")
	}
	blocks, tombstones, err := l.findRemains(ctx)
	if err != nil || !blocks && !tombstones {
		return old.state, "", err
	}
	// The root is created before the first block, so it may exist by now.
	if roots, err = l.roots(ctx); err != nil {
		return nil, "", err
	}
	if roots != "" {
		return nil, "", backend.ErrConflict
	}
	chunks, err := l.hasKeys(ctx, l.key(""))
	if err != nil {
		return nil, "", err
	}
	if blocks && (chunks || !l.store.Local()) {
		return nil, "", fmt.Errorf("blocks exist, but %s is missing: %s", l.key(rootName), toRebuild)
	}
	l.log.Info("building a manifest, because the tenant has none", "tenant", l.id)
	return l.rebuild(ctx, l.store, "")
}

// findRemains reports whether a tenant has blocks, and otherwise whether it has backups of tombstones.
func (l *tenantManifest) findRemains(ctx context.Context) (blocks, tombstones bool, err error) {
	blocks, err = l.hasKeys(ctx, string(l.id)+"/blocks/")
	if err != nil || blocks {
		return blocks, false, err
	}
	tombstones, err = l.hasKeys(ctx, backupPrefix(l.id))
	return false, tombstones, err
}

var errStop = errors.New("stop")

// hasKeys reports whether there are keys with the prefix.
func (l *tenantManifest) hasKeys(ctx context.Context, prefix string) (bool, error) {
	err := l.store.List(ctx, prefix, func(backend.Object) error { return errStop })
	if errors.Is(err, errStop) {
		return true, nil
	}
	return false, err
}
