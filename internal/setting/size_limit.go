package setting

import (
	"strconv"
	"strings"
)

// SizeLimit is a number of bytes above which data is deleted. It is written like Bytes. A number below 1 MiB
// without a unit is taken for a slip, such as 500 for 500GiB: it is kept as a negative value, and limits nothing.
type SizeLimit int64

// minPlainLimit is the smallest limit that needs no unit.
const minPlainLimit = 1 << 20

// ParseSizeLimit is ParseBytes for a SizeLimit.
func ParseSizeLimit(s string) (SizeLimit, error) {
	n, err := ParseBytes(s)
	if n < minPlainLimit && isPlainNumber(s) {
		n = -n
	}
	return SizeLimit(n), err
}

func isPlainNumber(s string) bool { return strings.Trim(strings.TrimSpace(s), "0123456789.") == "" }

// LacksUnit reports whether the limit is a slip.
func (l SizeLimit) LacksUnit() bool { return l < 0 }

// Bytes returns the limit to apply. 0 means unlimited.
func (l SizeLimit) Bytes() int64 { return max(int64(l), 0) }

// String returns a form that ParseSizeLimit reads back unchanged.
func (l SizeLimit) String() string {
	if l.LacksUnit() {
		return strconv.FormatInt(-int64(l), 10)
	}
	text := Bytes(l).String()
	if l > 0 && l < minPlainLimit && isPlainNumber(text) {
		return text + "B"
	}
	return text
}
