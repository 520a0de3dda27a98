package fromtempo

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strings"
)

// listen makes Clew listen on the same address as Tempo.
func (c *converter) listen() {
	const key = "server.http_listen_address"
	c.set("listen_host", key, cmp.Or(c.tempo[key], "0.0.0.0")) // Tempo's default
}

const receivers = "distributor.receivers"

// receiverPort pairs a Tempo receiver with the equivalent Clew port.
type receiverPort struct{ receiver, port string }

// receiverPorts lists the supported receivers. Clew can disable all of these ports except OTLP's.
var receiverPorts = []receiverPort{
	{"otlp.protocols.grpc", "ports.otlp_grpc"},
	{"otlp.protocols.http", "ports.otlp_http"},
	{"jaeger.protocols.grpc", "ports.jaeger_grpc"},
	{"jaeger.protocols.thrift_http", "ports.jaeger_http"},
	{"jaeger.protocols.thrift_compact", "ports.jaeger_compact"},
	{"jaeger.protocols.thrift_binary", "ports.jaeger_binary"},
	{"zipkin", "ports.zipkin"},
}

// receivers enables exactly the receiver ports that Tempo had enabled. If none are configured, both Tempo
// and Clew enable all of them.
func (c *converter) receivers() {
	if c.receiverSettings == nil {
		return
	}
	known := map[string]bool{"otlp": true, "jaeger": true, "zipkin": true}
	for _, name := range slices.Sorted(maps.Keys(c.receiverSettings)) {
		if !known[name] {
			c.note(receivers+"."+name, "Clew accepts the OTLP, Jaeger and Zipkin formats: for others, put an OpenTelemetry Collector in front of it")
		}
	}
	for _, d := range receiverPorts {
		settings, open := find(c.receiverSettings, d.receiver)
		switch {
		case open:
			c.open(d, settings)
		case !strings.HasPrefix(d.receiver, "otlp"): // OTLP is always there
			c.set(d.port, receivers, "-1")
		}
	}
	for _, port := range []string{"ports.sampling_http", "ports.sampling_grpc"} { // Tempo has none
		c.set(port, receivers, "-1")
	}
}

// find returns the map at a dotted path. A key without a value counts as present.
func find(m map[string]any, path string) (settings map[string]any, ok bool) {
	for name := range strings.SplitSeq(path, ".") {
		v, there := m[name]
		if !there {
			return nil, false
		}
		m, _ = v.(map[string]any)
	}
	return m, true
}

// open converts the settings of one receiver.
func (c *converter) open(d receiverPort, settings map[string]any) {
	at := receivers + "." + d.receiver
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		key, v := at+"."+name, settings[name]
		switch {
		case empty(v):
		case name == "endpoint":
			c.endpoint(d, key, v)
		case name == "cors" && d.port == "ports.otlp_http":
			cors, _ := v.(map[string]any)
			if list, ok := texts(cors["allowed_origins"]); ok {
				c.result.Settings["distributor.cors_allowed_origins"] = Setting{From: key + ".allowed_origins", List: list}
			}
		case name == "tls":
			c.note(key, "clients that need TLS send to the gateway (gateway.tls), or to a proxy")
		case name == "max_recv_msg_size_mib", name == "max_request_body_size":
			c.note(key, "distributor.max_request_bytes limits the request size on all ports")
		default:
			c.note(key, "Clew's receivers need no such setting")
		}
	}
}

func (c *converter) endpoint(d receiverPort, key string, v any) {
	s, _ := text(v)
	host, port, err := net.SplitHostPort(s)
	if err != nil {
		c.note(key, "is no host:port")
		return
	}
	c.set(d.port, key, port)
	if plainHost(host) != plainHost(c.result.Settings["listen_host"].Text) {
		c.note(key, "all ports listen on listen_host; only the gateway's ports can use another address, gateway.listen_host")
	}
}

// plainHost normalizes a listen address, so that equivalent spellings compare equal.
func plainHost(host string) string {
	switch host {
	case "", "::":
		return "0.0.0.0"
	case "localhost", "::1":
		return "127.0.0.1"
	}
	return host
}
