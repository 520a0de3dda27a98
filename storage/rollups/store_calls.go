package rollups

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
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
// spanfilter.Calls, it leaves out a span that has a stage, and one whose parent stands for the same call. It also leaves
// out derived.Repeats.
func EachStoreCall(ctx context.Context, b storage.Batch, yield func(*StoreCall)) error {
	stores, err := rowsWithAny(ctx, derived.Conventional(ctx, b), storeFields)
	if err != nil || !stores.Any() {
		return err
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return err
	}
	c, err := readEnds(ctx, b, CallFields(ctx)[len(SpanFields):]...)
	if err != nil {
		return err
	}
	called := func(row int) (p peer) {
		if stores.Has(row) && c.kindInGraph(row) == kindClient {
			p = c.peerOf(row, kindClient)
		}
		return p
	}
	repeats, failedByRepeat := c.repeatsAmong(stores)
	var call StoreCall
	for row := range stores.Each {
		p, up := called(row), row-int(tree.Parent[row])
		isStore := p.kind == Database || p.kind == Cache
		isInner := up != row && called(up).kind == p.kind && textAt(c.service, up) == textAt(c.service, row)
		if !isStore || isInner || repeats[row] {
			continue
		}
		call = StoreCall{Row: row, To: Node{Name: c.names.Text(p.name), Kind: p.kind}, Environment: c.environment(row),
			Failed: c.storeOutcome(row) == derived.Failed || failedByRepeat[row], Start: uint64(c.starts[row]), Duration: c.durations[row], Weight: c.weight(row)}
		call.Numbers = [...]int32{int32(p.name), int32(p.kind), c.environments.At(row)}
		yield(&call)
	}
	return c.err
}

// storeOutcome returns one of callOutcomes, or none.
func (c *columns) storeOutcome(row int) derived.Facts {
	switch {
	case c.hasOutcomes:
		return c.factsOfFew(row) & callOutcomes
	case storage.ValueAt(c.status, row).Num == storage.StatusError:
		return derived.Failed
	}
	return 0
}

// repeatsAmong returns those of some rows that are repeats, and those that have failed only by a repeat.
func (c *columns) repeatsAmong(rows storage.Bitmap) (repeats, failed map[int]bool) {
	if !c.hasOutcomes {
		return nil, nil
	}
	for row := range rows.Each {
		if c.kindInGraph(row) == kindClient {
			c.addClient(row)
		}
	}
	repeats, failed = map[int]bool{}, map[int]bool{}
	c.eachRepeat(func(repeat, call int) {
		repeats[repeat] = true
		if c.storeOutcome(call) == 0 && c.storeOutcome(repeat) == derived.Failed {
			failed[call] = true
		}
	})
	return repeats, failed
}

// rowsWithAny returns the rows that have some of the fields.
func rowsWithAny(ctx context.Context, b storage.Batch, fields []storage.Field) (storage.Bitmap, error) {
	all, found := storage.NewBitmap(b.Rows()), storage.NewBitmap(b.Rows())
	all.SetRange(0, b.Rows())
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

// repeatFinder collects the spans for derived.Repeats. In most batches, each service calls each system through one
// scope, and nothing needs to be sorted.
type repeatFinder struct {
	isRead           bool
	providers        []numbering.Column
	services, scopes numbering.Column
	scopeOf          numbering.Memo[[2]int32, int32] // by service and system: the scope that was seen last
	traces           *storage.TraceRows

	rows    []int32
	isMixed bool                 // scopeOf has changed since rows was empty
	spans   []derived.ClientSpan // scratch
}

var (
	scopeField     = storage.Field{Of: storage.OfScopeName}
	providerFields = []storage.Field{{Of: storage.OfSpan, Key: "gen_ai.provider.name"}, {Of: storage.OfSpan, Key: "gen_ai.system"}}
)

// systemOf returns the system of a span's database, or the provider of its model.
func (c *columns) systemOf(row int) numbering.Name {
	f := &c.repeats
	if !f.isRead {
		f.isRead = true
		for _, field := range providerFields {
			lowerCase := func(v storage.Value) string { return strings.ToLower(naming.StringOf(v)) }
			if col := c.names.Numbered(c.meantColumn(field), lowerCase); col.Source != nil {
				f.providers = append(f.providers, col)
			}
		}
	}
	system := c.first(row, naming.DatabaseSystem)
	for i := 0; system == 0 && i < len(f.providers); i++ {
		system = numbering.Name(f.providers[i].At(row))
	}
	return system
}

// addClient adds a CLIENT span for the next eachRepeat.
func (c *columns) addClient(row int) {
	f := &c.repeats
	system := c.systemOf(row)
	if system == 0 {
		return
	}
	if f.services.Source == nil {
		f.scopes = c.names.Numbered(c.column(scopeField), naming.StringOf)
		f.services = c.names.Numbered(c.service, naming.StringOf)
	}
	f.rows = append(f.rows, int32(row))
	service, scope := f.services.At(row), f.scopes.At(row)
	last, known := f.scopeOf.Of([2]int32{service, int32(system)}, numbering.Mix(0, service, int32(system)))
	f.isMixed = f.isMixed || known && *last != scope
	*last = scope
}

// eachRepeat is derived.Repeats for the rows that were added, which it then forgets.
func (c *columns) eachRepeat(yield func(repeat, call int)) {
	f := &c.repeats
	rows, isMixed := f.rows, f.isMixed
	f.rows, f.isMixed = f.rows[:0], false
	if isMixed && f.traces == nil && c.err == nil {
		f.traces, c.err = storage.TraceIDsOf(c.ctx, c.batch)
	}
	if !isMixed || c.err != nil {
		return
	}
	f.spans = f.spans[:0]
	for _, row := range rows {
		f.spans = append(f.spans, c.clientSpan(int(row)))
	}
	for repeat, call := range derived.Repeats(f.spans) {
		yield(int(rows[repeat]), int(rows[call]))
	}
}

func (c *columns) clientSpan(row int) derived.ClientSpan {
	f := &c.repeats
	next, _ := slices.BinarySearch(f.traces.First, uint32(row)+1)
	parent, _ := c.spanID(storage.OfParentID, row)
	start := uint64(c.starts[row])
	return derived.ClientSpan{Trace: f.traces.IDs[next-1], Parent: parent, Service: textAt(c.service, row), System: c.names.Text(c.systemOf(row)),
		Scope: c.names.Text(numbering.Name(f.scopes.At(row))), Start: start, End: start + uint64(max(c.durations[row], 0))}
}

// markRepeats keeps the repeats among some nodes from making edges to their peers, and passes on their results.
func (e *edgeCounter) markRepeats(from int, nodes []node) {
	for i := range nodes {
		if nodes[i].kind == kindClient {
			e.addClient(from + i)
		}
	}
	e.eachRepeat(func(repeatRow, callRow int) {
		repeat, call := &nodes[repeatRow-from], &nodes[callRow-from]
		repeat.paired |= asCaller
		call.failed = call.failed || repeat.failed
		if !e.facts[callRow].Has(callOutcomes) {
			call.impose(eitherOutcome(call.judged(0), e.facts[repeatRow]))
		}
	})
}
