package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

const day = 24 * time.Hour

var ann = "tokens: [{subject: ann, groups: [dev], sha256: " + strings.Repeat("ab", 32) + "}]"

// The beginnings of configurations. A file has the name of its key.
var (
	login      = map[string]string{"clew": "gateway: {tenants_file: tenants}\n", "tenants": "tenants: [{name: shop, " + ann + "}]"}
	twoTenants = map[string]string{"clew": "multitenancy: true\ngateway: {tenants_file: tenants}\n",
		"tenants": "tenants: [{name: shop, id: single-tenant, " + ann + "}, {name: bank, id: b1, " + ann + "}]"}
	noGateway = map[string]string{"clew": "log_level: info\n"}
	anyTenant = map[string]string{"clew": "multitenancy: true\n"}
	ofCluster = map[string]string{"clew": "target: distributor\nring: {enabled: true}\nstorage: {cluster_id: c}\n"}
)

// loaded returns a valid configuration: base with more keys, and with files, given as pairs of a name and a text.
func loaded(t *testing.T, base map[string]string, keys string, files ...string) *Config {
	t.Helper()
	dir := t.TempDir()
	files = append([]string{"clew", base["clew"] + keys, "tenants", base["tenants"]}, files...)
	for pair := range slices.Chunk(files, 2) {
		writeFile(t, filepath.Join(dir, pair[0]), pair[1])
	}
	o := Flags{File: filepath.Join(dir, "clew"), Sets: []string{"data_dir=" + filepath.Join(dir, "data")}}
	c, err := o.Load(pflag.NewFlagSet("", pflag.ContinueOnError))
	if err == nil {
		err = c.ValidateFiles()
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	os.MkdirAll(filepath.Dir(path), 0o700)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// wantWarnings compares the warnings of --verify-config with a part of each. "" stands for none.
func wantWarnings(t *testing.T, c *Config, parts ...string) {
	t.Helper()
	var out strings.Builder
	if err := c.Report(&out, MemoryLimit{}); err != nil {
		t.Fatal(err)
	}
	isOther := func(line string) bool { return !strings.HasPrefix(line, "warning: ") }
	got := slices.DeleteFunc(strings.Split(out.String(), "\n"), isOther)
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	if !slices.EqualFunc(got, parts, strings.Contains) {
		t.Errorf("warnings:\n%s\nwant %q", strings.Join(got, "\n"), parts)
	}
}

func TestLimitsUnderTheName(t *testing.T) {
	const named = "shop: {ingest: {drop_attributes: [span.password]}, query: {max_results: 7}, findings: {retention: %s}}\n"
	for name, base := range map[string]map[string]string{
		"login": login, "with a second tenant": twoTenants,
		"separate gateway": {"clew": ofCluster["clew"] + "ruler: {tenant_names: {single-tenant: shop}}\n"},
	} {
		t.Run(name, func(t *testing.T) {
			c := loaded(t, base, "limits: {file: limits}", "limits", fmt.Sprintf(named, "90d"))
			l := c.limitsFile().Of(tenant.Single)
			if got := fmt.Sprint(l.Ingest.DropAttributes, l.Query.MaxResults, l.Findings.Retention); got != "[span.password] 7 2160h0m0s" {
				t.Errorf("limits: %s", got)
			}
			if other := c.limitsFile().Of("b1"); other.Query.MaxResults != 0 {
				t.Error("another tenant has the limits too")
			}
			wantWarnings(t, c)
		})
	}
	c := loaded(t, login, "limits: {file: limits}", "limits", fmt.Sprintf(named, "1d")+
		"single-tenant: {ingest: {drop_attributes: [span.token]}, query: {max_results: 9, concurrency: 2}}")
	l := c.limitsFile().Of(tenant.Single)
	if got := fmt.Sprint(l.Ingest.DropAttributes, l.Query.MaxResults, l.Query.Concurrency, l.Findings.Retention); got != "[span.token span.password] 9 2 336h0m0s" {
		t.Errorf("limits under the name and the ID: %s", got)
	}
	wantWarnings(t, c, "shop: query.max_results does not apply", "shop: findings.retention does not apply")

	c = loaded(t, twoTenants, "limits: {file: limits}", "limits", fmt.Sprintf(named, "90d"),
		"tenants", "tenants: [{name: shop, id: single-tenant, "+ann+"}, {name: bank, id: shop, "+ann+"}]")
	if c.limitsFile().Of(tenant.Single).Query.MaxResults != 0 {
		t.Error("the ID of another tenant stands for single-tenant")
	}
}

func TestRetentionUnderTheNameDeletesNothing(t *testing.T) {
	const sooner = "tenant shop: the value does not apply, because it would delete stored data sooner: if you want that, write it under single-tenant"
	for _, test := range []struct {
		keys           string
		spans, rollups time.Duration
		bytes          int64
		warning        string
	}{
		{"tenant_retention: {shop: 90d}", 90 * day, 0, 0, ""},
		{"tenant_retention: {shop: 0s}", 0, 0, 0, ""},
		{"tenant_retention: {shop: 3d}", 14 * day, 0, 0, sooner},
		{"retention: 0s, tenant_retention: {shop: 90d}", 0, 0, 0, sooner},
		{"tenant_retention: {shop: 30d, single-tenant: 90d}", 90 * day, 0, 0, sooner},
		{"tenant_retention: {shop: 7d, single-tenant: 3d}", 7 * day, 0, 0, ""},
		{"tenant_rollup_retention: {shop: 400d}", 14 * day, 400 * day, 0, ""},
		{"rollup_retention: 400d, tenant_rollup_retention: {shop: 0s}", 14 * day, 400 * day, 0, sooner},
		{"tenant_retention_bytes: {shop: 1GiB}", 14 * day, 0, 0, sooner},
		{"retention_bytes: 2GiB, tenant_retention_bytes: {shop: 1GiB}", 14 * day, 0, 2 << 30, sooner},
		{"retention_bytes: 1GiB, tenant_retention_bytes: {shop: 2GiB}", 14 * day, 0, 2 << 30, ""},
		{"retention_bytes: 1GiB, tenant_retention_bytes: {shop: 0}", 14 * day, 0, 0, ""},
	} {
		t.Run(test.keys, func(t *testing.T) {
			c := loaded(t, login, "compactor: {"+test.keys+"}")
			k := &c.Compactor
			got := fmt.Sprint(k.RetentionOf(tenant.Single), k.RetentionOf(tenant.Single.Logs()), k.RollupRetentionOf(tenant.Single), k.RetentionBytesOf(tenant.Single))
			if want := fmt.Sprint(test.spans, test.spans, test.rollups, test.bytes); got != want {
				t.Errorf("spans, log records, rollups and bytes: %s, want %s", got, want)
			}
			wantWarnings(t, c, test.warning)
		})
	}
}

func TestRulesUnderTheNameDeleteNothing(t *testing.T) {
	const (
		failed  = `{name: errors, query: "{ status = error }", retention: 90d}`
		slow    = `{name: slow, query: "{ duration > 1s }", retention: 30d}`
		probes  = `{name: probes, query: "{ name = 'ping' }", retention: 1h}`
		limited = "tenant shop: its rules apply only where they keep traces longer"
	)
	for _, test := range []struct{ file, want, warning string }{
		{"tenants: {shop: [" + failed + "]}", "errors 90d", ""},
		{"tenants: {shop: [" + probes + "]}", "", limited},
		{"tenants: {shop: [" + probes + ", " + failed + "]}", "probes 14d errors 90d", limited},
		{"rules: [" + probes + "]\ntenants: {shop: [" + failed + "]}", "errors 90d", ""},
		{"rules: [" + failed + "]\ntenants: {shop: []}", "errors 90d", limited},
		{"rules: [" + failed + "]\ntenants: {shop: [" + slow + "]}", "errors 90d slow 30d", limited},
		{"tenants: {single-tenant: [" + probes + "], shop: [" + failed + "]}", "errors 90d probes 1h", limited},
	} {
		c := loaded(t, login, "compactor: {retention_rules_file: rules}", "rules", strings.ReplaceAll(test.file, "'", `\"`))
		var got []string
		for _, r := range c.Compactor.RulesOf(c.retentionFile(), tenant.Single) {
			got = append(got, r.Name, retention.Text(r.Retention))
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s gives %s, want %s", test.file, got, test.want)
		}
		wantWarnings(t, c, test.warning)
	}
}

func TestRenamedTenantKeepsItsSettings(t *testing.T) {
	c := loaded(t, login, "compactor: {tenant_retention: {shop: 90d}}\ningester: {recover_from_wal: [shop]}")
	if !slices.Contains(c.IngesterConfig().RecoverFromWAL, "single-tenant") {
		t.Error("recover_from_wal ignores the name")
	}
	for _, test := range []struct{ tenants, warning string }{
		{"tenants: [", ""},
		{"tenants: [{name: store, " + ann + "}]", "tenant shop is no longer the name in the gateway"},
	} {
		writeFile(t, c.Gateway.TenantsFile, test.tenants)
		if got := c.Compactor.RetentionOf(tenant.Single); got != 90*day {
			t.Errorf("with %s: retention %s", test.tenants, got)
		}
		wantWarnings(t, c, test.warning, test.warning)
	}
}

// settingsOfTenants has the keys and files with which each setting names the tenant NAME.
var settingsOfTenants = map[string][]string{
	"limits.file":                       {"limits: {file: f}", "f", "NAME: {}"},
	"compactor.tenant_retention":        {"compactor: {tenant_retention: {NAME: 90d}}"},
	"compactor.tenant_rollup_retention": {"compactor: {tenant_rollup_retention: {NAME: 90d}}"},
	"compactor.tenant_retention_bytes":  {"compactor: {tenant_retention_bytes: {NAME: 0}}"},
	"compactor.retention_rules_file":    {"compactor: {retention_rules_file: f}", "f", "tenants: {NAME: []}"},
	"ingester.recover_from_wal":         {"ingester: {recover_from_wal: [NAME, '*']}"},
	"distributor.packet_tenant":         {"distributor: {packet_tenant: NAME}"},
	"self_tracing.tenant":               {"self_tracing: {tenant: NAME}"},
	"ruler.tenant_names":                {"ruler: {tenant_names: {NAME: x}}"},
	"distributor.forward_file":          {"distributor: {forward_file: f}", "f", "targets: [{name: t, endpoint: 'http://127.0.0.1:1/v1/traces', tenants: [NAME]}]"},
	"remote_write.file":                 {"remote_write: {file: f}", "f", "targets: [{name: t, endpoint: 'http://127.0.0.1:1/w', tenants: [NAME, '*']}]"},
	"ruler.path":                        {"ruler: {path: d}", "d/NAME/notes.txt", ""},
	"ruler.receivers_file": {"ruler: {receivers_file: f}", "f",
		"receivers: [{name: r, webhook: {url: 'http://127.0.0.1:1/'}}]\nroutes: [{receivers: [r], tenants: [NAME, 'team-*']}]"},
}

func TestSettingsForTenantsThatCannotExist(t *testing.T) {
	needMultitenancy := []string{"distributor.forward_file", "remote_write.file", "ruler.path", "ruler.receivers_file"}
	for key, texts := range settingsOfTenants {
		try := func(base map[string]string, name, warning string) {
			t.Run(key+" "+name, func(t *testing.T) {
				with := strings.Split(strings.ReplaceAll(strings.Join(texts, "\x00"), "NAME", name), "\x00")
				if warning != "" {
					warning = key + ": tenant " + name + " " + warning
				}
				wantWarnings(t, loaded(t, base, with[0], with[1:]...), warning)
			})
		}
		try(anyTenant, "shpo", "")
		try(twoTenants, "b1", "")
		if !slices.Contains(needMultitenancy, key) {
			try(login, "shpo", "cannot exist without multitenancy")
			try(noGateway, "shop", "cannot exist without multitenancy")
			try(login, "single-tenant", "")
		}
		switch key {
		case "self_tracing.tenant", "ruler.tenant_names": // they bring their tenants into being
			continue
		case "ruler.path", "ruler.receivers_file":
			try(twoTenants, "bank", "")
		default:
			try(twoTenants, "bank", "is a name in the gateway, but this setting takes IDs: write b1")
		}
		try(twoTenants, "shpo", "is not in gateway.tenants_file")
		try(twoTenants, "clew", "")
	}
	wantWarnings(t, loaded(t, ofCluster, "limits: {file: f}", "f", "shop: {}"), "set ruler.tenant_names: {single-tenant: shop} in every process")
}

// A new key that names tenants needs a row in tenantSettings.
func TestEveryKeyOfTenantsIsChecked(t *testing.T) {
	c := Default()
	for _, f := range setting.Fields(&c) {
		isText := strings.Contains(f.Value.Type().String(), "string")
		if isText && strings.Contains(f.Key, "tenant") && settingsOfTenants[f.Key] == nil && f.Key != "gateway.tenants_file" {
			t.Errorf("%s is not tested", f.Key)
		}
	}
}

func TestRolesThatMatchNothing(t *testing.T) {
	const roles = "roles: [{name: r, resources: [traces, logs], tenants: [shop], permissions: [read]}]\n" +
		"roleBindings: [{name: b, roles: [r], subjects: [{kind: user, name: ann}, {kind: group, name: dev}]}]"
	base := map[string]string{"clew": "gateway: {tenants_file: tenants, rbac_file: rbac}\n", "tenants": login["tenants"]}
	for _, test := range []struct{ old, next, method, warning string }{
		{"", "", "", ""},
		{"[shop]", "[shpo]", "", `role "r": there is no tenant "shpo"`},
		{"[shop]", "[single-tenant]", "", "roles take names: write shop"},
		{"[shop]", "[]", "", `role "r": it grants nothing`},
		{"[read]", "[]", "", `role "r": it grants nothing`},
		{"traces,", "trace,", "", "add traces"},
		{"logs", "log", "", `there is no resource "log"`},
		{"roles: [{", "roles: [{name: spare, resources: [traces], tenants: [shop], permissions: [read]}, {", "", `role "spare": no role binding names it`},
		{"roleBindings: [", "roleBindings: [{name: nobody, roles: [r]}, ", "", `role binding "nobody": it grants nothing`},
		{"name: ann", "name: Ann", "", `has the user "Ann"`},
		{"kind: group", "kind: user", "", `has the user "dev"`},
		{"name: dev", "name: ops", "", `has the group "ops"`},
		{"name: dev", "name: ops", "oidc: {clientID: c, issuerURL: 'http://127.0.0.1:1'}", ""},
		{"", "", "opa: {url: 'http://127.0.0.1:1'}", `tenant "shop" ignores roles`},
	} {
		c := loaded(t, base, "", "rbac", strings.Replace(roles, test.old, test.next, 1), "tenants", "tenants: [{name: shop, "+ann+", "+test.method+"}]")
		wantWarnings(t, c, test.warning)
	}
}

func TestStoredTenantsThatNoLoginReaches(t *testing.T) {
	var stored []string
	for _, folder := range []string{"single-tenant", "single-tenant~logs", "clew", "b1", "gone~logs", "~rules"} {
		stored = append(stored, "data/store/"+folder+"/object", "")
	}
	wantWarnings(t, loaded(t, twoTenants, "", stored...), "tenant gone: give id: gone to the tenant that owns this data")
	wantWarnings(t, loaded(t, login, "", stored...), "id: b1 to the tenant that owns this data, if that has no other, and set multitenancy=true", "tenant gone")
	wantWarnings(t, loaded(t, login, "multitenancy: true", stored...), "tenant b1", "tenant gone", "id: single-tenant")
}

func TestAdviceOfMultitenancyKeepsTheData(t *testing.T) {
	refused := map[string]func(c *Config, file string){
		"tenants: [{name: a}, {name: b}]":                func(c *Config, file string) { c.Gateway.TenantsFile = file },
		"tenants: [{name: a, id: a}]":                    func(c *Config, file string) { c.Gateway.TenantsFile = file },
		settingsOfTenants["distributor.forward_file"][2]: func(c *Config, file string) { c.Distributor.ForwardFile = file },
		settingsOfTenants["remote_write.file"][2]:        func(c *Config, file string) { c.RemoteWrite.File = file },
		settingsOfTenants["ruler.receivers_file"][2]:     func(c *Config, file string) { c.Ruler.ReceiversFile = file },
	}
	for text, use := range refused {
		c := loaded(t, noGateway, "")
		file := filepath.Join(t.TempDir(), "file")
		writeFile(t, file, text)
		use(c, file)
		_, advice, _ := strings.Cut(fmt.Sprint(c.ValidateFiles()), "multitenancy=true")
		if !strings.Contains(advice, "id: single-tenant") {
			t.Errorf("%s: %v", text, c.ValidateFiles())
		}
	}
}
