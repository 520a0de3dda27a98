package block

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
)

// TestWriteFails makes every operation on every object fail once. The error must name the block and the
// object, and no later object may be created.
func TestWriteFails(t *testing.T) {
	s := blocktest.RandomSet(t, 5, 10)
	objects, m := formattest.WriteSet(t, s, formattest.TestOptions())
	for name := range objects {
		for _, op := range []string{"create", "write", "sync", "close"} {
			broken := errors.New("broken")
			out := &blocktest.MemoryOutput{Objects: blocktest.Memory{}}
			out.Fail = func(o, n string) error {
				if o == op && n == name {
					return broken
				}
				return nil
			}
			_, err := write.Write(context.Background(), out, s, s.Order(), formattest.TestOptions())
			if !errors.Is(err, broken) || !strings.HasPrefix(err.Error(), "write block "+m.Block.String()+": "+name+": ") {
				t.Errorf("%s %s: %v", op, name, err)
			}
			if _, made := out.Objects[object.Meta]; made && name != object.Meta {
				t.Errorf("%s %s: %s was made", op, name, object.Meta)
			}
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := write.Write(ctx, &blocktest.MemoryOutput{Objects: blocktest.Memory{}}, s, s.Order(), formattest.TestOptions()); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	empty := columns.New("empty", columns.DefaultOptions())
	empty.Seal()
	if _, err := write.Write(context.Background(), &blocktest.MemoryOutput{Objects: blocktest.Memory{}}, empty, empty.Order(), formattest.TestOptions()); !errors.Is(err, write.ErrEmpty) {
		t.Errorf("no spans: %v", err)
	}
}
