package errorkind

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// Callee has what a span says about the other end of its call. See CalleeValue.
type Callee [naming.NumAttributes]string

var (
	// CalleeNames are the attributes that name most peers. They are those of the service graph.
	CalleeNames = []naming.Attribute{naming.PeerService, naming.Address}
	// CalleeDetails matter only to a span for which NeedsDetails is true.
	CalleeDetails = slices.Concat(logicalNames, []naming.Attribute{naming.URLHost, naming.NetworkAddress, naming.Port, naming.Upstream, naming.DataSource})

	// logicalNames stand for a peer that has no address but a local one, in order of preference.
	logicalNames = []naming.Attribute{naming.RPCService, naming.Database, naming.DialectDatabase, naming.DatabaseSystem, naming.MessagingSystem}
)

// CalleeValue returns the text of an attribute for a Callee, or "" if the next of its keys must be tried.
func CalleeValue(a naming.Attribute, v storage.Value) string {
	if a == naming.Port && v.Type != storage.Int { // a group's query compares it with a number
		return ""
	}
	return naming.Attributes[a].Parse(v)
}

// peer is the other end of a failed call.
type peer struct {
	name string
	// called tells apart the peers of which only the same port is known. It is a part of the span's operation.
	called string
	// by says where the name was found, and is is the TraceQL condition for it. The other fields determine is.
	by, is string
	// value is the text of the attribute, if that is only a part of name.
	value string
}

// IsCall reports whether the span is a call to a peer.
func (s *Span) IsCall() bool {
	return s.Kind == ptrace.SpanKindClient || s.Kind == ptrace.SpanKindProducer
}

// NeedsDetails reports whether the span is a call whose peer CalleeNames do not name.
func (s *Span) NeedsDetails() bool {
	host, _ := naming.SplitPort(s.Callee[naming.Address])
	return s.IsCall() && s.Callee[naming.PeerService] == "" && !isHostName(host)
}

// peerOf returns the peer of an error, without its condition.
func (s *Span) peerOf(message string) peer {
	p := s.lastingPeer(message)
	switch p.by {
	case "":
		return s.localPeer(message)
	case byDatabase, bySystem:
		return s.withLocalDatabase(p)
	}
	return p
}

// lastingPeer returns a peer whose name is likely to outlast its restart. Attributes come first, because many messages name
// no peer, such as those of most timeouts.
func (s *Span) lastingPeer(message string) peer {
	var p peer
	switch {
	case s.IsCall():
		p = s.calledPeer(message)
	case s.Kind == ptrace.SpanKindServer || s.Kind == ptrace.SpanKindConsumer: // the address is its own
	case IsAboutNetwork(message): // as in the span of a DNS lookup or a TCP connect
		p = s.namedPeer()
	}
	if p.name == "" {
		p = peer{name: peerInMessage(message), by: byMessage}
	}
	if p.name == "" {
		return peer{}
	}
	p.name = Clip(p.name, MaxText)
	if s.IsCall() && strings.HasPrefix(p.name, anyAddress) {
		p.called = Clip(calledPart(s.Operation), MaxText)
	}
	return p
}

var (
	httpMethods = setOf("HTTP GET HEAD POST PUT PATCH DELETE OPTIONS CONNECT")
	// commonSegment matches the segments that the paths of many services begin with.
	commonSegment = regexp.MustCompile(`^(?:|api|rest|v\d+|[{:*].*)$`)
)

// calledPart returns the part of an operation that is likely to be the same for all calls to one peer: the service
// of a procedure, or the first segment of a path that says something. It returns "" for a bare HTTP method.
func calledPart(operation string) string {
	for {
		word, rest, _ := strings.Cut(operation, " ")
		if !httpMethods[word] {
			break
		}
		operation = rest
	}
	for segment := range strings.SplitSeq(operation, "/") {
		if !commonSegment.MatchString(segment) && !strings.HasSuffix(segment, ":") { // a URL's scheme
			return template(segment)
		}
	}
	return ""
}

// The values of peer.by, besides the first key of an attribute that is compared as a whole. They are in group IDs.
const (
	byMessage     = "message"
	byAddress     = "address"
	byURL         = "URL"
	byUpstream    = "upstream"
	byDataSource  = "data source"
	bySocket      = "socket"
	byPort        = "port"
	byAddressPort = "port in address"
	byURLPort     = "port in URL"
)

func (s *Span) namedPeer() peer {
	if name := s.Callee[naming.PeerService]; name != "" {
		return peer{name: name, by: keyOf(naming.PeerService)}
	}
	if host, port := naming.SplitPort(s.Callee[naming.Address]); isHostName(host) {
		return peer{name: withPort(host, port), by: byAddress}
	}
	return peer{}
}

// calledPeer tells apart the peers that are different nodes of the service graph. The address of the socket comes
// last, because it is often only what a name was resolved to.
func (s *Span) calledPeer(message string) peer {
	if !s.NeedsDetails() {
		return s.namedPeer()
	}
	address, by, byItsPort := s.Callee[naming.Address], byAddress, byAddressPort
	if p := s.indirectPeer(); address == "" && p.name != "" {
		return p
	}
	if address == "" {
		address, by, byItsPort = s.Callee[naming.URLHost], byURL, byURLPort
	}
	host, port := naming.SplitPort(address)
	if isHostName(host) {
		return peer{name: host, by: by}
	}
	if isRemoteIP(host) {
		return peer{name: s.nameOfIP(address, message), by: by}
	}
	for _, a := range logicalNames {
		if name := s.Callee[a]; name != "" && !isDigit(name[0]) { // Redis numbers its databases
			return peer{name: name, by: keyOf(a)}
		}
	}
	if socket := s.Callee[naming.NetworkAddress]; address == "" && isRemoteIP(socket) {
		return peer{name: s.nameOfIP(socket, message), by: bySocket}
	}
	if port == "" {
		port, byItsPort = s.Callee[naming.Port], byPort
	}
	return peer{name: nameByPort(host, port), by: byItsPort}
}

// indirectPeer returns the callee that a proxy has chosen, or the host in a connection string.
func (s *Span) indirectPeer() peer {
	switch c := &s.Callee; {
	case naming.PrefersUpstream(c[naming.Upstream], c[naming.URLHost]):
		return peer{name: c[naming.Upstream], by: byUpstream}
	case c[naming.Database] == "":
		return peer{name: c[naming.DataSource], by: byDataSource}
	}
	return peer{}
}

// nameOfIP adds the port to an IP address, because one machine may run many servers.
func (s *Span) nameOfIP(address, message string) string {
	host, port := naming.SplitPort(address)
	port = cmp.Or(port, s.Callee[naming.Port])
	if port == "" {
		_, port = naming.SplitPort(peerInMessage(message))
	}
	return withPort(strings.Trim(host, "[]"), port)
}

func keyOf(a naming.Attribute) string { return naming.Attributes[a].Keys[0] }

// withCondition completes a peer. field is the TraceQL field of the error's message.
func (p peer) withCondition(field string) peer {
	host, port := naming.SplitPort(p.name)
	pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.Trim(host, "[]")), regexp.QuoteMeta(Gap), ".*")
	if strings.Contains(host, ":") { // IPv6
		pattern = `\[?` + pattern + `\]?`
	}
	switch p.by {
	case "":
	case byMessage:
		if port != "" {
			pattern = `\b` + port + `\b`
		}
		p.is = field + fits(".*"+pattern+".*")
	case byAddress:
		p.is = anyKey(naming.Address, fits(pattern+"(:"+cmp.Or(port, "[0-9]+")+")?"))
	case bySocket:
		p.is = anyKey(naming.NetworkAddress, fits(pattern))
	case byURL:
		p.is = anyKey(naming.URLHost, fits("(?i:.*[/@]"+pattern+"([:/?#].*)?)"))
	case byUpstream:
		p.is = anyKey(naming.Upstream, fits(dialect.CalleePattern(regexp.QuoteMeta(p.name))))
	case byDataSource:
		p.is = anyKey(naming.DataSource, fits(naming.DataSourcePattern(pattern)))
	case byPort:
		p.is = anyKey(naming.Port, " = "+port)
	case byAddressPort:
		p.is = anyKey(naming.Address, fits(".*:"+port))
	case byURLPort:
		p.is = anyKey(naming.URLHost, fits(".*:"+port+"([/?#].*)?"))
	default:
		for a := range naming.NumAttributes {
			if keyOf(a) == p.by {
				p.is = anyKey(a, matches("", cmp.Or(p.value, p.name)))
			}
		}
	}
	if p.called != "" {
		p.is = And(p.is, matches("span:operation", Gap+p.called+Gap))
	}
	return p
}

func fits(pattern string) string { return " =~ " + strconv.Quote(pattern) }

// anyKey returns the condition that a comparison holds for an attribute under any of its keys.
func anyKey(a naming.Attribute, comparison string) string {
	return "(span." + strings.Join(naming.Attributes[a].Keys, comparison+" || span.") + comparison + ")"
}
