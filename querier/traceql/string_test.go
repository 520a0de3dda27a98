package traceql

import (
	"math"
	"testing"
)

func TestText(t *testing.T) {
	for want, v := range map[string]Value{
		"-9223372036854775808": {Type: Int, N: math.MinInt64}, `a "b"`: {Type: String, S: `a "b"`},
		"0.00000001": {Type: Float, F: 1e-8}, "true": {Type: Bool, N: 1},
	} {
		if got := v.Text(); got != want {
			t.Errorf("%v is shown as %s, want %s", v, got, want)
		}
	}
}
