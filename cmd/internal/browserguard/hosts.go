package browserguard

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// safeNames are resolved by the browser or by a container engine, so no site can point them anywhere.
var safeNames = []string{"localhost", "*.localhost", "host.docker.internal", "host.containers.internal"}

// Hosts are the names under which browsers may reach Clew, besides IP addresses and the names of the local machine.
// The zero value lists none.
type Hosts struct {
	names []string
	// addresses are the entries with their ports, as in an origin.
	addresses []string
}

var (
	namePattern = regexp.MustCompile(`^(\*|(\*\.)?[\w-]+(\.[\w-]+)*)$`)
	portPattern = regexp.MustCompile(`^\d{0,5}$`)
)

// Add lists a host name, such as clew.example.com. *.example.com stands for all names below example.com, and * for
// any name. The entry may have a port, or be a URL.
func (h *Hosts) Add(entry string) error {
	address := addressOf(entry)
	name, port := splitHost(address)
	if !isIP(name) && !namePattern.MatchString(name) || !portPattern.MatchString(port) {
		return fmt.Errorf("%.200q is not a host name: want one name in ASCII for each entry, such as clew.example.com or *.example.com", entry)
	}
	h.names = append(h.names, name)
	h.addresses = append(h.addresses, address)
	return nil
}

// knows reports whether the value of a Host header cannot be a rebound name.
func (h *Hosts) knows(host string) bool {
	name, _ := splitHost(host)
	matches := func(pattern string) bool {
		suffix, wildcard := strings.CutPrefix(pattern, "*")
		return name == pattern || wildcard && strings.HasSuffix(name, suffix)
	}
	return isIP(name) || slices.ContainsFunc(safeNames, matches) || slices.ContainsFunc(h.names, matches)
}

// listsOrigin reports whether an entry names exactly the host and the port of an origin. An entry without a port
// also does if it is the request's Host, from which nginx's $host drops the port. A wildcard does not count, because
// it covers other sites too.
func (h *Hosts) listsOrigin(origin, host string) bool {
	address := addressOf(origin)
	name, _ := splitHost(address)
	return slices.Contains(h.addresses, address) || strings.EqualFold(name, host) && slices.Contains(h.addresses, name)
}

// addressOf returns the host and the port of a URL, whose other parts are optional. It leaves out a default port.
func addressOf(url string) string {
	url = strings.ToLower(strings.TrimSpace(url))
	if _, rest, ok := strings.Cut(url, "://"); ok {
		url = rest
	}
	address, _, _ := strings.Cut(url, "/")
	address = address[strings.LastIndexByte(address, '@')+1:]
	return strings.TrimSuffix(strings.TrimSuffix(address, ":80"), ":443")
}

// splitHost splits a host that may have a port. The name is in lower case, without brackets or a final dot.
func splitHost(host string) (name, port string) {
	name, port, err := net.SplitHostPort(host)
	if err != nil {
		name = strings.Trim(host, "[]")
	}
	return strings.TrimSuffix(strings.ToLower(name), "."), port
}

func isIP(name string) bool {
	_, err := netip.ParseAddr(name)
	return err == nil
}
