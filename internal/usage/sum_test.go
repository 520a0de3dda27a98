package usage

import (
	"fmt"
	"math"
	"testing"

	at "github.com/clewtrace/clew/storage/archive/archivetest"
)

// TestLargestRowComesLast has an operation that is in each of the last blocks, after 30,000 that are each in one.
func TestLargestRowComesLast(t *testing.T) {
	const operations = 3000
	f := newFixture(t)
	entry := f.AddBlock(noon, at.OTLP(shop(0, 100, noon)...))
	var blocks []blockUsage
	want := map[string]float64{}
	for b := range 14 {
		p := &profile{attributes: []label{baseLabel}}
		for n := range operations {
			name := fmt.Sprint("operation ", b, " ", n)
			if b >= 10 && n >= operations-300 {
				name = "largest"
			}
			p.origins = append(p.origins, origin{service: label{name: "shop"}, operation: label{name: name}})
			p.cells = append(p.cells, cell{origin: int32(n), amount: amount{1, 1, 1}.scaled(1.0 / operations)})
			want[name] += float64(entry.Bytes()) / operations
		}
		p.addUp()
		blocks = append(blocks, blockUsage{Entry: entry, profile: p})
	}
	a := newAxis(blocks, rangeOf(&Request{}))
	sums, err := add(t.Context(), blocks, a, &Request{})
	if err != nil {
		t.Fatal(err)
	}
	r := f.s.report(sums, a, 10)
	checkSums(t, r)
	table := r.By[ByOperation]
	first := table.Rows[0]
	if first.Name != "largest" || math.Abs(float64(first.StoredBytes)-want["largest"]) > 1 || table.Count != len(want) {
		t.Errorf("the first of %d rows is %+v, want %.0f bytes and %d rows", table.Count, first, want["largest"], len(want))
	}
}
