package scan

import (
	"math"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
)

func TestEveryDerivedFieldHasItsDerivation(t *testing.T) {
	for i := range traceql.Intrinsic(math.MaxUint8) {
		has := int(i) < len(derivations) && derivations[i].compute != nil
		if isDerived := i.Info().Origin == traceql.Derived; has != isDerived || isDerived && !IsDerived(derivedField(i)) {
			t.Errorf("%s: is derived: %t, has a derivation: %t", i, isDerived, has)
		}
	}
}
