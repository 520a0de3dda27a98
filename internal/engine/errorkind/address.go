package errorkind

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// isIP reports whether a host is an IP address, with or without brackets.
func isIP(host string) bool {
	if strings.Count(host, ":") < 2 {
		return strings.Count(host, ".") == 3 && strings.Trim(host, "[0123456789.]") == ""
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil
}

// isHostName reports whether a host says which peer it is.
func isHostName(host string) bool { return host != "" && !isIP(host) && !naming.IsLocal(host) }

func isRemoteIP(host string) bool { return isIP(host) && !naming.IsLocal(host) }

// ipv6Length returns the length of the IPv6 address at the start of s, or 0. It may include a port, which Node
// and Java append without brackets. It must have a digit, which Cafe::Add does not.
func ipv6Length(s string) int {
	n := 0
	for n < min(len(s), maxWord) && (s[n] == ':' || isDigit(s[n]) || s[n]|0x20 >= 'a' && s[n]|0x20 <= 'f') {
		n++
	}
	address := strings.TrimRight(s[:n], ":")
	if strings.Count(address, ":") < 2 || !hasDigit(address) || wordLength(s[len(address):]) > 0 {
		return 0
	}
	if !isIP(address) && !isIP(address[:strings.LastIndexByte(address, ':')]) {
		return 0
	}
	return len(address)
}

func hasDigit(s string) bool {
	for i := range len(s) {
		if isDigit(s[i]) {
			return true
		}
	}
	return false
}

const (
	// Linux hands out the ports from firstEphemeralPort on. gRPC's customary port is among them.
	firstEphemeralPort, grpcPort = 32768, 50051
	// maxNameDigits is the number of digits at the end of a word that may be part of a name, as in db12.
	maxNameDigits = 2
	// podSuffix is the length of the random end of a Kubernetes pod's name.
	podSuffix = 5
)

// anyAddress begins the name of a peer whose IP address is only in a message.
const anyAddress = Gap + ":"

// isFixedPort reports whether a port is likely to be the same for all instances of a peer, and after a restart.
func isFixedPort(port string) bool {
	if port == "" { // Atoi would allocate an error
		return false
	}
	n, err := strconv.Atoi(port)
	return err == nil && n > 0 && (n < firstEphemeralPort || n == grpcPort)
}

// withPort adds a port to a host, if it is a fixed one.
func withPort(host, port string) string {
	if !isFixedPort(port) {
		return host
	}
	return net.JoinHostPort(host, port)
}

// nameByPort names the local host, or a peer whose IP address may be one of many. It returns "" unless the port is
// a fixed one.
func nameByPort(host, port string) string {
	if !isFixedPort(port) {
		return ""
	}
	if naming.IsLocal(host) {
		return localName(port)
	}
	return anyAddress + port
}

// withoutInstance replaces the parts of a name that differ between the instances of a peer with a Gap, as in
// kafka-2, cart-7d4f9c-xkqzp and ip-10-0-3-7. Unlike a template, it keeps db1 and auth0.
func withoutInstance(name string) string {
	if !hasDigit(name) {
		return name
	}
	out := ""
	for rest := Clip(name, MaxText); rest != ""; {
		end := strings.IndexAny(rest, ".-_")
		if end < 0 {
			end = len(rest)
		}
		word, separator := rest[:end], rest[end:min(end+1, len(rest))]
		rest = rest[end+len(separator):]
		switch followsGap := strings.HasSuffix(out, Gap+"-"); {
		case followsGap && (isGenerated(word) || isPodSuffix(word)):
			out = strings.TrimSuffix(out, "-")
		case isGenerated(word) || strings.HasSuffix(out, "-") && isPodSuffix(word):
			out += Gap
		default:
			out += word
		}
		out += separator
	}
	return out
}

func isGenerated(word string) bool {
	letters := strings.TrimRight(word, "0123456789")
	isName := letters != "" && !hasDigit(letters) && len(word)-len(letters) <= maxNameDigits
	return hasDigit(word) && !isName && !terms[word]
}

// isPodSuffix relies on Kubernetes using no vowels.
func isPodSuffix(word string) bool {
	return len(word) == podSuffix && !strings.ContainsAny(word, "aeiou")
}

var (
	// networkWords are parts of the messages of failed connections and DNS lookups.
	networkWords = []string{"onnect", "ECONN", "ETIMEDOUT", "UNREACH", "ENOTFOUND", "EAI_AGAIN", "dial ", "tcp ", "lookup ", "resolv",
		"such host", "not known", "name resolution", "o route to host"}
	// beforeHost are the words that a host follows in those messages, and afterHost the texts that follow one.
	beforeHost = setOf("ENOTFOUND EAI_AGAIN lookup resolve tcp host")
	afterHost  = []string{" Name or service", " Temporary failure", " nodename nor"}
	// beforePort is what stands between an address and its port, if that is not a colon.
	beforePort = []string{`', port=`, `', `, `" port `, `", port `, `), port `, ` port `}
)

// networkStarts has bit k set at [i][c] if byte i of networkWords[k] is c. It lets one pass look for all of them.
var networkStarts = func() (masks [3][256]uint32) {
	for k, word := range networkWords {
		for i := range masks {
			masks[i][word[i]] |= 1 << k
		}
	}
	return masks
}()

// IsAboutNetwork reports whether a message is that of a failed connection or DNS lookup.
func IsAboutNetwork(message string) bool {
	s := message[:min(len(message), maxScanned)]
	for i := 0; i < len(s)-2; i++ {
		if networkStarts[0][s[i]]&networkStarts[1][s[i+1]]&networkStarts[2][s[i+2]] != 0 && errortext.HasAnyPrefix(s[i:], networkWords) {
			return true
		}
	}
	return false
}

// peerInMessage returns the peer that the message of a failed connection names, if its template hides that: the
// port of an address, or a host with digits. Other hosts stay in the template.
func peerInMessage(message string) string {
	if !IsAboutNetwork(message) {
		return ""
	}
	rest, _, _ := strings.Cut(message[:min(len(message), maxScanned)], "\n")
	var previous, word string
	localPort := 0
	for rest != "" {
		previous = word
		word, rest = nextAddress(rest)
		host, port := splitAddress(word, previous, rest)
		number, _ := strconv.Atoi(port)
		switch {
		case !hasDigit(word) && !naming.IsLocal(host):
		case previous == "from" || previous == "on": // a client, or Go's name server
		case strings.HasPrefix(rest, ">"): // Go's local->remote
			localPort = number
		case !isHostName(host):
			if localPort > 0 && localPort < min(number, firstEphemeralPort) { // the connection is an incoming one
				return ""
			}
			if name := nameByPort(host, port); name != "" {
				return name
			}
		case isAnnouncedHost(previous, port, rest):
			if name := withoutInstance(host); hasDigit(name) {
				return name
			}
		}
	}
	return ""
}

func isAnnouncedHost(previous, port, rest string) bool {
	if port != "" && (previous == "to" || strings.HasPrefix(rest, ")")) {
		return true
	}
	return beforeHost[previous] || slices.ContainsFunc(afterHost, func(text string) bool { return strings.HasPrefix(rest, text) })
}

// nextAddress returns the next run of the characters that an address with a port may have, and the text after it.
func nextAddress(s string) (word, rest string) {
	belongs := func(c byte) bool {
		return isDigit(c) || c|0x20 >= 'a' && c|0x20 <= 'z' || strings.IndexByte("_.-:[]", c) >= 0
	}
	from := 0
	for from < len(s) && !belongs(s[from]) {
		from++
	}
	to := from
	for to < len(s) && belongs(s[to]) {
		to++
	}
	return strings.TrimRight(s[from:to], ".-:"), s[to:]
}

// splitAddress returns the host of a word of a message, and its port, which may be in the rest of the message.
func splitAddress(word, previous, rest string) (host, port string) {
	host, port = naming.SplitPort(word)
	if port != "" {
		return host, port
	}
	// Node, after a code such as ECONNREFUSED, and Java append the port to an IPv6 address without brackets.
	colon := strings.LastIndexByte(word, ':')
	if colon > 0 && isIP(word[:colon]) && (strings.HasPrefix(previous, "E") || !isIP(word)) {
		return word[:colon], word[colon+1:]
	}
	for _, text := range beforePort {
		if after, ok := strings.CutPrefix(rest, text); ok {
			return word, after[:wordLength(after)]
		}
	}
	return word, ""
}
