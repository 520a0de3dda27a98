package frontend

import (
	"math"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// TimeParam parses a time parameter. It accepts RFC 3339, Unix seconds with a fraction, and whole Unix
// seconds, milliseconds, microseconds or nanoseconds, which it tells apart by magnitude. set is false if
// the parameter is absent.
func TimeParam(v url.Values, name string) (n uint64, set bool, err error) {
	s := v.Get(name)
	if s == "" {
		return 0, false, nil
	}
	bad := BadParam(name, "%.40q: want seconds since 1970, or a time such as 2026-01-02T15:04:05Z", s)
	if n, err := strconv.ParseUint(s, 10, 64); err == nil {
		const century = 100_000_000_000 // the year 5138 in seconds, 1973 in milliseconds
		unit := uint64(time.Second)
		for limit := uint64(century); n >= limit && unit > 1; limit *= 1000 {
			unit /= 1000
		}
		if n > math.MaxInt64/unit {
			return 0, false, BadParam(name, "%.40q: want a time before the year 2262", s)
		}
		return n * unit, true, nil
	}
	if whole, fraction, ok := strings.Cut(s, "."); ok {
		if sec, err := strconv.ParseUint(whole, 10, 33); err == nil && len(fraction) > 0 {
			f, err := strconv.ParseUint((fraction + "000000000")[:9], 10, 32)
			if err != nil {
				return 0, false, bad
			}
			return sec*uint64(time.Second) + f, true, nil
		}
	}
	// An unescaped plus sign in the zone offset arrives as a space.
	t, err := time.Parse(time.RFC3339Nano, strings.ReplaceAll(s, " ", "+"))
	if err != nil || t.Year() < 1970 || t.Year() > 2261 {
		return 0, false, bad
	}
	return uint64(max(t.UnixNano(), 0)), true, nil
}
