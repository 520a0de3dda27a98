package bucket

import "testing"

func TestTenantOfKey(t *testing.T) {
	for key, want := range map[string]string{"acme/blocks/01/data.parquet": "acme", "acme/": "acme", "clew.json": "", "": ""} {
		if got := tenantOf(WithTenant(t.Context(), key)); got != want {
			t.Errorf("%q: tenant %q, want %q", key, got, want)
		}
	}
}
