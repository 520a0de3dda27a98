package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

func TestAddressesOfASingleTenant(t *testing.T) {
	c := Default()
	c.Gateway.BasePath = "/clew"
	c.Gateway.TenantsFile = filepath.Join(t.TempDir(), "tenants.yaml")
	if err := os.WriteFile(c.Gateway.TenantsFile, []byte("tenants: [{name: shop}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	rules := c.RulerConfig()
	if got := rules.UIOf(tenant.Single); got != "http://127.0.0.1:8080/clew/api/traces/v1/shop" {
		t.Errorf("alerts link to %s", got)
	}
	for multitenancy, want := range map[bool]string{false: "http://localhost:2", true: "http://localhost:1/clew/api/traces/v1/shop"} {
		c.Multitenancy = multitenancy
		d := c.Directions(OpenPorts{"ports.gateway": "1", "ports.otlp_http": "2"})
		if d.UI != "http://localhost:1/clew" || d.OTLPHTTP != want {
			t.Errorf("multitenancy %t: %+v", multitenancy, d)
		}
	}
}
