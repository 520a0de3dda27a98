package merge

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// mergeInto merges into one block in memory and reads it back.
func mergeInto(ctx context.Context, inputs []*read.Block, o Options) (blocktest.Memory, error) {
	objects := blocktest.Memory{}
	o.Tenant = "tenant"
	m, err := Merge(ctx, inputs, func() (ulid.ULID, object.Output, error) {
		return ulid.ULID{9}, &blocktest.MemoryOutput{Objects: objects}, nil
	}, o)
	if err == nil {
		err = m.Verify(ctx, func(m *meta.Meta) (*read.Block, error) { return read.Open(ctx, objects, m, nil) })
	}
	return objects, err
}

// TestMergeDamage flips bits in one input. The merge must either fail with the location or write the same
// block as without the corruption.
func TestMergeDamage(t *testing.T) {
	c := newMergeCase(t, 12)
	o := c.options(t)
	want, err := mergeInto(t.Context(), c.inputs, o)
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile(`open block 0[0-9A-Z]{25}: (data\.parquet: row group \d+(, column \S+)?|index|bloom-\d+): .*: (corrupt block|block needs a newer version of Clew)$`)
	noticed, runs := 0, effort.Rounds(t, 16, 100, 300)
	rng := rand.New(rand.NewPCG(3, 4))
	// A merge does not read every byte, so it is chance how many flips it meets.
	for k := 0; k < runs || noticed < runs/2; k++ {
		if k == 4*runs {
			t.Fatalf("%d of %d damages were noticed", noticed, k)
		}
		n := rng.IntN(len(c.inputs))
		b := c.inputs[n]
		objects := blocktest.Memory{}
		maps.Copy(objects, c.objects[n])
		name := []string{object.Data, object.Data, object.Index, object.Bloom(0)}[k%4]
		objects[name] = bytes.Clone(objects[name])
		objects[name][rng.IntN(len(objects[name]))] ^= 1 << rng.IntN(8)
		inputs := append([]*read.Block(nil), c.inputs...)
		inputs[n] = openMemory(t, objects, b.Meta(), c.local[n])
		got, err := mergeInto(t.Context(), inputs, o)
		if err != nil {
			if noticed++; !errors.Is(err, object.ErrCorrupt) && !errors.Is(err, object.ErrNewer) || !named.MatchString(err.Error()) {
				t.Fatalf("run %d: %s: %v", k, name, err)
			}
			continue
		}
		if !bytes.Equal(got[object.Data], want[object.Data]) || !bytes.Equal(got[object.Index], want[object.Index]) {
			t.Fatalf("run %d: damage in %s changed the spans, and nothing was said", k, name)
		}
	}
}

// cancelling cancels at a read.
type cancelling struct {
	blocktest.Memory
	left   *atomic.Int64
	cancel func()
}

func (c cancelling) ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error) {
	if c.left.Add(-1) == 0 {
		c.cancel()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return c.Memory.ReadRange(ctx, object, off, length)
}

// TestMergeEnds cancels merges at their reads and makes operations on the outputs fail. Each merge must
// return an error and close every object.
func TestMergeEnds(t *testing.T) {
	c := newMergeCase(t, 4)
	reads := new(atomic.Int64)
	run := func(at int64, fail func(op, name string) error) (open int, err error) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		reads.Store(at)
		inputs := make([]*read.Block, len(c.inputs))
		for i, b := range c.inputs {
			if inputs[i], err = read.Open(ctx, cancelling{c.objects[i], reads, cancel}, b.Meta(), nil); err != nil {
				t.Fatal(err)
			}
		}
		next := func() (ulid.ULID, object.Output, error) {
			return ulid.ULID{9}, countedOutput{&blocktest.MemoryOutput{Objects: blocktest.Memory{}, Fail: fail}, &open}, nil
		}
		_, err = Merge(ctx, inputs, next, Options{Tenant: "tenant", rowGroupRows: 50, pageRows: 20})
		return open, err
	}
	if open, err := run(0, nil); err != nil || open != 0 {
		t.Fatalf("%d objects open: %v", open, err)
	}
	total := -reads.Load()
	for at := int64(1); at <= total; at += max(1, total/int64(effort.Size(t, 10, 25))) {
		if open, err := run(at, nil); !errors.Is(err, context.Canceled) || open != 0 {
			t.Fatalf("cancelled at read %d of %d: %d objects open: %v", at, total, open, err)
		}
	}
	broken := errors.New("broken")
	for _, name := range []string{object.Data, object.Index, object.Bloom(0), object.Meta} {
		for _, op := range []string{"create", "write", "sync"} {
			open, err := run(0, func(o, n string) error {
				if o == op && n == name {
					return broken
				}
				return nil
			})
			if !errors.Is(err, broken) || open != 0 {
				t.Errorf("%s %s: %d objects open: %v", op, name, open, err)
			}
		}
	}
}

// countedOutput counts the objects that are open.
type countedOutput struct {
	*blocktest.MemoryOutput
	open *int
}

func (o countedOutput) Create(name string) (object.OutputObject, error) {
	f, err := o.MemoryOutput.Create(name)
	if err != nil {
		return nil, err
	}
	*o.open++
	return countedObject{f, o.open}, nil
}

type countedObject struct {
	object.OutputObject
	open *int
}

func (f countedObject) Close() error {
	*f.open--
	return f.OutputObject.Close()
}
