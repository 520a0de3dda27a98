package load

import (
	"context"
	"errors"
	"testing"

	"github.com/oklog/ulid/v2"
	"go.uber.org/goleak"

	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// answers serves an object in which the value of each byte is derived from its offset.
type answers struct {
	asked chan struct{} // one for each request
	fail  chan error    // its answer, if there is one
}

func (a *answers) ReadRange(ctx context.Context, _ string, off, length int64) ([]byte, error) {
	a.asked <- struct{}{}
	select {
	case err := <-a.fail:
		return nil, err
	case <-ctx.Done():
		return nil, ctx.Err()
	default:
	}
	out := make([]byte, length)
	for i := range out {
		out[i] = byte(off) + byte(i)
	}
	return out, nil
}

func prefetchBlock(o *answers) *Block {
	return &Block{tenant: "t", ID: ulid.ULID{1}, objects: o, gap: mergeGap, meta: &meta.Meta{}}
}

// TestReadahead checks that reading a prefetched range makes no further request and releases its budget.
func TestReadahead(t *testing.T) {
	o := &answers{asked: make(chan struct{}, 100), fail: make(chan error, 1)}
	b := prefetchBlock(o)
	var u Usage
	ctx, end := WithReadahead(WithUsage(t.Context(), &u), 100)
	defer end()
	a := readaheadOf(ctx)
	ask := func() {
		t.Helper()
		if !a.reserve(ctx, 80, false) {
			t.Fatal("no room")
		}
		b.startPrefetch(ctx, a, "x", []Span{{10, 50, 40}, {100, 140, 40}})
	}
	ask()
	if a.reserve(ctx, 80, false) {
		t.Error("there is room for more than the query may have")
	}
	for _, r := range []Span{{From: 100, To: 140}, {From: 10, To: 30}, {From: 30, To: 50}} {
		data, err := b.Read(ctx, "x", r.From, r.To-r.From)
		if err != nil || uint64(len(data)) != r.To-r.From || data[0] != byte(r.From) {
			t.Fatal(data, err)
		}
	}
	if n := u.Gets.Load(); n != 2 || len(o.asked) != 2 {
		t.Errorf("%d requests, %d counted: want those asked for ahead", len(o.asked), n)
	}
	if len(b.prefetched.list) != 0 {
		t.Errorf("%d ranges are held that were taken", len(b.prefetched.list))
	}
	// What fails ahead is asked for again by who needs it.
	o.fail <- errors.New("away")
	ask()
	for _, r := range []Span{{From: 10, To: 50}, {From: 100, To: 140}} {
		if data, err := b.Read(ctx, "x", r.From, r.To-r.From); err != nil || data[0] != byte(r.From) {
			t.Error(data, err)
		}
	}
	if n := len(o.asked); n != 5 {
		t.Errorf("%d requests: want 5", n)
	}
	if !a.reserve(ctx, 100, false) {
		t.Error("room was not given back")
	}
}

func TestUnusedPrefetchesAreCountedApart(t *testing.T) {
	b := prefetchBlock(&answers{asked: make(chan struct{}, 2)})
	var u Usage
	ctx, end := WithReadahead(WithUsage(t.Context(), &u), 100)
	defer end()
	a := readaheadOf(ctx)
	a.reserve(ctx, 70, false)
	b.startPrefetch(ctx, a, "x", []Span{{10, 50, 40}, {100, 130, 30}})
	if _, err := b.Read(ctx, "x", 10, 20); err != nil {
		t.Fatal(err)
	}
	b.DropPrefetched()
	a.wg.Wait()
	if all, unused := u.Bytes.Load(), u.Unused.Load(); all != 70 || unused != 30 {
		t.Errorf("%d of %d bytes are unused, want 30 of 70", unused, all)
	}
}

// TestReadaheadEnds checks that ending the query does not block on prefetches.
func TestReadaheadEnds(t *testing.T) {
	ctx, end := WithReadahead(t.Context(), 100)
	began, ended := make(chan struct{}), false
	Ahead(ctx, func(ctx context.Context) {
		close(began)
		<-ctx.Done()
		ended = true
	})
	<-began
	end()
	if !ended {
		t.Error("a read goes on after the query")
	}
}

// TestReadaheadOfABatch checks that prefetched ranges are kept as long as their batch is in use, whether
// they are read twice or never.
func TestReadaheadOfABatch(t *testing.T) {
	o := &answers{asked: make(chan struct{}, 100)}
	b := prefetchBlock(o)
	ctx, end := WithReadahead(t.Context(), 90)
	defer end()
	a := readaheadOf(ctx)
	a.reserve(ctx, 90, false)
	b.startPrefetch(ctx, a, object.Data, []Span{{0, 30, 30}, {50, 80, 30}, {100, 130, 30}})
	done := b.prefetched.use(Span{From: 0, To: 100})
	for range 2 {
		if _, err := b.Read(ctx, object.Data, 0, 30); err != nil {
			t.Fatal(err)
		}
	}
	done()
	a.wg.Wait()
	if len(o.asked) != 3 {
		t.Errorf("%d requests: want those asked for ahead", len(o.asked))
	}
	if !a.reserve(ctx, 60, false) || a.reserve(ctx, 1, false) {
		t.Error("want the room of the batch back, and not that of the next one")
	}
}

// TestIndexesLeaveRoom checks that prefetched indexes leave budget for columns. A search without matches
// never consumes the trace tables, however many blocks it opens.
func TestIndexesLeaveRoom(t *testing.T) {
	o := &answers{asked: make(chan struct{}, 100)}
	ctx, end := WithReadahead(t.Context(), 100)
	defer end()
	a := readaheadOf(ctx)
	for range 30 {
		b := prefetchBlock(o)
		b.meta.Objects = []object.Info{{Name: object.Index, Size: 10}}
		b.PlanScan()
		b.prefetchFront(ctx)
		a.wg.Wait()
	}
	if reserved := a.reserve(ctx, 50, false); len(o.asked) != 30 || !reserved {
		t.Errorf("%d of 30 indexes were asked for ahead; room for columns: %v", len(o.asked), reserved)
	}
}
