package traceindex

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
)

// A query has at most readers concurrent requests, each for at most pagesAtOnce consecutive pages.
const readers, pagesAtOnce = 16, 16

// Place is a part of a block that contains a trace, or another trace with the same hash.
type Place struct {
	Hash uint64
	Part int
}

// cachedPages holds pages in their stored form, which is smaller than their keys.
var cachedPages = cache.Kind[[]byte]{Name: "trace_index_pages", Size: func(b []byte) int64 { return int64(cap(b)) }}

// pageKey returns the cache key of page n. Each version of the index has its own object, whose name
// includes the tenant.
func (t *Table) pageKey(n int) cache.Key {
	return cache.Key{Inputs: cache.With(cache.DigestOf(t.object), n)}
}

// pageJob is a set of hashes to look up in one page.
type pageJob struct {
	page   int
	cached []byte // nil if the page must be read
	hashes []uint64
	found  []Place
}

// Find returns the parts that contain the traces with the given sorted hashes. It reads only the pages
// that can hold their keys.
func (t *Table) Find(ctx context.Context, hashes []uint64) ([]Place, error) {
	var jobs []pageJob
	for at := 0; at < len(hashes); {
		// Start at the last page whose first key is not greater. The keys of one trace may span several
		// pages.
		n, _ := slices.BinarySearchFunc(t.pages, keyOf(hashes[at], 0), func(p page, k key) int { return cmp.Compare(p.first, k) })
		n = max(0, n-1)
		end := at + 1
		if n+1 < len(t.pages) {
			for end < len(hashes) && hashes[end]>>partBits < t.pages[n+1].first.trace() {
				end++
			}
		} else {
			end = len(hashes)
		}
		for p := n; p < len(t.pages) && (p == n || t.pages[p].first.trace() <= hashes[end-1]>>partBits); p++ {
			cached, _ := cachedPages.Get(cache.FromContext(ctx), t.pageKey(p))
			jobs = append(jobs, pageJob{page: p, cached: cached, hashes: hashes[at:end]})
		}
		at = end
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for rest := jobs; len(rest) > 0; {
		run := rest[:together(rest)]
		rest = rest[len(run):]
		g.Go(func() error { return t.findIn(ctx, run) })
	}
	err := g.Wait()
	var found []Place
	for i := range jobs {
		found = append(found, jobs[i].found...)
	}
	return found, err
}

// together returns how many of the first jobs can share one request. Batching matters because the traces
// of a new block are spread over all pages.
func together(jobs []pageJob) int {
	unread := func(n int) bool { return jobs[n].cached == nil }
	n := 1
	for n < min(len(jobs), pagesAtOnce) && jobs[n].page == jobs[0].page+n && unread(0) && unread(n) {
		n++
	}
	return n
}

// findIn runs jobs whose pages are consecutive.
func (t *Table) findIn(ctx context.Context, jobs []pageJob) error {
	data, err := t.stored(ctx, jobs)
	if err != nil {
		return err
	}
	for i := range jobs {
		j, length := &jobs[i], t.pages[jobs[i].page].length
		keys, err := t.keys(ctx, j.page, data[:length])
		if err != nil {
			return err
		}
		if j.cached == nil {
			cachedPages.Put(cache.FromContext(ctx), t.pageKey(j.page), slices.Clone(data[:length]))
		}
		data = data[length:]
		at := 0
		for _, h := range j.hashes {
			for at < len(keys) && keys[at].trace() < h>>partBits {
				at++
			}
			for k := at; k < len(keys) && keys[k].trace() == h>>partBits; k++ {
				j.found = append(j.found, Place{h, keys[k].part()})
			}
		}
	}
	return nil
}

// stored returns the bytes of the pages of jobs that share one request.
func (t *Table) stored(ctx context.Context, jobs []pageJob) ([]byte, error) {
	if jobs[0].cached != nil { // such a job is alone
		return jobs[0].cached, nil
	}
	from, last := t.pages[jobs[0].page].offset, &t.pages[jobs[len(jobs)-1].page]
	data, err := t.all.store.ReadRange(ctx, t.object, from, last.offset+int64(last.length)-from)
	if err == nil {
		block.Count(ctx, len(data))
	}
	return data, err
}

// keys decodes page n.
func (t *Table) keys(ctx context.Context, n int, b []byte) ([]key, error) {
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.Release()
	keys, err := t.pages[n].decode(b)
	if err != nil {
		return nil, fmt.Errorf("%s, page %d: %w", t.object, n, err)
	}
	return keys, nil
}
