package chart

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	"sigs.k8s.io/yaml"
)

// clew is the program, built for these tests.
var clew = sync.OnceValues(func() (string, error) {
	bin, err := filepath.Abs("../../build/clew")
	if err != nil {
		return "", err
	}
	cmd := exec.Command("go", "build", "-o", bin, "./cmd/clew")
	cmd.Dir, cmd.Stderr = "../..", os.Stderr
	return bin, cmd.Run()
})

// TestSchema holds values.schema.json against schema.yaml and the keys that Clew has.
func TestSchema(t *testing.T) {
	text, err := os.ReadFile("schema.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var schema map[string]any
	if err := yaml.Unmarshal(text, &schema); err != nil {
		t.Fatal(err)
	}
	bin, err := clew()
	if err != nil {
		t.Fatal("build clew:", err)
	}
	out, err := exec.Command(bin, "config", "--output", "json").Output()
	if err != nil {
		t.Fatal("clew config:", err)
	}
	var config map[string]any
	if err := json.Unmarshal(out, &config); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"target", "data_dir", "listen_host", "ports"} { // which the chart has
		if _, ok := config[key]; !ok {
			t.Errorf("there is no key %s any more", key)
		}
		delete(config, key)
	}
	schema["definitions"].(map[string]any)["config"] = keys(config)
	got, err := json.MarshalIndent(schema, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	golden(t, source+"/values.schema.json", string(got)+"\n")
}

// keys is the schema of a configuration with the same keys. A value may be an environment
// variable, so it may always be text; clew itself is stricter.
func keys(value any) map[string]any {
	switch v := value.(type) {
	case map[string]any:
		if len(v) == 0 {
			return map[string]any{"type": "object"}
		}
		properties := map[string]any{}
		for key, value := range v {
			properties[key] = keys(value)
		}
		return map[string]any{"type": "object", "additionalProperties": false, "properties": properties}
	case []any, nil:
		return map[string]any{"type": "array"}
	case bool:
		return map[string]any{"type": []string{"boolean", "string"}}
	default:
		return map[string]any{"type": []string{"string", "number"}}
	}
}

// TestRefused has values that are wrong, and what helm must say of them.
func TestRefused(t *testing.T) {
	c := load(t)
	bucket := "storage: {s3: {secretName: bucket}}\n"
	gateway := bucket + "multitenancy: true\ngateway: {enabled: true, secretName: tenants}\n"
	var said strings.Builder
	secure := bucket + "ring: {keySecret: {name: gossip}}\ntls: {secretName: certificates}\n"
	for _, tt := range []struct{ name, values, says string }{
		{"a misspelt key", bucket + "distributer: {replicas: 2}", "'distributer' not allowed"},
		{"a misspelt key of a component", bucket + "querier: {replica: 2}", "'replica' not allowed"},
		{"a misspelt key of pods", bucket + "pods: {nodeSelectors: {}}", "'nodeSelectors' not allowed"},
		{"a misspelt key of the configuration", bucket + "config: {ingester: {max_live_byte: 1GiB}}", "'max_live_byte' not allowed"},
		{"a misspelt key of a component's configuration", bucket + "ingester: {config: {ingestr: {}}}", "'ingestr' not allowed"},
		{"a misspelt limit", bucket + "tenantLimits: {acme: {ingest: {rate: 1MB}}}", "'rate' not allowed"},
		{"a key of the configuration that is the chart's", bucket + "config: {ports: {tempo: 80}}", "'ports' not allowed"},
		{"autoscaling of what keeps something", bucket + "ingester: {autoscaling: {enabled: true}}", "'autoscaling' not allowed"},
		{"a size that does not exist", bucket + "size: huge", "'demo', 'small', 'medium', 'large'"},
		{"a traffic distribution that does not exist", bucket + "distributor: {service: {trafficDistribution: PreferZone}}", "'PreferClose', 'PreferSameZone', 'PreferSameNode'"},
		{"text for a number", bucket + "querier: {replicas: two}", "got string, want integer"},
		{"a section of the configuration that is none", bucket + "config: {ingester: 1GiB}", "got string, want object"},
		{"memory without a unit that exists", bucket + "querier: {resources: {limits: {memory: 2GB}}}", "'2GB' does not match"},

		{"a cluster without a bucket", "{}", "storage.s3: the pods of a cluster share"},
		{"two buckets", "storage: {s3: {bucket: b}, gcs: {bucket: b}}", "storage: gcs and s3 each name a bucket"},
		{"a container without an account", "storage: {azure: {container: traces}}", "storage.azure.accountName: "},
		{"a role without a name", "storage: {s3: {bucket: b, webIdentity: {enabled: true}}}", "storage.s3.webIdentity.roleARN: "},
		{"two tenants without multitenancy", bucket + "gateway: {enabled: true, tenants: [{name: a}, {name: b}]}", "multitenancy: "},
		{"an ID without multitenancy", bucket + "gateway: {enabled: true, tenants: [{name: a, id: a}]}", "multitenancy: "},
		{"senders that could query", "mode: single\nnetworkPolicy: {enabled: true, senders: [{podSelector: {}}]}\nconfig: {frontend: {zipkin_queries: true}}", "networkPolicy.senders: "},
		{"a gateway for nobody", bucket + "multitenancy: true\ngateway: {enabled: true}", "gateway.tenants: "},
		{"a gateway that may not ask", bucket + "multitenancy: true\ngateway: {enabled: true, tenants: [{name: dev, tokenReview: {}}]}", "gateway.authDelegator: tenant dev has tokenReview"},
		{"tls of nothing", "mode: single\ntls: {secretName: certificates}", "tls: it encrypts traffic between components"},
		{"tls without a key of gossip", bucket + "tls: {secretName: certificates}", "ring.keySecret.name: "},
		{"tls but for clients", gateway + "ring: {keySecret: {name: gossip}}\ntls: {secretName: certificates}", "gateway.tls: "},
		{"a way in that ends at closed doors", secure + "ingress: {enabled: true, host: clew.example.com}", "gateway.enabled: "},
		{"an ingress without a host", bucket + "ingress: {enabled: true}", "ingress.host: "},
		{"a route without a gateway", bucket + "httpRoute: {enabled: true}", "httpRoute.parentRefs: "},
		{"metrics for nobody", bucket + "networkPolicy: {enabled: true}\nmonitoring: {serviceMonitor: {enabled: true}}", "networkPolicy.monitoring: "},
		{"a data source around the login", gateway + "monitoring: {datasource: {enabled: true, tenant: a}}", "networkPolicy.queryWithoutLogin: "},
		{"a way in without a login", bucket + "route: {enabled: true}", "anyone who reaches the route could read all traces"},
		{"a variable that is not set", bucket + "gateway: {enabled: true, tenants: [{name: a, oidc: {clientSecret: 'x${Y}z'}}]}", "the pods have no variable for ${Y} in gateway: add it to gateway.env"},
		{"a data source for no tenant", bucket + "multitenancy: true\nmonitoring: {datasource: {enabled: true}}", "monitoring.datasource.tenant: "},
		{"a data source that is not let in", secure + "monitoring: {datasource: {enabled: true}}", "monitoring.datasource: "},
		{"receivers without routes", bucket + "notifications: {receivers: [{name: a}]}", "notifications: "},
		{"targets in two places", bucket + "remoteWrite: {targets: [{name: a}], secretName: targets}", "remoteWrite: "},
		{"rules without a name", bucket + "rules: {groups: []}", "got array, want "},
		{"a console without the service CA", gateway + "openshiftConsole: {enabled: true}", "openshiftConsole: the console calls"},
		{"a console without tenants", bucket + "multitenancy: true\ngateway: {enabled: true, secretName: tenants, tls: {openshift: true}}\nopenshiftConsole: {enabled: true}", "openshiftConsole.tenants: "},
		{"a volume without a unit", bucket + "ingester: {persistence: {size: 60}}", "ingester.persistence.size: 60 is less than a MiB"},
		{"a volume of thousandths", bucket + "ingester: {persistence: {size: 60m}}", "ingester.persistence.size: 60m is less than a MiB"},
		{"fewer pods at most than at least", bucket + "querier: {autoscaling: {enabled: true, minReplicas: 5, maxReplicas: 3}}", "minReplicas of querier.autoscaling is 5"},
		{"a tag that loses its zero", bucket + "image: {tag: 1.10}", "put the value of image.tag in quotes"},
		{"a tag that is rounded", bucket + "image: {tag: 20261230093000123}", "put the value of image.tag in quotes"},
		{"a commit that looks like a number", bucket + "image: {tag: 1234e56}", "put the value of image.tag in quotes"},
		{"a zone that loses its zero", bucket + "ingester: {zones: [{name: a}, {name: 1.10}]}", "put the value of ingester.zones[1].name in quotes"},
		{"a zone that is no label", bucket + "ingester: {zones: [{name: a}, {name: 'b c'}]}", "'b c' does not match"},
		{"zones of one StatefulSet", bucket + "ingester: {zones: [{name: eu-1}, {name: EU_1}]}", "ingester.zones: the names must differ"},
		{"a block format that is not written", bucket + "config: {storage: {block_format: 6}}", "config.storage.block_format: formats before 7"},
		{"zones for no quorum", bucket + "ingester: {zones: [{name: a}]}", "config.ring.replication_factor=3 ingesters in 1 zones"},
		{"ingesters for no quorum", bucket + "ingester: {replicas: 1}", "config.ring.replication_factor=3 ingesters in 1 zones"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			values, err := chartutil.ReadValues([]byte(tt.values))
			if err != nil {
				t.Fatal(err)
			}
			_, _, err = render(c, values)
			if err == nil || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("helm says %v, want %q", err, tt.says)
			}
			fmt.Fprintln(&said, err)
		})
	}
	for _, u := range upgrades {
		_, err := u.render(t)
		fmt.Fprintln(&said, err)
	}
	checks, err := os.ReadFile(source + "/templates/_check.tpl")
	if err != nil {
		t.Fatal(err)
	}
	fails := regexp.MustCompile(`fail \(?(?:printf )?"([^"%]+)`).FindAllStringSubmatch(string(checks), -1)
	if len(fails) != strings.Count(string(checks), "{{- fail ") {
		t.Error("not all checks were found")
	}
	for _, m := range fails {
		if !strings.Contains(said.String(), m[1]) {
			t.Errorf("no values above are refused with %q", m[1])
		}
	}
}

// TestValues finds keys of schema.yaml that values.yaml does not tell of.
func TestValues(t *testing.T) {
	text, err := os.ReadFile(source + "/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var schema struct {
		Properties map[string]struct{ Properties map[string]any }
	}
	file, err := os.ReadFile("schema.yaml")
	if err == nil {
		err = yaml.Unmarshal(file, &schema)
	}
	if err != nil || len(schema.Properties) == 0 {
		t.Fatal("no schema", err)
	}
	words := regexp.MustCompile(`\w+`).FindAllString(string(text), -1)
	for key, section := range schema.Properties {
		names := []string{key}
		for name := range section.Properties {
			names = append(names, name)
		}
		for _, name := range names {
			if name != "global" && !slices.Contains(words, name) {
				t.Errorf("values.yaml says nothing of %s in %s", name, key)
			}
		}
	}
}
