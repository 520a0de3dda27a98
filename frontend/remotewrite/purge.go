package remotewrite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// The state of a feed has the labels of its series, which may come from spans that were deleted since. A
// purge drops every series that no remaining span supports.

// dutyPrefix starts the name of a target's duty, and of its state object.
const dutyPrefix = "remote_write."

// purgeRequests passes the requests of Writer.Purge to one feed.
type purgeRequests struct {
	wake chan struct{} // holds a token while a request is open

	mu   sync.Mutex
	open map[string]bool      // by name; true if an attribute was redacted
	done map[string]time.Time // by name
}

// request adds a request, and reports whether it is done.
func (p *purgeRequests) request(name string, redacted bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.done, func(_ string, at time.Time) bool { return time.Since(at) > 24*time.Hour })
	if _, ok := p.done[name]; ok {
		return true
	}
	p.open[name] = p.open[name] || redacted
	select {
	case p.wake <- struct{}{}:
	default:
	}
	return false
}

func (d *destination) purgeRequests(id tenant.ID) *purgeRequests {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.purges[id] == nil {
		d.purges[id] = &purgeRequests{wake: make(chan struct{}, 1), open: map[string]bool{}, done: map[string]time.Time{}}
	}
	return d.purges[id]
}

// Purge removes the labels of deleted spans from a tenant's states, if this process owns the tenant. Queries
// must already hide the spans. redacted means that an attribute was removed from spans that remain. Call
// Purge with the same request name until waitingFor is empty.
func (w *Writer) Purge(ctx context.Context, id tenant.ID, request string, redacted bool) (waitingFor string, err error) {
	if !w.o.Duties.Owns(id) {
		return "", nil
	}
	select {
	case <-w.started:
	default:
		if w.cfg.File != "" {
			return "remote write is starting", nil
		}
	}
	w.mu.RLock()
	all, stopped := slices.Collect(maps.Values(w.destinations)), w.stopped
	w.mu.RUnlock()
	if stopped {
		return "remote write is stopping", nil
	}
	prefix, store := string(id)+"/"+duty.Folder+"/"+dutyPrefix, w.o.Duties.Store()
	var unused []string
	err = store.List(ctx, prefix, func(o backend.Object) error {
		name := strings.TrimPrefix(o.Key, prefix)
		i := slices.IndexFunc(all, func(d *destination) bool {
			named := d.client.Load().Tenants
			return d.name == name && (slices.Contains(named, id) || slices.Contains(named, allTenants))
		})
		if i < 0 {
			unused = append(unused, o.Key) // if the target returns, its counters restart at 0
		} else if !all[i].purgeRequests(id).request(request, redacted) {
			w.o.Duties.Wake(id)
			waitingFor = fmt.Sprintf("the counters for target %s are not saved yet", name)
		}
		return nil
	})
	if err == nil && len(unused) > 0 {
		err = store.Delete(ctx, unused...)
	}
	return waitingFor, err
}

// purge serves the open requests. If spans cannot be counted, the requests stay open for the next call of
// Writer.Purge.
func (f *feed) purge(ctx context.Context) error {
	p := f.purges
	p.mu.Lock()
	open := maps.Clone(p.open)
	p.mu.Unlock()
	if len(open) == 0 {
		return nil
	}
	if err := f.dropUnsupported(ctx, slices.Contains(slices.Collect(maps.Values(open)), true)); err != nil {
		if f.w.logLimit.Allow("purge") && ctx.Err() == nil {
			f.log.Warn("cannot remove the labels of deleted spans from the state of remote write; retrying", "err", err)
		}
		return ctx.Err()
	}
	if err := f.save(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for name := range open {
		delete(p.open, name)
		p.done[name] = time.Now()
	}
	return nil
}

// dropUnsupported removes the entries that have no calls in any tier when the spans are counted again.
func (f *feed) dropUnsupported(ctx context.Context, redacted bool) error {
	f.configure(&f.to.client.Load().Target, &f.w.o.Limits(f.tenant).Metrics)
	supported, moved := map[*entry]bool{}, redacted
	for _, s := range subjects {
		from, to := f.edges[tiers], f.edges[0]
		if from == to {
			break
		}
		tables, gap, err := f.read(ctx, s, from, to, to-from)
		if err := errors.Join(gap, err); err != nil {
			return err
		}
		t := tables[0]
		for _, e := range f.entries {
			if c := t.of[e]; c != nil && c.calls() > 0 {
				supported[e] = true
			} else if e.subject == s && (e.serial > t.serial || t.unread != nil && t.unread(e)) {
				moved = true
			}
		}
	}
	counted := false
	f.entries = slices.DeleteFunc(f.entries, func(e *entry) bool {
		if supported[e] || e.level == sharedOverflow {
			return false
		}
		counted = counted || e.hasRecentCalls()
		if f.release(e); e.active {
			e.active, f.evicted = false, append(f.evicted, e)
		}
		return true
	})
	clear(f.parked)
	if counted && moved { // the calls still exist under other labels, and a recount would add them again
		f.settle(f.basis)
	}
	return nil
}
