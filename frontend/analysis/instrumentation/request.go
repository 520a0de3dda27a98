package instrumentation

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/semconv"
)

// request is what a CLIENT or SERVER span says about its request. Any field may be empty.
type request struct {
	host, port string
	method     string
	// target is the path of a URL, or the full name of a remote procedure.
	target string
	// peer is the name that a client gives to the service that it calls.
	peer string
}

// requestFields returns the fields that requestOf reads. host and port differ between clients and servers.
func requestFields(host, port semconv.Fact) string {
	return semconv.Fields(host, port, semconv.HTTPMethod, semconv.Target, semconv.RPCSystem, semconv.PeerService)
}

func requestOf(s *spans.Span, host, port semconv.Fact) request {
	r := request{method: strings.ToUpper(s.Text(semconv.HTTPMethod)), peer: s.Text(semconv.PeerService)}
	address := url.URL{Host: s.Text(host)}
	target, err := url.Parse(s.Text(semconv.Target))
	if err == nil {
		r.target = target.Path
		address.Host = cmp.Or(target.Host, address.Host)
	}
	if s.Text(semconv.RPCSystem) != "" { // the span has the procedure's name, and the path of gRPC is the same
		r.target = "/" + strings.TrimPrefix(strings.TrimPrefix(s.Name, "grpc."), "/")
	}
	r.host, r.port = strings.ToLower(address.Hostname()), address.Port()
	for _, name := range port {
		r.port = cmp.Or(r.port, s.AsText(name))
	}
	return r
}

func differ(a, b string) bool { return a != "" && b != "" && a != b }

// addresses reports whether a client names a service, or the address at which that service got a request.
func (r *request) addresses(service string, served *request) bool {
	label, _, _ := strings.Cut(r.host, ".")
	if strings.EqualFold(r.peer, service) || strings.EqualFold(label, service) || strings.EqualFold(r.host, service) {
		return true
	}
	return r.host != "" && r.host == served.host && !differ(r.port, served.port)
}

// mayBe reports whether a client's request may be the one that a service got: something speaks for it, and nothing
// against it.
func (r *request) mayBe(service string, served *request) bool {
	if differ(r.target, served.target) || differ(r.method, served.method) {
		return false
	}
	return r.target != "" && r.target == served.target || r.addresses(service, served)
}
