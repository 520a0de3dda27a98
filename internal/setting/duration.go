package setting

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

var errDuration = errors.New("want a duration such as 30s, 5m, 1h30m, 7d or 2w")

// longUnits are those that time.ParseDuration does not know. A day has 24 hours.
var longUnits = map[byte]time.Duration{'d': 24 * time.Hour, 'w': 7 * 24 * time.Hour}

// ParseDuration reads a duration as time.ParseDuration does, and days and weeks before its
// units: 2w, 1d12h.
func ParseDuration(s string) (time.Duration, error) {
	var sum time.Duration
	rest := s
	for {
		i := strings.IndexFunc(rest, func(r rune) bool { return (r < '0' || r > '9') && r != '.' })
		if i <= 0 || longUnits[rest[i]] == 0 {
			break
		}
		n, err := strconv.ParseFloat(rest[:i], 64)
		d := n * float64(longUnits[rest[i]])
		if err != nil || d+float64(sum) >= math.MaxInt64 {
			return 0, errDuration
		}
		sum += time.Duration(d)
		if rest = rest[i+1:]; rest == "" {
			return sum, nil
		}
	}
	d, err := time.ParseDuration(rest)
	if err != nil || sum > 0 && (d < 0 || d > math.MaxInt64-sum || rest[0] == '+') {
		return 0, errDuration
	}
	return sum + d, nil
}

// Duration is a flag that ParseDuration reads.
type Duration struct{ To *time.Duration }

// String is the value, as the help of a command shows it.
func (d Duration) String() string {
	if d.To == nil || *d.To == 0 {
		return "0s"
	}
	return durationText(*d.To)
}

// Set implements pflag.Value.
func (d Duration) Set(s string) (err error) {
	*d.To, err = ParseDuration(s)
	return err
}

// Type implements pflag.Value.
func (Duration) Type() string { return "duration" }
