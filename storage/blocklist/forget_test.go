package blocklist_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// copies has parts of blocks.
type copies struct {
	mu     sync.Mutex
	blocks []string
}

func (c *copies) Blocks() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.blocks)
}

func (c *copies) Forget(blocks ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks = slices.DeleteFunc(c.blocks, func(b string) bool { return slices.Contains(blocks, b) })
}

// TestForgetRemoved checks that exactly the blocks that left the manifest are evicted.
func TestForgetRemoved(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		lists, err := manifest.Open(new(backendtest.Memory), manifest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		l := blocklist.New(new(backendtest.Memory), lists, blocklist.Options{})
		for range 2 {
			if _, err := write(t, l, tenant.Single, nil); err != nil {
				t.Fatal(err)
			}
		}
		var all []string
		blocks := view(t, l, tenant.Single).Blocks
		for _, e := range blocks {
			all = append(all, backend.BlockPrefix(tenant.Single, e.ID))
		}
		c := &copies{blocks: slices.Clone(all)}
		go l.ForgetRemoved(t.Context(), c)
		time.Sleep(time.Hour)
		synctest.Wait()
		if got := c.Blocks(); !slices.Equal(got, all) {
			t.Fatalf("%q are left of %q, which are all in the list", got, all)
		}
		if _, err := lists.Commit(t.Context(), tenant.Single, manifest.Expire{Blocks: []ulid.ULID{blocks[0].ID}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if got := c.Blocks(); !slices.Equal(got, all[1:]) {
			t.Errorf("%q are left: want %q", got, all[1:])
		}
	})
}
