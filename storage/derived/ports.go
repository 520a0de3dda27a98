package derived

import (
	"strconv"
	"strings"
)

var usualDomains = newWordSet("local svc internal consul lan com net org io dev cloud")

// isPort reports whether a number between two texts is a port. Keys such as cart:4711 and cart.items:4711 look the
// same, so something else must show that the word before the colon is a host.
func isPort(before, number, after string) bool {
	rest, hasColon := strings.CutSuffix(before, ":")
	if !hasColon {
		return strings.HasSuffix(before, "bound|") && strings.HasPrefix(after, "|") && isPortNumber(number) // a cluster of Envoy
	}
	if after != "" && after[0] != '/' && after[0] != ' ' || !isPortNumber(number) {
		return false
	}
	from := len(rest)
	for from > 0 && (classes[rest[from-1]]&(alnum|joiner) != 0 || rest[from-1] == '.') {
		from--
	}
	return from < len(rest) && isHost(rest[:from], rest[from:], after)
}

func isPortNumber(digits string) bool {
	if len(digits) > len("65535") || digits[0] == '0' {
		return false
	}
	n, _ := strconv.Atoi(digits)
	return n < 1<<16
}

// isHost reports whether a word is a host name. after is what follows its port.
func isHost(before, word, after string) bool {
	if strings.HasSuffix(before, "//") || before == "egress " || before == "CONNECT " {
		return true
	}
	if before != "" && !strings.HasSuffix(before, " ") {
		return false
	}
	labels, last := cutLast(word, '.')
	end, _ := run(last, 0, lower|joiner)
	isDomain := labels != "" && end == len(last) && (usualDomains.has(last) || strings.HasPrefix(after, "/"))
	return isDomain || word == "localhost" || strings.HasPrefix(after, "/*")
}
