package config

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/ring"
)

// TestTLSIsWhole covers configurations that would leave a connection unencrypted.
func TestTLSIsWhole(t *testing.T) {
	for says, change := range map[string]func(*Config){
		"tls.ca_file":           func(c *Config) { c.TLS.CAFile = "" },
		"ring.keys":             func(c *Config) { c.Ring.Enabled = true },
		"gateway.tls.cert_file": func(c *Config) { c.Gateway.TenantsFile = "x" },
	} {
		c := new(Default())
		c.ListenHost, c.TLS = "0.0.0.0", TLS{CertFile: "c", KeyFile: "k", CAFile: "a"}
		change(c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %s in it", err, says)
		}
		if errs := c.checkTLS(ring.Distributor); says == "gateway.tls.cert_file" && len(errs) > 0 {
			t.Errorf("a process without a gateway: %v", errs)
		}
	}
}
