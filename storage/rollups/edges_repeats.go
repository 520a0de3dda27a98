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

// repeatFinder collects the spans for derived.Repeats. In most batches, each service calls each system through one
// scope, and nothing needs to be sorted.
type repeatFinder struct {
	isRead    bool
	providers []numbering.Column
	services  numbering.Column
	families  numbering.Memo[numbering.Name, numbering.Name] // by system
	scopeOf   numbering.Memo[[2]int32, int32]                // by service and system: the scope that was seen last
	traces    *storage.TraceRows
	parents   []uint32

	rows    []int32
	isMixed bool                 // scopeOf has changed since rows was empty
	spans   []derived.ClientSpan // scratch
}

var (
	scopeField     = storage.Field{Of: storage.OfScopeName}
	providerFields = []storage.Field{{Of: storage.OfSpan, Key: "gen_ai.provider.name"}, {Of: storage.OfSpan, Key: "gen_ai.system"}}
)

// systemOf returns the naming.SystemFamily of a span's database, or the provider of its model.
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
	if system != 0 {
		family, known := f.families.Of(system, numbering.Mix(0, int32(system), 0))
		if !known {
			*family = c.names.Of(naming.SystemFamily(c.names.Text(system)))
		}
		return *family
	}
	for i := 0; system == 0 && i < len(f.providers); i++ {
		system = numbering.Name(f.providers[i].At(row))
	}
	return system
}

// addClient adds a CLIENT span for the next eachRepeat. The rows must ascend.
func (c *columns) addClient(row int) {
	f := &c.repeats
	system := c.systemOf(row)
	if system == 0 {
		return
	}
	if f.services.Source == nil {
		f.services = c.names.Numbered(c.service, naming.StringOf)
	}
	f.rows = append(f.rows, int32(row))
	service := f.services.At(row)
	scope := c.scopeOf(row)
	last, known := f.scopeOf.Of([2]int32{service, int32(system)}, numbering.Mix(0, service, int32(system)))
	f.isMixed = f.isMixed || known && *last != scope
	*last = scope
}

// eachRepeat is derived.Repeats for the rows that were added, which it then forgets.
func (c *columns) eachRepeat(yield func(repeat, call int)) {
	f := &c.repeats
	rows := f.rows
	isMixed := f.isMixed
	f.rows = f.rows[:0]
	f.isMixed = false
	if isMixed && f.traces == nil && c.err == nil {
		c.err = f.readTraces(c.ctx, c.batch)
	}
	if !isMixed || c.err != nil {
		return
	}
	f.spans = f.spans[:0]
	for _, row := range rows {
		s := c.clientSpan(int(row))
		if c.first(int(row), naming.DatabaseSystem) != 0 {
			s.IsError = storage.ValueAt(c.status, int(row)).Num == storage.StatusError
			s.Host = naming.ComparableHost(c.names.Text(c.first(int(row), naming.Address)))
			if at, found := slices.BinarySearch(rows[:len(f.spans)], row-int32(f.parents[row])); found {
				s.Above = 1 + at
			}
		}
		f.spans = append(f.spans, s)
	}
	for repeat, call := range derived.Repeats(f.spans) {
		yield(int(rows[repeat]), int(rows[call]))
	}
}

func (f *repeatFinder) readTraces(ctx context.Context, b storage.Batch) error {
	tree, err := b.Tree(ctx)
	if err != nil {
		return err
	}
	f.parents = tree.Parent
	f.traces, err = storage.TraceIDsOf(ctx, b)
	return err
}

func (c *columns) clientSpan(row int) derived.ClientSpan {
	f := &c.repeats
	next, _ := slices.BinarySearch(f.traces.First, uint32(row)+1)
	parent, _ := c.spanID(storage.OfParentID, row)
	start := uint64(c.starts[row])
	return derived.ClientSpan{Trace: f.traces.IDs[next-1], Parent: parent, Service: textAt(c.service, row), System: c.names.Text(c.systemOf(row)),
		Scope: c.names.Text(numbering.Name(c.scopeOf(row))), Start: start, End: start + uint64(max(c.durations[row], 0))}
}

// markRepeats keeps the repeats among some nodes from making edges to their peers, and passes on their results.
func (e *edgeCounter) markRepeats(from int, nodes []node) {
	for i := range nodes {
		if nodes[i].kind == kindClient {
			e.addClient(from + i)
		}
	}
	e.eachRepeat(func(repeatRow, callRow int) {
		repeat := &nodes[repeatRow-from]
		call := &nodes[callRow-from]
		repeat.paired |= asCaller
		e.judged.setRepeat(repeatRow)
		call.failed = call.failed || repeat.failed
		if !e.facts[callRow].Has(callOutcomes) {
			call.impose(eitherOutcome(call.judged(0), e.facts[repeatRow]))
		}
	})
}
