package plan

import (
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
)

func TestCountsThinned(t *testing.T) {
	byOperation := rollups.View{By: rollups.ByOperation}
	for name, c := range map[string]struct {
		q                 Counts
		restricted, exact bool
	}{
		"spans":                 {Counts{}, false, false},
		"operations":            {Counts{true, rollups.Operations, byOperation}, false, true},
		"restricted operations": {Counts{true, rollups.Operations, byOperation}, true, false},
		"restricted services":   {Counts{true, rollups.Operations, rollups.View{By: rollups.ByService}}, true, true},
		"restricted edges":      {Counts{true, rollups.Edges, byOperation}, true, true},
	} {
		if got := CountsThinned(c.q, c.restricted); got != c.exact {
			t.Errorf("%s: exact is %v", name, got)
		}
	}
}
