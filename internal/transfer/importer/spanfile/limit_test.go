package spanfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestSpanWithTooManyTagsCostsOnlyItself(t *testing.T) {
	for _, n := range []int{5001, 150_000} { // the limit on tags, and that on parts
		var tags []string
		for i := range n {
			tags = append(tags, fmt.Sprintf(`"%d":""`, i))
		}
		wide := `{"tags":{` + strings.Join(tags, ",") + `},` + zipkinOf(2)[1:]
		out := read("[" + zipkinOf(1) + "," + wide + "," + zipkinOf(3) + "]")
		if got := traces(out); got != "13" || len(out.Problems) != 1 {
			t.Errorf("%d tags: read traces %s with %q", n, got, out.Problems)
		}
	}
}
