package traceindex

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// A query has at most readers concurrent requests, each for at most pagesAtOnce consecutive pages.
const readers, pagesAtOnce = 16, 16

// Place is a part of a block that contains a trace, or another trace with the same hash.
type Place struct {
	Hash uint64
	Part int
}

// pageJob is a set of hashes to look up in one page.
type pageJob struct {
	page   int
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
		n, _ := slices.BinarySearchFunc(t.pages, keyOf(hashes[at], 0), func(p page, k key) int { return compareKeys(p.first, k) })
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
			jobs = append(jobs, pageJob{page: p, hashes: hashes[at:end]})
		}
		at = end
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readers)
	for rest := jobs; len(rest) > 0; {
		run := rest[:t.together(rest)]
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
func (t *Table) together(jobs []pageJob) int {
	unread := func(n int) bool { return t.read[jobs[n].page].Load() == nil }
	n := 1
	for n < min(len(jobs), pagesAtOnce) && jobs[n].page == jobs[0].page+n && unread(0) && unread(n) {
		n++
	}
	return n
}

// findIn runs jobs whose pages are consecutive.
func (t *Table) findIn(ctx context.Context, jobs []pageJob) error {
	data, err := t.stored(ctx, jobs[0].page, len(jobs))
	if err != nil {
		return err
	}
	for i := range jobs {
		j, length := &jobs[i], t.pages[jobs[i].page].length
		keys, err := t.keys(ctx, j.page, data[:length])
		if err != nil {
			return err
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

// stored returns the bytes of n pages, starting at page first.
func (t *Table) stored(ctx context.Context, first, n int) ([]byte, error) {
	if b := t.read[first].Load(); b != nil && n == 1 {
		return *b, nil
	}
	from, last := t.pages[first].offset, &t.pages[first+n-1]
	data, err := t.all.store.ReadRange(ctx, t.object, from, last.offset+int64(last.length)-from)
	if err == nil {
		block.Count(ctx, len(data))
	}
	return data, err
}

// keys decodes page n, and caches its bytes if the cache has space.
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
	if t.read[n].Load() == nil && t.reserve(int64(len(b))) && !t.read[n].CompareAndSwap(nil, new(slices.Clone(b))) {
		t.reserve(-int64(len(b))) // another goroutine cached the page first
	}
	return keys, nil
}
