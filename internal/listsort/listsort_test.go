package listsort

import (
	"slices"
	"testing"
)

// TestSameOrderAsSlices includes the order of equal items, on which answers may depend.
func TestSameOrderAsSlices(t *testing.T) {
	byLastDigit := func(a, b int) int { return a%10 - b%10 }
	var list []int
	for n := range 300 {
		list = append(list, n*n*7919%1009)
		if !slices.Equal(Sorted(slices.Values(list), byLastDigit), slices.SortedFunc(slices.Values(list), byLastDigit)) {
			t.Fatalf("Sorted differs for %v", list)
		}
		stable := slices.Clone(list)
		Stable(stable, byLastDigit)
		if !slices.Equal(stable, slices.SortedStableFunc(slices.Values(list), byLastDigit)) {
			t.Fatalf("Stable differs for %v", list)
		}
	}
}
