package diskcache

import (
	"strings"
	"testing"
)

// TestPurge covers the files of an earlier process, and writes that may still be queued.
func TestPurge(t *testing.T) {
	store, dir, ctx := new(counted), t.TempDir(), query(t)
	read := func(c *Cache, keys ...string) {
		for _, k := range keys {
			if err := store.Put(ctx, k, make([]byte, 1000)); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Before(store).ReadRange(ctx, k, 0, 1000); err != nil {
				t.Fatal(err)
			}
		}
	}
	c := open(t, dir, 1<<30, 1<<40)
	read(c, key(0, 0), key(1, 0), "other-"+key(0, 0))
	written(t, c)
	_ = c.Close()
	c = open(t, dir, 1<<30, 1<<40)
	for object := range 50 {
		read(c, key(2, object))
	}
	if err := c.Purge(ctx, "tenant", func(block string) bool { return block == blockOf(key(1, 0)) }); err != nil {
		t.Fatal(err)
	}
	written(t, c)
	if names, _ := files(t, dir); len(names) != 2 || !strings.Contains(names[0], "other-") || !strings.Contains(names[1], key(1, 0)) || len(c.Blocks()) != 2 {
		t.Errorf("files %q of blocks %q are left", names, c.Blocks())
	}
}
