package read

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace"
)

// localFiles counts the calls for data.parquet. The local store opens the file once for each.
type localFiles struct {
	blocktest.LocalMemory
	opens *atomic.Int64
}

func (f localFiles) ReadRange(ctx context.Context, name string, off, length int64) ([]byte, error) {
	if name == object.Data {
		f.opens.Add(1)
	}
	return f.Memory.ReadRange(ctx, name, off, length)
}

func (f localFiles) ReadRanges(_ context.Context, name string, ranges []object.Range) error {
	f.opens.Add(1)
	for _, r := range ranges {
		copy(r.Into, f.Memory[name][r.Off:])
	}
	return nil
}

func sortedIDs(ids []trace.ID) []trace.ID {
	slices.SortFunc(ids, func(a, b trace.ID) int { return meta.CompareIDs(&a, &b) })
	return ids
}

// readTogether runs all tasks of Fragments, and returns the last error.
func readTogether(t *testing.T, b *Block, ids []trace.ID) (out [][]byte, usage *load.Usage, err error) {
	out, usage = make([][]byte, len(ids)), new(load.Usage)
	ctx := load.WithUsage(t.Context(), usage)
	for k := range ids {
		failed := b.Fragments(ctx, ids, k, func(j int, otlp []byte) error {
			if out[j] != nil {
				t.Errorf("trace %s comes twice", ids[j])
			}
			out[j] = otlp
			return nil
		})
		if failed != nil {
			err = failed
		}
	}
	return out, usage, err
}

// readAlone is readTogether with a call of Fragment for each trace.
func readAlone(t *testing.T, b *Block, ids []trace.ID) (out [][]byte, usage *load.Usage, err error) {
	out, usage = make([][]byte, len(ids)), new(load.Usage)
	ctx := load.WithUsage(t.Context(), usage)
	for k, id := range ids {
		var failed error
		if out[k], _, failed = b.Fragment(ctx, nil, id); failed != nil {
			err = failed
		}
	}
	return out, usage, err
}

// Traces that are read together have the same bytes as alone and take no more requests, and damage costs the
// same traces.
func TestFragmentsAgainstFragment(t *testing.T) {
	for seed := range uint64(effort.Size(t, 4, 20)) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := blocktest.RandomSet(t, seed, 40)
		opts := formattest.TestOptions()
		opts.RowGroupRows, opts.PageRows, opts.ShardTraces = 20<<r.IntN(6), 8<<r.IntN(5), 10<<r.IntN(4)
		objects, m := formattest.WriteSet(t, s, opts)
		var ids []trace.ID
		for _, id := range blocktest.TraceIDs(s) {
			unknown := id
			unknown[15] ^= 0x55
			ids = append(ids, [][]trace.ID{nil, {id}, {id}, {id, id}, {id, unknown}}[r.IntN(5)]...)
		}
		sortedIDs(ids)
		damaged := maps.Clone(objects)
		damaged[object.Data] = bytes.Clone(objects[object.Data])
		for range 5 {
			damaged[object.Data][r.IntN(len(objects[object.Data]))] ^= 1
		}
		for i, from := range []object.Objects{objects, localFiles{blocktest.LocalMemory{Memory: objects}, new(atomic.Int64)}, damaged} {
			b, err := Open(t.Context(), from, m, nil)
			if err != nil {
				t.Fatal(err)
			}
			want, alone, wantErr := readAlone(t, b, ids)
			got, together, err := readTogether(t, b, ids)
			if !slices.EqualFunc(got, want, bytes.Equal) || (err == nil) != (wantErr == nil) || err != nil && (i < 2 || !errors.Is(err, object.ErrCorrupt)) {
				t.Fatalf("seed %d, store %d: the traces differ, or %v is not %v", seed, i, err, wantErr)
			}
			if err == nil && together.Requests() > alone.Requests() {
				t.Errorf("seed %d: %d requests, but %d for one trace at a time", seed, together.Requests(), alone.Requests())
			}
		}
	}
}

// All traces of a row group decompress each of its pages at most once, and open the file twice for each page number.
func TestTracesSharePages(t *testing.T) {
	s := blocktest.RandomSet(t, 1, 60)
	opts := formattest.TestOptions()
	opts.PageRows = 200
	objects, m := formattest.WriteSet(t, s, opts)
	files := localFiles{blocktest.LocalMemory{Memory: objects}, new(atomic.Int64)}
	kept := newTestCache(t, 64<<20)
	b, err := Open(t.Context(), files, m, kept)
	if err != nil {
		t.Fatal(err)
	}
	x, err := b.Index(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	all, err := b.IDs(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ids := all[:b.normal()]
	stored := int64(0)
	for _, c := range x.RowGroups[0].Chunks {
		stored += int64(len(c.Pages))
	}
	_, alone, err := readAlone(t, b, ids)
	if err != nil {
		t.Fatal(err)
	}
	kept.Wait()
	files.opens.Store(0)
	_, together, err := readTogether(t, b, ids)
	if err != nil {
		t.Fatal(err)
	}
	if n := together.Pages.Load(); n == 0 || n > stored || alone.Pages.Load() < 3*stored {
		t.Errorf("%d pages together and %d alone: the row group has %d", n, alone.Pages.Load(), stored)
	}
	if opens, most := files.opens.Load(), int64(2*len(x.RowGroups[0].Pages)); opens > most {
		t.Errorf("the file was opened %d times, want at most %d", opens, most)
	}
}
