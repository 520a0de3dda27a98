package grow

import "testing"

func TestDoubling(t *testing.T) {
	const n = 100_000
	var list []int
	allocated := 0
	for i := range n {
		before := cap(list)
		list = append(Doubling(list, 1), i)
		if cap(list) != before {
			allocated += cap(list)
		}
	}
	if allocated > 2*cap(list) || cap(list) > 2*n {
		t.Errorf("%d elements were allocated for %d, and the capacity is %d", allocated, n, cap(list))
	}
	list = Doubling(list, 10*n)
	if len(list) != n || list[n-1] != n-1 || cap(list) < 11*n {
		t.Errorf("with room for many more: length %d, capacity %d", len(list), cap(list))
	}
}
