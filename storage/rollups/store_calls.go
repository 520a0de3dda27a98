package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// StoreCall is a span that calls a database or a cache. Its strings are valid as long as its batch.
type StoreCall struct {
	Row         int
	To          Node
	Environment string
	// Numbers is the same for the calls of a batch with the same To and Environment, and is faster to compare.
	Numbers  [3]int32
	Failed   bool // by its outcome, or by its status under rules without outcomes
	Start    uint64
	Duration int64
	Weight   float64
}

var storeFields = naming.FieldsOf(naming.Database, naming.DatabaseSystem)

// EachStoreCall yields the calls to databases and caches in a batch, in the order of their rows. Like
// spanfilter.Calls, it leaves out a span that has a stage, and a repeat.
func EachStoreCall(ctx context.Context, b storage.Batch, yield func(*StoreCall)) error {
	stores, err := rowsWithAny(ctx, derived.Conventional(b), storeFields)
	if err != nil || !stores.Any() {
		return err
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return err
	}
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return err
	}
	c, err := readEnds(ctx, b, CallFields(rules)[len(SpanFields):]...)
	if err != nil {
		return err
	}
	clients := storage.NewBitmap(b.Rows())
	failedStages := storage.NewBitmap(b.Rows())
	for row := range stores.Each {
		if c.kindInGraph(row) == kindClient {
			clients.Set(row)
		} else if c.hasStage(row) && storage.ValueAt(c.status, row).Num == storage.StatusError {
			failedStages.Set(row)
		}
	}
	judged, err := c.judgeStoreCalls(clients, failedStages, tree.Parent)
	if err != nil {
		return err
	}
	var call StoreCall
	for row := range clients.Each {
		p := c.peerOf(row, kindClient)
		if !p.isStore() || judged[row] == repeatedCall {
			continue
		}
		call = StoreCall{Row: row, To: Node{Name: c.names.Text(p.name), Kind: p.kind}, Environment: c.environment(row),
			Failed: judged[row] == failedCall, Start: uint64(c.starts[row]), Duration: c.durations[row], Weight: c.weight(row)}
		call.Numbers = [...]int32{int32(p.name), int32(p.kind), c.environments.At(row)}
		yield(&call)
	}
	return c.err
}

// judgeStoreCalls returns the judgements of some CLIENT spans. Most batches need only the outcomes of these rows, which cost
// a fraction of the edges.
func (c *columns) judgeStoreCalls(rows, failedStages storage.Bitmap, parents []uint32) (judgements, error) {
	ends, err := derived.ReadOutcomes(c.ctx, c.batch)
	if err != nil {
		return nil, err
	}
	if c.dependOnOthers(rows, parents, &ends) || failedStages.Any() { // see noteFailedStage
		return c.judgeCalls(func(int, int) bool { return true })
	}
	judged := make(judgements, c.batch.Rows())
	for row := range rows.Each {
		judged.set(row, ends.At(row))
	}
	return judged, c.err
}

// dependOnOthers reports whether other spans may change the judgement of any of some rows: if it is cancelled, lies
// within another call, or has a repeat.
func (c *columns) dependOnOthers(rows storage.Bitmap, parents []uint32, ends *derived.Ends) bool {
	depends := false
	seen := storage.NewBitmap(c.batch.Rows())
	for row := range rows.Each {
		c.addClient(row)
		namesModel := c.first(row, naming.DatabaseSystem) == 0 && c.systemOf(row) != 0 // its repeat may call no store
		depends = depends || namesModel || ends.At(row).Has(derived.Cancelled) || c.isBelowCall(row, parents, seen)
	}
	c.eachRepeat(func(int, int) { depends = true })
	return depends
}

// isBelowCall reports whether only INTERNAL spans lie between a row and a CLIENT or PRODUCER span above it. seen collects
// the rows that were visited, and is valid while the answer has always been false.
func (c *columns) isBelowCall(row int, parents []uint32, seen storage.Bitmap) bool {
	for parents[row] != 0 {
		row -= int(parents[row])
		if seen.Has(row) {
			return false
		}
		seen.Set(row)
		kind := c.kindInGraph(row)
		if kind > kindInternal {
			return isCaller(kind)
		}
	}
	return false
}

// rowsWithAny returns the rows that have some of the fields.
func rowsWithAny(ctx context.Context, b storage.Batch, fields []storage.Field) (storage.Bitmap, error) {
	all := storage.FullBitmap(b.Rows())
	found := storage.NewBitmap(b.Rows())
	for _, f := range fields {
		values, _, known := b.Domain(f)
		if known && len(values) == 0 {
			continue
		}
		c, err := b.Column(ctx, f)
		if err != nil {
			return nil, err
		}
		c.Select(slices.Repeat([]uint8{1}, c.Values()), all, found)
	}
	return found, nil
}
