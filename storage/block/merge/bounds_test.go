package merge

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// folder is Objects and Output in a folder.
type folder string

func (d folder) Local() bool { return true }

func (d folder) ReadRange(_ context.Context, object string, off, length int64) ([]byte, error) {
	f, err := os.Open(filepath.Join(string(d), object))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, length)
	_, err = f.ReadAt(b, off)
	return b, err
}

func (d folder) Create(name string) (object.OutputObject, error) {
	if err := os.MkdirAll(string(d), 0o755); err != nil {
		return nil, err
	}
	return os.Create(filepath.Join(string(d), name))
}

// cutIntoFolders splits requests into n consecutive runs, writes each as a block on disk, and returns the
// opened blocks.
func cutIntoFolders(t testing.TB, requests [][]byte, n int, opts write.Options) (blocks []*read.Block) {
	t.Helper()
	for i := range n {
		s := columns.New("input", columns.DefaultOptions())
		for _, b := range requests[i*len(requests)/n : (i+1)*len(requests)/n] {
			if _, err := s.Append(b, 0); err != nil {
				t.Fatal(err)
			}
		}
		s.Seal()
		dir := folder(t.TempDir())
		opts.ID = ulid.ULID{byte(i)}
		m, err := write.Write(t.Context(), dir, s, s.Order(), opts)
		if err != nil {
			t.Fatal(err)
		}
		b, err := read.Open(t.Context(), dir, m, nil)
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, b)
	}
	return blocks
}

// weighed is an Output that measures what is in memory while it is written.
type weighed struct {
	blocktest.Nowhere
	most *uint64
}

func (w weighed) Create(string) (object.OutputObject, error) { return w, nil }

func (w weighed) Write(b []byte) (int, error) {
	var s runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&s)
	*w.most = max(*w.most, s.HeapAlloc)
	return len(b), nil
}

// heavyRequests returns one request for each of n inputs. Each request has one 1 KB span of every trace.
func heavyRequests(t testing.TB, n, traces int) (out [][]byte) {
	t.Helper()
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		td := ptrace.NewTraces()
		spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
		for k := range traces {
			sp := spans.AppendEmpty()
			sp.SetTraceID(pcommon.TraceID{0: byte(k >> 8), 1: byte(k), 15: 1})
			sp.SetSpanID(pcommon.SpanID{7: byte(i + 1)})
			sp.SetParentSpanID(pcommon.SpanID{7: byte(i)})
			sp.SetStartTimestamp(pcommon.Timestamp(blocktest.TestEpoch + i))
			b := make([]byte, 1000)
			for j := range b {
				b[j] = byte(rng.Uint32())
			}
			sp.Attributes().PutEmptyBytes("payload").FromRaw(b)
		}
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, b)
	}
	return out
}

// TestMergeMemory merges blocks with 1 KB spans, and then blocks five times as large. The additional data
// must not be held in memory.
func TestMergeMemory(t *testing.T) {
	effort.Require(t, effort.Full)
	const inputs = 6
	var most, spans [2]uint64
	for i, traces := range []int{1000, 5000} {
		blocks := cutIntoFolders(t, heavyRequests(t, inputs, traces), inputs, write.Options{Tenant: "tenant", RowGroupRows: 200, PageRows: 50})
		next := func() (ulid.ULID, object.Output, error) { return ulid.ULID{9}, weighed{most: &most[i]}, nil }
		m, err := Merge(t.Context(), blocks, next, Options{Tenant: "tenant", rowGroupRows: 200, pageRows: 50})
		if err != nil {
			t.Fatal(err)
		}
		spans[i] = m.Spans
	}
	perSpan := (float64(most[1]) - float64(most[0])) / float64(spans[1]-spans[0])
	t.Logf("%d spans: %d bytes, %d spans: %d", spans[0], most[0], spans[1], most[1])
	if perSpan > 500 { // what merges need anyway varies by 200
		t.Errorf("%.0f bytes in memory for each further span", perSpan)
	}
}

// TestMergeShapes ends outputs when their table of shapes is full.
func TestMergeShapes(t *testing.T) {
	c := newMergeCase(t, 6)
	m := mergeBlocks(t, c.inputs, Options{maxShapes: 20})
	if len(m.Blocks) < 3 || m.Spans != uint64(c.rows) {
		t.Errorf("%d spans in %d blocks, want %d in more", m.Spans, len(m.Blocks), c.rows)
	}
}

// TestMergeManyKeys merges two blocks that both have the same 10,000 attribute keys. All keys must
// survive.
func TestMergeManyKeys(t *testing.T) {
	const keys, each = 10_000, 20
	var requests [][]byte
	for input := range 2 {
		td := ptrace.NewTraces()
		spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
		for i := range keys / each {
			sp := spans.AppendEmpty()
			sp.SetTraceID(pcommon.TraceID{0: byte(i >> 8), 1: byte(i), 15: 1})
			sp.SetSpanID(pcommon.SpanID{7: byte(input + 1)})
			sp.SetStartTimestamp(pcommon.Timestamp(blocktest.TestEpoch + i))
			for k := range each {
				sp.Attributes().PutInt(fmt.Sprint("key.", i*each+k), int64(k))
			}
		}
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			t.Fatal(err)
		}
		requests = append(requests, b)
	}
	m := mergeBlocks(t, cutIntoFolders(t, requests, 2, formattest.TestOptions()), Options{})
	seen := map[string]int{}
	for i := range m.Blocks {
		x, err := index.Decode(m.objects[i][object.Index])
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range x.Names {
			if n.Scope == index.ScopeSpan {
				seen[n.Key] += int(n.Count)
			}
		}
	}
	if m.Spans != 2*keys/each || len(seen) != keys || seen["key.9999"] != 2 {
		t.Errorf("%d spans with %d keys, the last one %d times", m.Spans, len(seen), seen["key.9999"])
	}
}

// TestNewerObjects checks that objects of a newer version are rejected with an error that names the
// version.
func TestNewerObjects(t *testing.T) {
	objects, _ := formattest.WriteSet(t, blocktest.RandomSet(t, 1, 10), formattest.TestOptions())
	sections, blooms := slices.Clone(objects[object.Index]), slices.Clone(objects[object.Bloom(0)])
	sections[8], blooms[8] = 99, 99
	if _, err := index.ParseHeader(sections); !errors.Is(err, object.ErrNewer) || !strings.Contains(err.Error(), "99") {
		t.Errorf("index: %v", err)
	}
	if _, err := bloom.ParseHeader(blooms); !errors.Is(err, object.ErrNewer) || !strings.Contains(err.Error(), "99") {
		t.Errorf("bloom: %v", err)
	}
}
