package errorcount

import (
	"encoding/binary"
	"fmt"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	live "github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// oneFailedCall returns a row group of 40 pages, in which only the first call has failed. It has no URL.
func oneFailedCall(t *testing.T, kept *block.Cache) storage.Batch {
	data := ptrace.NewTraces()
	spans := data.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i := range uint64(4000) {
		var id [16]byte
		binary.BigEndian.PutUint64(id[:], i+1)
		s := spans.AppendEmpty()
		s.SetTraceID(id)
		s.SetSpanID([8]byte(id[:]))
		s.SetName("charge")
		s.SetKind(ptrace.SpanKindClient)
		s.SetStartTimestamp(pcommon.Timestamp(blocktest.TestEpoch + i))
		s.SetEndTimestamp(s.StartTimestamp())
		s.Attributes().PutStr("db.system", "redis")
		if i == 0 {
			s.Status().SetCode(ptrace.StatusCodeError)
		} else {
			s.Attributes().PutStr("url.full", fmt.Sprint("http://shop/", i))
		}
	}
	set := live.New("calls", live.DefaultOptions())
	must(set.Append(must(new(ptrace.ProtoMarshaler).MarshalTraces(data)), blocktest.RandomArrival))
	set.Seal()
	objects := blocktest.Memory{}
	opts := block.WriteOptions{ID: [16]byte{1}, Tenant: "tenant", ClusterID: "cluster", PageRows: 100}
	meta := must(block.Write(derivedtest.Context(t), &blocktest.MemoryOutput{Objects: objects}, set, set.Order(), opts))
	part, _ := must(block.Open(derivedtest.Context(t), blocktest.LocalMemory{Memory: objects}, meta, kept)).Part(false)
	return must(part.Batches(derivedtest.Context(t)))[0]
}

// TestFewRowsCostFewPages counts the pages that are decoded on their own. A column that is decoded whole is missing
// from that count, and an attribute that the row lacks would add to it.
func TestFewRowsCostFewPages(t *testing.T) {
	b := oneFailedCall(t, nil)
	var ofErrors, ofSearch block.Usage
	found := NewBuilder(0)
	reader := must(NewReader(&Request{Where: errorkind.AnyError() + " && status = error && kind = client"}))
	if err := reader.Read(block.WithUsage(derivedtest.Context(t), &ofErrors), b, nil, nil, found); err != nil {
		t.Fatal(err)
	}
	if kinds := found.List().kinds; len(kinds) != 1 || kinds[0].Peer != "redis" {
		t.Fatalf("kinds of errors: %v", kinds)
	}
	// Status, kind, name, start, span ID, db.system, and the shape, which shows that there is no URL.
	if got := ofErrors.Pages.Load(); got != 7 {
		t.Errorf("the error takes %d pages, want 7", got)
	}
	must(reader.filter.Spansets(block.WithUsage(derivedtest.Context(t), &ofSearch), b, []uint32{0}, 0))
	// Start, duration, name and span ID, and the status and the kind, which the condition names.
	if got := ofSearch.Pages.Load(); got != 6 {
		t.Errorf("the search result takes %d pages, want 6", got)
	}
}

// TestTransientPages checks that a scan with a Scratch caches a page only when it is asked for again.
func TestTransientPages(t *testing.T) {
	kept := must(block.NewCache(8<<20, nil))
	defer kept.Close()
	b := oneFailedCall(t, kept)
	rows := storage.NewBitmap(b.Rows())
	rows.Set(150)
	for i, want := range []int64{1, 1, 0} {
		var usage block.Usage
		var scratch storage.Scratch
		ctx := storage.WithScratch(block.WithUsage(derivedtest.Context(t), &usage), &scratch)
		name := storage.ValueAt(must(scan.Narrow(b, rows).Column(ctx, storage.Field{Of: storage.OfName})), 150).Text
		if got := usage.Pages.Load(); got != want || name != "charge" {
			t.Errorf("read %d gives %q from %d pages, want %d pages", i, name, got, want)
		}
		scratch.Release()
		kept.Wait()
	}
}
