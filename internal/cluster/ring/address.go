package ring

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

// ownAddress is an address of this machine.
type ownAddress struct {
	netip.Addr
	link string // the name of its interface
}

// ownAddresses returns the addresses of the interfaces that are up.
func ownAddresses() ([]ownAddress, error) {
	links, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	var all []ownAddress
	for _, link := range links {
		if link.Flags&net.FlagUp == 0 {
			continue
		}
		addresses, err := link.Addrs()
		if err != nil {
			return nil, err
		}
		for _, a := range addresses {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				all = append(all, ownAddress{prefix.Addr(), link.Name})
			}
		}
	}
	return all, nil
}

// reachableAddress returns the IPv4 address that the others most likely reach, or "" if there is no candidate. The best
// one is that from which this machine would contact them.
func reachableAddress(join []string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	for _, member := range join {
		conn, err := new(net.Dialer).DialContext(ctx, "udp4", member) // selects a route, and sends nothing
		if err != nil {
			continue
		}
		source := conn.LocalAddr().(*net.UDPAddr).IP
		_ = conn.Close()
		if source.IsGlobalUnicast() {
			return source.String()
		}
	}
	own, _ := ownAddresses()                    // without them, memberlist has the last word
	routes, _ := os.ReadFile("/proc/net/route") // only Linux has it
	return likeliestAddress(own, defaultLink(string(routes)))
}

// defaultLink returns the interface of the default route in Linux's table, or "".
func defaultLink(routes string) string {
	const link, mask = 0, 7 // columns
	for line := range strings.Lines(routes) {
		if f := strings.Fields(line); len(f) > mask && f[mask] == "00000000" {
			return f[link]
		}
	}
	return ""
}

// guestLinks are the prefixes of the interfaces that lead only to a machine's own containers and virtual machines.
var guestLinks = []string{"docker", "br-", "veth", "virbr", "cni", "podman", "lxcbr", "lxdbr", "vmnet", "vboxnet"}

// sharedSpace is the range of RFC 6598, which clouds and VPNs use like a private one.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// likeliestAddress returns a private IPv4 address, or "". It prefers the interface of the default route.
func likeliestAddress(own []ownAddress, defaultLink string) string {
	own = slices.DeleteFunc(slices.Clone(own), func(a ownAddress) bool { return !a.Is4() || !a.IsPrivate() && !sharedSpace.Contains(a.Addr) })
	if len(own) == 0 {
		return ""
	}
	rank := func(a ownAddress) int {
		switch {
		case a.link == defaultLink:
			return 0
		case slices.ContainsFunc(guestLinks, func(prefix string) bool { return strings.HasPrefix(a.link, prefix) }):
			return 2
		}
		return 1
	}
	return slices.MinFunc(own, func(a, b ownAddress) int { return cmp.Compare(rank(a), rank(b)) }).String()
}

// addressWatch notices that the machine has lost the address that the member advertises, which memberlist cannot change.
type addressWatch struct {
	advertised netip.Addr
	// wasOwn stays false behind a NAT, where the address is never on an interface.
	wasOwn  bool
	problem string // empty while all is well
}

// addressInterval is how often the machine's addresses are read.
const addressInterval = 5 * time.Second

func (w *addressWatch) update(own []ownAddress) {
	isOwn := slices.ContainsFunc(own, func(a ownAddress) bool { return a.Addr == w.advertised })
	w.wasOwn, w.problem = w.wasOwn || isOwn, ""
	if w.wasOwn && !isOwn {
		w.problem = fmt.Sprintf("the address of this machine has changed: the other members still use %s, so restart this process, and correct ring.advertise_host or listen_host if it names that address", w.advertised)
	}
}

// checkAddress reads the machine's addresses. A failure to do so proves nothing.
func (r *Ring) checkAddress() {
	if own, err := ownAddresses(); err == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.advertised.update(own)
	}
}
