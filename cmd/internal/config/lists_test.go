package config

import (
	"strings"
	"testing"
)

func TestListsThatWouldHideNothingAreRefused(t *testing.T) {
	const drops = ": {ingest: {drop_attributes: [.password]}}\n"
	for _, test := range []struct {
		base          map[string]string
		file, refusal string
	}{
		{noGateway, "acme" + drops, "tenant acme cannot exist without multitenancy"},
		{noGateway, "acme: {ingest: {keep_attributes: [span.a]}}", "tenant acme cannot exist without multitenancy"},
		{noGateway, "acme: {logs: {mode: disabled}}", "tenant acme cannot exist without multitenancy"},
		{noGateway, `"*": {ingest: {keep_attributes: [span.a, span.b]}}` + "\nsingle-tenant: {ingest: {keep_attributes: [span.a]}}\nacme: {query: {max_results: 7}}", ""},
		{login, "shpo: {ingest: {hash_attributes: [span.a]}}", "the only tenant is named shop"},
		{twoTenants, "bank" + drops, "write b1"},
		{twoTenants, "bank" + drops + "b1" + drops, ""},
		{twoTenants, "shop" + drops, ""},
		{twoTenants, "without-login" + drops, ""},
		{anyTenant, "acme" + drops, ""},
		{noGateway, "single-tenant" + drops, ""},
		{noGateway, `"*"` + drops + "acme: {query: {max_results: 7}}", ""},
	} {
		c := loaded(t, test.base, "limits: {file: f, hash_key: "+strings.Repeat("k", 32)+"}", "f", "{}")
		writeFile(t, c.Limits.File, test.file)
		err := c.ValidateFiles()
		if (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("%s with %s: %v, want %q", test.base["clew"], test.file, err, test.refusal)
		}
	}
}
