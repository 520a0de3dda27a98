package usage

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// A block is sorted by trace ID. Programs whose IDs have 64 bits, or begin with the time, therefore get pages of their
// own, and a sample of other pages would miss them.
const (
	// So many IDs are a crowd if they lie crowdDensity times closer together than random ones.
	crowd        = 16
	crowdDensity = 20
	// idsPerSpan is how many trace IDs may be read for each span of a sample. The pages of a block with more are not
	// told apart.
	idsPerSpan = 128
)

// pagePlace locates a page in a block.
type pagePlace struct{ group, number int }

// classifyByIDs returns the class of each page, or nil if the block has one kind of trace IDs or is read whole.
func (s *sampler) classifyByIDs(ctx context.Context, x *block.Index) (map[pagePlace]pageClass, error) {
	normal := s.block.Meta().Normal.Traces
	if normal == 0 || normal > idsPerSpan*s.spans || s.spans >= s.entry.Rows() {
		return nil, nil
	}
	ctx, done := memory.Step(ctx)
	defer done()
	traces, err := s.block.TraceList(ctx)
	if err != nil {
		return nil, err
	}
	kinds := kindsOfIDs(traces.IDs[:normal])
	if commonClass(kinds) != mixedIDPage {
		return nil, nil
	}
	classes := map[pagePlace]pageClass{}
	for g := range x.RowGroups {
		for n, zone := range x.RowGroups[g].Pages {
			class := wildPage
			if !x.RowGroups[g].Wild {
				second, _ := slices.BinarySearch(traces.First[:normal], zone.FirstRow+1)
				end, _ := slices.BinarySearch(traces.First[:normal], zone.FirstRow+zone.Rows)
				class = commonClass(kinds[second-1 : end])
			}
			classes[pagePlace{g, n}] = class
		}
	}
	return classes, nil
}

// kindsOfIDs returns for each of some sorted IDs the class of a page that has only such IDs.
func kindsOfIDs(ids []trace.ID) []pageClass {
	leading := func(i int) uint64 { return binary.BigEndian.Uint64(ids[i][:]) }
	narrow := math.MaxUint64 / crowdDensity / uint64(len(ids)) * crowd
	kinds := make([]pageClass, len(ids))
	crowdEnd := 0
	for i := range ids {
		if i+crowd <= len(ids) && leading(i+crowd-1)-leading(i) < narrow {
			crowdEnd = i + crowd
		}
		if leading(i) == 0 {
			kinds[i] = shortIDPage
		} else if i < crowdEnd {
			kinds[i] = crowdedIDPage
		}
	}
	return kinds
}

func commonClass(kinds []pageClass) pageClass {
	if slices.Min(kinds) != slices.Max(kinds) {
		return mixedIDPage
	}
	return kinds[0]
}

// choosePagesByClass divides about n pages among the classes of classifyByIDs. Each class gets at least one.
func choosePagesByClass(x *block.Index, n int, classes map[pagePlace]pageClass) (out []groupPages) {
	all := slices.SortedFunc(maps.Keys(classes), func(a, b pagePlace) int { return cmp.Or(a.group-b.group, a.number-b.number) })
	for class := range pageClasses {
		own := filter(all, func(p pagePlace) bool { return classes[p] == class })
		rows := rowsOf(x, own...)
		draws := max(1, uint64(n)*rows/uint64(x.Rows))
		if class == mixedIDPage {
			draws = max(draws, 2) // a crowd has two ends
		}
		// The draws are evenly spaced rows, because a short page could not fill the share of its class.
		var chosen []pagePlace
		var passed, drawn uint64
		for _, p := range own {
			passed += rowsOf(x, p)
			if due := (2*draws*passed + rows) / (2 * rows); due > drawn {
				chosen = append(chosen, p)
				drawn = due
			}
		}
		weight := ratio(float64(rows), float64(rowsOf(x, chosen...)))
		for _, p := range chosen {
			standsFor := uint64(weight * float64(rowsOf(x, p)))
			out = append(out, groupPages{group: p.group, pages: []int{p.number}, standsFor: standsFor, evenly: class == mixedIDPage})
		}
	}
	return out
}

func rowsOf(x *block.Index, pages ...pagePlace) (rows uint64) {
	for _, p := range pages {
		rows += uint64(x.RowGroups[p.group].Pages[p.number].Rows)
	}
	return rows
}
