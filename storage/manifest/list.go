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

// list is the manifest of one tenant, as this process knows it.
type list struct {
	*Manifests
	id tenant.ID
	// Who puts something into these channels reads, or writes, until he takes it out.
	reading, writing chan struct{}
	// The last read that failed, and when it had; whoever reads has it.
	failed   error
	failedAt time.Time

	mu      sync.Mutex
	latest  snapshot
	waiting []*change
}

// snapshot is a version and when it was the newest.
type snapshot struct {
	state *State
	tag   backend.Tag
	at    time.Time
}

func (l *list) cached() snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest
}

// update keeps the newer of two versions, and the later time: whatever is newer
// than what the store answered was made after it was asked.
func (l *list) update(k snapshot) snapshot {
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
	}
	return l.latest
}

func (l *list) key(name string) string { return string(l.id) + "/manifest/" + name }

const (
	rootName = "root"
	// rootTimeout bounds one request for the root. Queries wait for it.
	rootTimeout = 5 * time.Second
	// retryAfter is how long a failed read answers those who would ask the same.
	retryAfter = 5 * time.Second
)

// read returns a version that was the newest at the given time or later.
func (l *list) read(ctx context.Context, at time.Time) (snapshot, error) {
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
	if !old.at.Before(at) { // whoever read before was asked for the same
		return old, nil
	}
	if l.failedAt.After(at) && time.Since(l.failedAt) < retryAfter {
		return old, l.failed
	}
	k := snapshot{at: time.Now()}
	var err error
	k.state, k.tag, err = l.fetch(ctx, old)
	l.m.read(err)
	if errors.Is(err, backend.ErrNotModified) {
		k.state, k.tag, err = old.state, old.tag, nil
	}
	if err == nil && k.state.Version < old.state.Version {
		err = fmt.Errorf("version %d was there, and is %d now: after %s was restored, start every process again", old.state.Version, k.state.Version, l.store)
	}
	if err != nil {
		err = fmt.Errorf("manifest of tenant %s: %w", l.id, err)
		// An open circuit breaker answers at once, and knows better when to try again.
		if ctx.Err() == nil && !errors.Is(err, backend.ErrUnavailable) {
			l.failed, l.failedAt = err, time.Now()
		}
		return old, err
	}
	return l.update(k), nil
}

// fetch reads the newest version; if that is old it is backend.ErrNotModified.
func (l *list) fetch(ctx context.Context, old snapshot) (*State, backend.Tag, error) {
	if l.listMode {
		return l.fetchHeads(ctx, old)
	}
	for {
		b, tag, err := l.readRoot(ctx, old.tag)
		if errors.Is(err, backend.ErrNotFound) {
			s, tag, err := l.rootMissing(ctx, old)
			if errors.Is(err, backend.ErrConflict) {
				continue // another process made it
			}
			return s, tag, err
		}
		if err != nil {
			return nil, "", err
		}
		r, err := l.open(ctx, rootName, b, old.state)
		if err == nil {
			return r.version(), tag, nil
		}
		if !errors.Is(err, backend.ErrNotFound) {
			return nil, "", err
		}
		// A chunk is gone: either there is a newer root without it, or it is lost.
		if _, _, again := l.readRoot(ctx, tag); again != nil {
			return nil, "", err
		}
	}
}

func (l *list) readRoot(ctx context.Context, known backend.Tag) ([]byte, backend.Tag, error) {
	ctx, cancel := context.WithTimeout(ctx, rootTimeout)
	defer cancel()
	return l.store.Read(ctx, l.key(rootName), known)
}

const toRebuild = "restore it, or make it anew with clew inspect manifest --rebuild"

// rootMissing finds out what it means that there is no root. A tenant without blocks
// has version 0. Those of a local store that were made before there were manifests
// are put into one.
func (l *list) rootMissing(ctx context.Context, old snapshot) (*State, backend.Tag, error) {
	if old.state.Version > 0 {
		return nil, "", fmt.Errorf("version %d was there, and %s is gone: %s", old.state.Version, l.key(rootName), toRebuild)
	}
	if !old.at.IsZero() {
		return old.state, "", nil // nobody writes a block before the root
	}
	roots, err := l.roots(ctx)
	if err != nil {
		return nil, "", err
	}
	if roots != "" && l.listMode || roots == rootName {
		return nil, "", backend.ErrConflict
	}
	if roots != "" {
		l.log.Info("manifest was written in LIST mode, and is converted", "tenant", l.id)
		s, err := l.openHeads(ctx, split(roots), old.state)
		if err != nil {
			return nil, "", err
		}
		return l.save(ctx, s, "")
	}
	blocks, err := l.hasKeys(ctx, string(l.id)+"/blocks/")
	if err != nil || !blocks {
		return old.state, "", err
	}
	// The root is made before the first block: there may be one by now.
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
	if chunks || !l.store.Local() {
		return nil, "", fmt.Errorf("there are blocks, and no %s: %s", l.key(rootName), toRebuild)
	}
	l.log.Info("blocks from before there were manifests are put into one", "tenant", l.id)
	return l.rebuild(ctx, "")
}

var errStop = errors.New("stop")

// hasKeys reports whether there are keys with the prefix.
func (l *list) hasKeys(ctx context.Context, prefix string) (bool, error) {
	err := l.store.List(ctx, prefix, func(backend.Object) error { return errStop })
	if errors.Is(err, errStop) {
		return true, nil
	}
	return false, err
}
