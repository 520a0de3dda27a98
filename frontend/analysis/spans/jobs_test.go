package spans

import (
	"testing"
	"time"
)

func TestTimeIn(t *testing.T) {
	const at = 1_800_000_000 * uint64(time.Second)
	for text, want := range map[string]uint64{
		"2027-01-15T08:00:00Z":             at,
		"2027-01-15T09:00:00.000000+01:00": at,
		"2027-01-15T08:00:00.0000000":      at,
		"1800000000":                       at,
		"1800000000000":                    at,
		"repeat:digest:1800000000000":      at,
		"0001-01-01T00:00:00Z":             0,
		"repeat:digest:7":                  0,
		"1e300":                            0,
		"NaN":                              0,
		"soon":                             0,
		"":                                 0,
	} {
		if got := timeIn(text); got != want {
			t.Errorf("%q is %d, want %d", text, got, want)
		}
	}
}
