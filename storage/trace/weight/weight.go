// Package weight says how many spans a sampled span stands for, and adds such weights exactly.
//
// A weight depends only on the span. Sums of weights are therefore the same however the spans are divided
// among blocks and processes, provided that all of them use this package. Processes exchange weights and
// sums, so a change of the rules needs new request names in internal/engine/wire and internal/cluster/querygrpc.
package weight

import (
	"bytes"
	"math"
)

// Of returns the weight of a span with the given W3C trace state. It is the inverse of the span's sampling
// probability, which OpenTelemetry's samplers record as the rejection threshold `th` in the entry `ot`.
//
// The weight is between 1 and 2^56, and is rounded to a multiple of 2^-32. It is 1 if there is no
// threshold, or if the entry violates OpenTelemetry's specification "TraceState Handling". The entries of
// other vendors are not examined.
func Of(traceState []byte) float64 {
	w, _ := Lookup(traceState)
	return w
}

// Lookup is like Of, and also reports whether the trace state has a valid threshold.
func Lookup(traceState []byte) (w float64, ok bool) {
	const all = 1 << (4 * digits)
	rejected, ok := threshold(entry(traceState))
	return math.Round(all*unit/float64(all-rejected)) / unit, ok
}

// Rounded returns the weight of a span that is said to stand for n spans. It is 1 unless n is between 1
// and 2^56.
func Rounded(n float64) float64 {
	if n >= 1 && n <= 1<<(4*digits) {
		return math.Round(n*unit) / unit
	}
	return 1
}

const (
	digits        = 14  // hexadecimal digits of a threshold or a randomness value
	maxEntryBytes = 256 // of the value of an entry
)

// entry returns the value of the entry `ot`. It returns nil unless there is exactly one.
func entry(traceState []byte) (value []byte) {
	found := false
	for member := range bytes.SplitSeq(traceState, []byte(",")) {
		v, ok := bytes.CutPrefix(bytes.Trim(member, " \t"), []byte("ot="))
		if !ok {
			continue
		}
		if found {
			return nil
		}
		value, found = v, true
	}
	return value
}

// threshold returns the threshold in the value of the entry `ot`. It returns 0, which rejects no span, if
// there is none or the value is malformed.
func threshold(list []byte) (rejected uint64, found bool) {
	if len(list) > maxEntryBytes {
		return 0, false
	}
	for more := true; more; {
		var member []byte
		member, list, more = bytes.Cut(list, []byte(";"))
		key, value, ok := bytes.Cut(member, []byte(":"))
		if !ok || !validKey(key) || hasKey(list, key) {
			return 0, false
		}
		switch string(key) {
		case "th":
			rejected, ok = parseHex(value)
			found = true
		case "rv":
			_, ok = parseHex(value)
			ok = ok && len(value) == digits
		default:
			ok = validValue(value)
		}
		if !ok {
			return 0, false
		}
	}
	return rejected, found
}

// hasKey reports whether a list of key:value pairs has a key.
func hasKey(list, key []byte) bool {
	for member := range bytes.SplitSeq(list, []byte(";")) {
		if len(member) > len(key) && member[len(key)] == ':' && bytes.HasPrefix(member, key) {
			return true
		}
	}
	return false
}

func isLower(c byte) bool { return c >= 'a' && c <= 'z' }
func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func validKey(key []byte) bool {
	for i, c := range key {
		if !isLower(c) && (i == 0 || !isDigit(c)) {
			return false
		}
	}
	return len(key) > 0
}

func validValue(value []byte) bool {
	for _, c := range value {
		if !isLower(c) && !isDigit(c) && (c < 'A' || c > 'Z') && c != '.' && c != '_' && c != '-' {
			return false
		}
	}
	return true
}

// parseHex parses 1 to 14 lowercase hexadecimal digits, padded with zeros on the right.
func parseHex(text []byte) (n uint64, ok bool) {
	if len(text) == 0 || len(text) > digits {
		return 0, false
	}
	for _, c := range text {
		switch {
		case isDigit(c):
			n = n<<4 | uint64(c-'0')
		case c >= 'a' && c <= 'f':
			n = n<<4 | uint64(c-'a'+10)
		default:
			return 0, false
		}
	}
	return n << (4 * (digits - len(text))), true
}
