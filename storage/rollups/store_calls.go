package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// StoreCall is a span that calls a database or a cache. Its strings are valid as long as its batch.
type StoreCall struct {
	Row         int
	To          Node
	Environment string
	Failed      bool
	Start       uint64
	Duration    int64
	Weight      float64
}

var storeFields = naming.FieldsOf(naming.Database, naming.DatabaseSystem)

// EachStoreCall yields the calls to databases and caches in a batch, in the order of their rows. Like
// spanfilter.Calls, it leaves out a span that has a stage, and one whose parent stands for the same call.
func EachStoreCall(ctx context.Context, b storage.Batch, yield func(*StoreCall)) error {
	mayHave := func(f storage.Field) bool {
		values, _, known := b.Domain(f)
		return !known || len(values) > 0
	}
	if !slices.ContainsFunc(storeFields, mayHave) {
		return nil
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return err
	}
	c, err := readEnds(ctx, b, EdgeFields(ctx)[len(SpanFields):]...)
	if err != nil {
		return err
	}
	var call StoreCall
	for row := range b.Rows() {
		if c.kindInGraph(row) != kindClient {
			continue
		}
		p := c.peerOf(row, kindClient)
		if p.kind != Database && p.kind != Cache {
			continue
		}
		up := row - int(tree.Parent[row])
		if up != row && c.kindInGraph(up) == kindClient && c.peerOf(up, kindClient).kind == p.kind && textAt(c.service, up) == textAt(c.service, row) {
			continue
		}
		call = StoreCall{Row: row, To: Node{Name: c.names.Text(p.name), Kind: p.kind}, Environment: c.environment(row),
			Failed: valueAt(c.status, row).Num == storage.StatusError, Start: uint64(c.starts[row]), Duration: c.durations[row], Weight: c.weight(row)}
		yield(&call)
	}
	return c.err
}
