package breakdown

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
)

// The conventions give a read of Redis and a request of HTTP the same name, GET. So a call path also has its peer.

// peerKeys has the keys of the attributes that name a peer, with those of dialects.
var peerKeys = func() (keys [naming.NumAttributes]semconv.Fact) {
	for _, a := range []naming.Attribute{
		naming.PeerService, naming.Address, naming.Upstream, naming.URLHost, naming.DataSource, naming.NetworkAddress, naming.Database, naming.MessagingSystem,
	} {
		for _, key := range naming.Attributes[a].Keys {
			keys[a] = append(keys[a], derived.KeysFor(key)...)
		}
	}
	return keys
}()

func named(s *spans.Span, a naming.Attribute) string {
	for i := range peerKeys[a] {
		if name := naming.Attributes[a].Parse(storage.Value{Type: storage.Text, Text: s.Text(peerKeys[a][i : i+1])}); name != "" {
			return name
		}
	}
	return ""
}

// calleeOf returns whom a span calls, and the system of that database or queue.
func calleeOf(s *spans.Span) (peer, system string) {
	if s.Kind != ptrace.SpanKindClient && s.Kind != ptrace.SpanKindProducer {
		return "", ""
	}
	system = cmp.Or(s.Text(semconv.DBSystem), named(s, naming.MessagingSystem))
	if service := named(s, naming.PeerService); service != "" {
		return service, system
	}
	database := named(s, naming.Database)
	if strings.Trim(database, "0123456789") == "" { // a cache numbers its databases
		database = ""
	}
	address := addressOf(s)
	if address == "" {
		return cmp.Or(database, named(s, naming.NetworkAddress)), system
	}
	if host, _ := naming.SplitPort(address); database != "" && naming.IsLocal(host) {
		address += "/" + database
	}
	return address, system
}

func addressOf(s *spans.Span) string {
	if host := named(s, naming.Address); host != "" {
		if port := s.Number(semconv.CalledPort); port > 0 && naming.IsLocal(host) {
			return net.JoinHostPort(host, strconv.Itoa(int(port)))
		}
		return host
	}
	host := named(s, naming.URLHost)
	if upstream := named(s, naming.Upstream); naming.PrefersUpstream(upstream, host) {
		return upstream
	}
	return strings.Clone(cmp.Or(named(s, naming.DataSource), host)) // the cache must not keep the whole URL
}

// nameInstances names a call to an IP address by the service that has answered. Each instance would otherwise have its own
// copy of the paths below.
func (t *spanTree) nameInstances() {
	for i := range t.list {
		s := &t.list[i]
		if s.peer == "" || len(s.children) == 0 || !isRemoteIP(s.peer) {
			continue
		}
		for _, c := range s.children {
			if child := &t.list[c]; child.service != s.service {
				s.peer = child.service
			}
		}
	}
}

func isRemoteIP(address string) bool {
	host, _ := naming.SplitPort(address)
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && !naming.IsLocal(host)
}

// markTwins marks the nodes that only their peers or systems tell from a sibling.
func (t *tree) markTwins() {
	first := map[path]*node{}
	for _, n := range t.nodes[top+1:] {
		p := path{n.parent, n.label}
		p.peer = ""
		p.system = ""
		if twin := first[p]; twin != nil && !n.isOther {
			twin.hasTwin = true
			n.hasTwin = true
		} else if !n.isOther {
			first[p] = n
		}
	}
}

// shownPeers returns the peer of a node, if its operation does not tell.
func (n *node) shownPeers() []string {
	isBare := n.kind == ptrace.SpanKindClient && !strings.ContainsAny(strings.TrimPrefix(n.operation, "HTTP "), " /.")
	if n.peer == "" || !isBare && !n.hasTwin {
		return nil
	}
	return []string{n.peer}
}
