package search

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
)

// traces has the IDs, rows and times of the traces of a block. Either table or times is set.
type traces struct {
	*load.TraceList
	table *index.TraceTable
	times *load.TraceTimes
}

// readTraces leaves a large trace table encoded if the search is for a value, which few traces may have.
func readTraces(ctx context.Context, b *load.Block, forValue bool) (*traces, error) {
	if forValue && b.TimesAlone() {
		list, err := b.TraceList(ctx)
		if err != nil {
			return nil, err
		}
		times, err := b.TraceTimes(ctx)
		return &traces{TraceList: list, times: times}, err
	}
	t, err := b.TraceTable(ctx)
	if err != nil {
		return nil, err
	}
	return &traces{TraceList: &load.TraceList{IDs: t.Table.IDs, First: t.Table.FirstRow}, table: &t.Table}, nil
}

func (t *traces) start(i uint32) uint64 {
	if t.table != nil {
		return t.table.Start[i]
	}
	return t.match(i).Start
}

func (t *traces) match(i uint32) storage.Match {
	if t.table != nil {
		return storage.Match{ID: t.IDs[i], Ordinal: i, Start: t.table.Start[i], End: t.table.End[i]}
	}
	var start, end [1]uint64
	t.times.Read(int(i), start[:], end[:])
	return storage.Match{ID: t.IDs[i], Ordinal: i, Start: start[0], End: end[0]}
}
