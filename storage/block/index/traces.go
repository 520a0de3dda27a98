package index

import (
	"unsafe"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// NoRow marks the absence of a row.
const NoRow = ^uint32(0)

// TraceTable has one entry per trace: first the normal traces sorted by ID, then, starting at index
// Normal, the out-of-window traces sorted by ID.
type TraceTable struct {
	Normal   int
	IDs      []trace.ID
	FirstRow []uint32 // len(IDs)+1 entries: the last is the number of rows
	Start    []uint64 // smallest start
	End      []uint64 // largest end as it was sent, see load.Block.TraceEnds
	Root     []uint32 // row of the root, or NoRow if every span has a parent ID
	Orphans  []uint32 // spans whose parent is not in the block
	// The services of trace i are Services[SvcFirst[i]:SvcFirst[i+1]], sorted by name.
	SvcFirst []uint32
	Services []TraceService
	// RootService and RootName are indexes into Strings. They are valid unless Root is NoRow.
	RootService []uint32
	RootName    []uint32
	Strings     []string
}

// TraceService counts the spans of one service in one trace.
type TraceService struct{ Service, Spans, Errors uint32 } // Service: index into Strings

// Details returns the details of trace i. The table must be fully decoded.
func (t *TraceTable) Details(i int) TraceDetails {
	return TraceDetails{t.Root[i], t.RootService[i], t.RootName[i], t.Orphans[i], t.Services[t.SvcFirst[i]:t.SvcFirst[i+1]]}
}

// Whole returns the summary of trace i. The table must be fully decoded.
func (t *TraceTable) Whole(i int) storage.Summary {
	e := t.Details(i)
	return t.Summary(i, e, make([]storage.ServiceCount, len(e.Services)))
}

// Summary returns the summary of trace i. It fills counts, which needs one element per service, and the
// result aliases counts.
func (t *TraceTable) Summary(i int, e TraceDetails, counts []storage.ServiceCount) storage.Summary {
	s := storage.Summary{ID: t.IDs[i], Start: t.Start[i], End: t.End[i], Spans: int(t.FirstRow[i+1] - t.FirstRow[i]), Orphans: int(e.orphans), Services: counts}
	if e.Root != NoRow {
		s.HasRoot, s.RootService, s.RootName = true, t.Strings[e.rootService], t.Strings[e.rootName]
	}
	for k, c := range e.Services {
		counts[k] = storage.ServiceCount{Name: t.Strings[c.Service], Spans: int(c.Spans), Errors: int(c.Errors)}
		s.Errors += int(c.Errors)
	}
	return s
}

// AsIDs reinterprets b as consecutive trace IDs, without copying.
func AsIDs(b []byte) []trace.ID {
	return unsafe.Slice((*trace.ID)(unsafe.Pointer(unsafe.SliceData(b))), len(b)/16)
}

// RootTexts returns the service and name of the root as indexes into TraceTable.Strings. The trace must
// have a root.
func (e *TraceDetails) RootTexts() (service, name uint32) { return e.rootService, e.rootName }
