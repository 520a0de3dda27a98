package config

import "testing"

func TestDirections(t *testing.T) {
	all := OpenPorts{"ports.jaeger": "1", "ports.otlp_http": "2", "ports.otlp_grpc": "3", "ports.tempo": "4"}
	gateway := OpenPorts{"ports.gateway": "5", "ports.gateway_grpc": "6", "ports.gateway_internal": "7"}
	for name, test := range map[string]struct {
		change     func(*Config)
		ports      OpenPorts
		open, send string
	}{
		"default": {func(*Config) {}, all, "http://localhost:1", "http://localhost:2 (HTTP) or localhost:3 (gRPC)"},
		"all addresses and a prefix": {
			func(c *Config) { c.ListenHost, c.UI.BasePath = "0.0.0.0", "/clew/" }, all,
			"http://localhost:1/clew", "http://localhost:2 (HTTP) or localhost:3 (gRPC)",
		},
		"TLS and IPv6": {
			func(c *Config) { c.ListenHost, c.TLS.CertFile = "fd00::1", "cert.pem" }, all,
			"https://[fd00::1]:1", "https://[fd00::1]:2 (HTTP) or [fd00::1]:3 (gRPC)",
		},
		"ingester": {
			func(c *Config) { c.Target = "ingester" }, OpenPorts{"ports.tempo": "4"},
			"http://localhost:4/status (the UI is on a frontend)", "a distributor (this process is none)",
		},
		"gateway": {
			func(c *Config) { c.Gateway.TenantsFile, c.Gateway.TLS.CertFile = "tenants.yaml", "cert.pem" }, gateway,
			"https://localhost:5", "https://localhost:5/api/traces/v1/{tenant} (HTTP) or localhost:6 (gRPC)",
		},
	} {
		c := Default()
		test.change(&c)
		got, want := c.Directions(test.ports).String(), "Open          "+test.open+"\nSend OTLP to  "+test.send+"\n"
		if got != want {
			t.Errorf("%s:\n%swant\n%s", name, got, want)
		}
	}
}
