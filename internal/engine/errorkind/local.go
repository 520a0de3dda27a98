package errorkind

import (
	"cmp"
	"strings"

	"github.com/clewtrace/clew/storage/rollups/naming"
)

// A peer on localhost is named by its port, even an ephemeral one, as in the service graph.

// The values of peer.by for a database without a remote address.
var (
	byDatabase = keyOf(naming.Database)
	bySystem   = keyOf(naming.DatabaseSystem)
)

func localName(port string) string { return "localhost:" + port }

// localPeer returns a peer on the local host whose port is not a fixed one.
func (s *Span) localPeer(message string) peer {
	if s.IsCall() {
		address := s.Callee[naming.Address]
		by := byAddressPort
		if address == "" {
			address = s.Callee[naming.URLHost]
			by = byURLPort
		}
		host, port := naming.SplitPort(address)
		if port == "" {
			port = s.Callee[naming.Port]
			by = byPort
		}
		if isPort(port) && naming.IsLocal(host) {
			return peer{name: localName(port), by: by}
		}
	}
	if port := refusingPort(message); port != "" {
		return peer{name: localName(port), by: byMessage}
	}
	return peer{}
}

func isPort(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// refusingPort returns the local port that has refused a connection. In other messages such a port may be that of a client.
func refusingPort(message string) string {
	rest := message[:min(len(message), maxScanned)]
	if !strings.Contains(rest, "onnection refused") && !strings.Contains(rest, "ECONNREFUSED") {
		return ""
	}
	var previous, word string
	for rest != "" {
		previous = word
		word, rest = nextAddress(rest)
		host, port := splitAddress(word, previous, rest)
		isClient := previous == "from" || strings.HasPrefix(rest, ">")
		if isPort(port) && !isClient {
			if naming.IsLocal(host) {
				return port
			}
			return ""
		}
	}
	return ""
}

// withLocalDatabase gives a database on the local host the name that it has in the service graph.
func (s *Span) withLocalDatabase(p peer) peer {
	host, port := naming.SplitPort(cmp.Or(s.Callee[naming.Address], s.Callee[naming.NetworkAddress]))
	if host == "" || !naming.IsLocal(host) {
		return p
	}
	p.value = p.name
	database := ""
	if p.by == byDatabase {
		database = p.value
	}
	p.name = Clip(naming.LocalDatabase(s.Callee[naming.DatabaseSystem], cmp.Or(port, s.Callee[naming.Port]), database), MaxText)
	return p
}
