package objective

import (
	"math"

	"github.com/fxamacker/cbor/v2"
)

// Number is a number of calls. Only weights give it a fraction.
type Number float64

// MarshalCBOR stores a whole number as an integer, which mostly takes far less than the nine bytes of a float.
func (n Number) MarshalCBOR() ([]byte, error) {
	if f := float64(n); f < 0 || f > 1<<53 || f != math.Trunc(f) {
		return cbor.Marshal(f)
	}
	return cbor.Marshal(uint64(n))
}

// same reports whether two numbers are equal except for rounding. The last digits of a weighted count depend
// on the order in which a querier has added it up. Every call counts at least 1.
func same(a, b Number) bool { return math.Abs(float64(a-b)) <= float64(1e-3+1e-13*max(a, b)) }

// minus returns a - b, or 0 if that is negative or only rounding.
func minus(a, b Number) Number {
	if same(a, b) {
		return 0
	}
	return max(a-b, 0)
}
