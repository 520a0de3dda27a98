package config

import (
	"fmt"
	"net"
	"path"
	"strings"
)

// OpenPorts has the numbers of the ports that a process has opened, by their keys, such as ports.jaeger.
type OpenPorts map[string]string

// Directions say where a process that has started is reached.
type Directions struct {
	// UI and OTLPHTTP are URLs, and OTLPGRPC is host:port. They are empty if the process does not serve them.
	UI, OTLPHTTP, OTLPGRPC string
	// Ops is the URL of the port with /status and /ready, which every process has.
	Ops string
}

// Directions returns the addresses that users need. They are the gateway's, if the process has one. Without
// multitenancy, senders keep the ports that need no header, unless those are closed.
func (c *Config) Directions(open OpenPorts) Directions {
	scheme := "http://"
	if c.TLS.CertFile != "" && !Loopback(c.ListenHost) {
		scheme = "https://"
	}
	address := func(before, host, key, after string) string {
		if open[key] == "" {
			return ""
		}
		return before + net.JoinHostPort(reachable(host), open[key]) + strings.TrimSuffix(after, "/")
	}
	d := Directions{
		UI:       address(scheme, c.ListenHost, "ports.jaeger", path.Clean(c.UI.BasePath)),
		OTLPHTTP: address(scheme, c.ListenHost, "ports.otlp_http", ""),
		OTLPGRPC: address("", c.ListenHost, "ports.otlp_grpc", ""),
		Ops:      address(scheme, c.ListenHost, "ports.tempo", ""),
	}
	if !c.hasGateway() {
		return d
	}
	d.Ops = address(scheme, c.ListenHost, "ports.gateway_internal", "")
	scheme = "http://"
	if c.Gateway.TLS.CertFile != "" {
		scheme = "https://"
	}
	d.UI = address(scheme, c.GatewayHost(), "ports.gateway", path.Join("/", c.Gateway.BasePath))
	if !c.Multitenancy && d.OTLPHTTP != "" && !c.closesReceivers() {
		return d
	}
	name := "{tenant}"
	if all := c.gatewayTenants(); len(all) == 1 {
		name = all[0].Name
	}
	d.OTLPHTTP = address(scheme, c.GatewayHost(), "ports.gateway", c.tenantPath(name))
	d.OTLPGRPC = address("", c.GatewayHost(), "ports.gateway_grpc", "")
	return d
}

// reachable returns a name under which a listener is reached from its own machine.
func reachable(host string) string {
	if host == "127.0.0.1" || net.ParseIP(host).IsUnspecified() {
		return "localhost"
	}
	return host
}

// String returns the two lines that end the output of a start.
func (d Directions) String() string {
	open := d.UI
	if open == "" {
		open = d.Ops + "/status (the UI is on a frontend)"
	}
	send := fmt.Sprintf("%s (HTTP) or %s (gRPC)", d.OTLPHTTP, d.OTLPGRPC)
	if d.OTLPHTTP == "" {
		send = "a distributor (this process is none)"
	}
	return fmt.Sprintf("Open          %s\nSend OTLP to  %s\n", open, send)
}
