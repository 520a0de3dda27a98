package merge

import (
	"context"
	"os"
	"sync"

	"github.com/clewtrace/clew/storage/block/object"
)

// groupFetcher prefetches the row groups of remote inputs, with one request per row group.
type groupFetcher struct {
	ctx     context.Context
	cancel  func()
	running sync.WaitGroup
	slots   chan struct{} // semaphore for requests in flight
	scratch string
}

// fetches is how many row groups are fetched at once.
const fetches = 8

func newMergeFetcher(ctx context.Context, scratch string) *groupFetcher {
	f := &groupFetcher{slots: make(chan struct{}, fetches), scratch: scratch}
	f.ctx, f.cancel = context.WithCancel(ctx)
	return f
}

// stop cancels all fetches and waits for them.
func (f *groupFetcher) stop() {
	f.cancel()
	f.running.Wait()
}

// remoteGroup is a row group that was fetched, or will be.
type remoteGroup struct {
	done chan struct{} // closed when the other fields are set
	data []byte
	file *os.File // has the bytes if data is nil
	err  error
}

// fetch starts fetching a row group, unless it is local or was already requested.
func (f *groupFetcher) fetch(g *inputGroup) {
	if g.in.b.Local() || g.remote != nil {
		return
	}
	r := &remoteGroup{done: make(chan struct{})}
	g.remote = r
	f.running.Go(func() {
		defer close(r.done)
		select {
		case f.slots <- struct{}{}:
			defer func() { <-f.slots }()
		case <-f.ctx.Done():
			r.err = f.ctx.Err()
			return
		}
		if r.data, r.err = g.in.b.Read(f.ctx, object.Data, g.rg.Offset, g.rg.Bytes); r.err == nil && f.scratch != "" {
			r.spillToDisk(f.scratch)
		}
	})
}

// spillToDisk moves the bytes to an unlinked temporary file. If that fails, they stay in memory.
func (r *remoteGroup) spillToDisk(folder string) {
	f, err := os.CreateTemp(folder, "merge-*.tmp")
	if err != nil {
		return
	}
	if err = os.Remove(f.Name()); err == nil {
		_, err = f.Write(r.data)
	}
	if err != nil {
		f.Close()
		return
	}
	r.file, r.data = f, nil
}

// close waits for the fetch and closes the temporary file.
func (r *remoteGroup) close() {
	<-r.done
	if r.file != nil {
		r.file.Close()
	}
}

// read reads bytes [from, to) of data.parquet, which must lie within the row group.
func (g *inputGroup) read(ctx context.Context, from, to uint64) ([]byte, error) {
	if g.in.b.Local() {
		return g.in.b.Read(ctx, object.Data, from, to-from)
	}
	g.in.fetcher.fetch(g)
	r := g.remote
	select {
	case <-r.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if from < g.rg.Offset || to > g.rg.Offset+g.rg.Bytes {
		return nil, object.Corruptf("%d bytes at %d lie outside their row group", to-from, from)
	}
	at := from - g.rg.Offset
	if r.err != nil || r.file == nil {
		if r.err != nil {
			return nil, r.err
		}
		return r.data[at : at+to-from], nil
	}
	b := make([]byte, to-from)
	_, err := r.file.ReadAt(b, int64(at))
	return b, err
}
