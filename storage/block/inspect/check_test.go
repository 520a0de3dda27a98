package inspect

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

func TestCheckSound(t *testing.T) {
	formattest.WriteCases(t, func(t *testing.T, _ *columns.Set, objects blocktest.Memory, m *meta.Meta, _ *index.Index) {
		if errs := Check(context.Background(), objects, m); len(errs) > 0 {
			t.Errorf("a sound block: %v", errs)
		}
	})
	for _, dir := range formattest.KeptFolders() {
		objects := blocktest.ReadFolder(t, dir)
		m, err := meta.Parse(objects[object.Meta])
		if err != nil {
			t.Fatal(err)
		}
		if errs := Check(context.Background(), objects, m); len(errs) > 0 {
			t.Errorf("%s: %v", dir, errs)
		}
	}
}

// TestCheckDamage flips bits and truncates objects. With checksums, Check must detect and name each
// corruption. Without them, it must not panic.
func TestCheckDamage(t *testing.T) {
	s := blocktest.RandomSet(t, 78, 25)
	opts := formattest.TestOptions()
	opts.RowGroupRows, opts.PageRows = 60, 16
	objects, m := formattest.WriteSet(t, s, opts)
	blind := *m
	blind.Objects = slices.Clone(m.Objects)
	for i := range blind.Objects {
		blind.Objects[i].CRC = 0
	}
	ctx := context.Background()
	r := rand.New(rand.NewPCG(6, 6))
	placed := 0
	for _, o := range m.Objects {
		for k := range effort.Rounds(t, 15, 30, 60) {
			bad := bytes.Clone(objects[o.Name])
			at := r.IntN(len(bad))
			bad[at] ^= 1 << r.IntN(8)
			if k%10 == 9 {
				bad = bad[:at]
			}
			damaged := maps.Clone(objects)
			damaged[o.Name] = bad
			errs := Check(ctx, damaged, m)
			if len(errs) == 0 || !strings.HasPrefix(errs[0].Error(), o.Name+": ") || len(errs) > 1 && o.Name != object.Data {
				t.Fatalf("%s: byte %d: %v", o.Name, at, errs)
			}
			for _, err := range errs[1:] { // where in data.parquet
				if k%10 != 9 && !blocktest.DamageErrors.MatchString(err.Error()) {
					t.Fatalf("%s: byte %d: %v", o.Name, at, err)
				}
				placed++
			}
			Check(ctx, damaged, &blind)
			if _, err := RebuildIndex(ctx, damaged, m); (err != nil) != (o.Name == object.Data) {
				t.Fatalf("%s: byte %d: rebuild: %v", o.Name, at, err)
			}
			if _, err := Inspect(ctx, damaged, m); err != nil && !errors.Is(err, object.ErrCorrupt) && k%10 != 9 {
				t.Fatalf("%s: byte %d: inspect: %v", o.Name, at, err)
			}
		}
	}
	if placed == 0 {
		t.Errorf("no damage of %s was placed", object.Data)
	}
}

// TestCheckSQLColumns checks that damage which no query can notice is named as such.
func TestCheckSQLColumns(t *testing.T) {
	objects, m := formattest.WriteSet(t, blocktest.RandomSet(t, 78, 25), formattest.TestOptions())
	data := objects[object.Data]
	f, err := parquet.ReadFooter(uint64(len(data)), func(off, length uint64) ([]byte, error) { return data[off : off+length], nil })
	if err != nil {
		t.Fatal(err)
	}
	c := f.Groups[0].ForSQL[2]
	data[c.Offset+c.Size-1] ^= 1
	if errs := Check(t.Context(), objects, m); len(errs) != 2 || !strings.Contains(errs[1].Error(), "row group 0: a column that only SQL engines read: checksum") {
		t.Error(errs)
	}
}

// TestCheckDisagree mixes valid objects from two different blocks.
func TestCheckDisagree(t *testing.T) {
	var blocks [2]blocktest.Memory
	var metas [2]*meta.Meta
	for i := range blocks {
		blocks[i], metas[i] = formattest.WriteSet(t, blocktest.RandomSet(t, 80+uint64(i), 25), formattest.TestOptions())
	}
	for _, name := range []string{object.Index, object.Bloom(0)} {
		mixed, m := maps.Clone(blocks[0]), *metas[0]
		mixed[name], m.Objects = blocks[1][name], slices.Clone(m.Objects)
		for k := range m.Objects {
			if m.Objects[k].Name == name {
				m.Objects[k], _ = metas[1].Object(name)
			}
		}
		m.Blooms = slices.Clone(m.Blooms)
		if name != object.Index {
			m.Blooms[0].Probe, m.Blooms[0].Size = metas[1].Blooms[0].Probe, metas[1].Blooms[0].Size
		}
		if errs := Check(context.Background(), mixed, &m); len(errs) != 1 || !strings.HasPrefix(errs[0].Error(), name+": ") {
			t.Errorf("%s of another block: %v", name, errs)
		}
	}
	m := *metas[0]
	m.Normal.MaxEnd++
	if got := fmt.Sprint(Check(context.Background(), blocks[0], &m)); !strings.HasPrefix(got, "[meta.json: the summary of normal traces does not match") {
		t.Errorf("other bounds: %s", got)
	}
}
