package outline

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/trace"
)

// A request may name any limit, and Choose cannot be canceled.
func TestChooseInADeepTrace(t *testing.T) {
	const depth = 120_000
	const limit = depth / 2
	tree := &Tree{}
	span := &trace.Span{}
	var above *Node
	for i := range int32(depth) {
		above = &Node{Span: span, Index: i, Above: above}
		tree.All = append(tree.All, above)
	}
	for _, n := range tree.All[limit:] {
		n.Outlier = true
		n.Failed = true
	}
	began := time.Now()
	tree.Choose(nil, limit)
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("it took %s", took)
	}
	for i, n := range tree.All {
		if n.Shown != (i < limit) {
			t.Fatalf("span %d: shown is %t", i, n.Shown)
		}
	}
}
