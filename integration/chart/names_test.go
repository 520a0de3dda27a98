package chart

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/strvals"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// TestNumbersAsNames checks that a name made of digits gives the same objects from --set as when it is quoted.
func TestNumbersAsNames(t *testing.T) {
	t.Parallel()
	c := load(t)
	for _, settings := range []string{
		"image.tag=N,storage.s3.bucket=N,storage.s3.region=N,storage.prefix=N,storage.clusterID=N",
		"storage.gcs.bucket=N,ingester.zones[0].name=N,ingester.zones[0].nodeSelector.rack=N,ingester.zones[1].name=b",
		"storage.azure.container=N,storage.azure.accountName=N,pods.labels.build=N,querier.annotations.build=N,serviceAccount.annotations.account=N",
		"storage.s3.secretName=N,storage.s3.caConfigMap=N,ring.keySecret.name=N,ring.keySecret.key=N,tls.secretName=N,monitoring.serviceMonitor.enabled=true",
		"storage.azure.secretName=N,nameOverride=N,pods.env[0].name=BUILD,pods.env[0].value=N,pods.tolerations[0].key=rack,pods.tolerations[0].value=N",
		"storage.gcs.secretName=N,pods.priorityClassName=N,ingester.persistence.storageClassName=N,frontend.publishWithoutLogin=true,ingress.enabled=true,ingress.host=a,ingress.className=N,ingress.tlsSecretName=N",
		"mode=single,multitenancy=true,gateway.enabled=true,gateway.tenants[0].name=N,gateway.tenants[0].id=N,monitoring.datasource.enabled=true,monitoring.datasource.tenant=N,networkPolicy.enabled=false",
		"mode=single,gateway.enabled=true,gateway.tenants[0].name=a,gateway.tenants[0].oidc.clientID=N,gateway.rbac.roles[0].tenants[0]=N,config.ruler.external_labels.build=N",
	} {
		settings = strings.ReplaceAll(settings, "=N", "=293847562938475629")
		set, err := strvals.Parse(settings)
		if err != nil {
			t.Fatal(err)
		}
		file, err := chartutil.Values(set).YAML()
		if err != nil {
			t.Fatal(err)
		}
		want := renderFile(t, strings.ReplaceAll(file, "293847562938475629", `"293847562938475629"`))
		for _, o := range want {
			check(t, o)
		}
		got, notes, err := render(c, set)
		if err != nil || !slices.Equal(got, want) || strings.Contains(notes, "%!") {
			t.Errorf("--set %s gives other objects than with quotes: %v\n%s", settings, err, notes)
		}
	}
}

// TestTextNeedsQuotes writes text that YAML reads as something else. It must be refused, and arrive unchanged
// once it has quotes.
func TestTextNeedsQuotes(t *testing.T) {
	t.Parallel()
	const gateway = "gateway: {enabled: true, "
	const rbac = gateway + "tenants: [{name: a}], rbac: "
	const routes = "notifications: {routes: [{receivers: [a]}], "
	for path, text := range map[string]string{
		"storage.prefix":                                   "storage: {prefix: X, gcs: {bucket: b}}",
		"gateway.tenants[0].id":                            "multitenancy: true\n" + gateway + "tenants: [{name: a, id: X}]}",
		"gateway.tenants[0].oidc.clientID":                 gateway + "tenants: [{name: a, oidc: {clientID: X}}]}",
		"gateway.tenants[0].oidc.cookieSecret":             gateway + "tenants: [{name: a, oidc: {cookieSecret: X}}]}",
		"gateway.rbac.roles[0].tenants[1]":                 rbac + "{roles: [{tenants: [a, X]}]}}",
		"gateway.rbac.roleBindings[0].subjects[0].name":    rbac + "{roleBindings: [{subjects: [{name: X}]}]}}",
		"notifications.receivers[0].pagerduty.routing_key": routes + "receivers: [{name: a, pagerduty: {routing_key: X}}]}",
		"remoteWrite.targets[0].basic_auth.username":       "remoteWrite: {targets: [{basic_auth: {username: X}}]}",
		"remoteWrite.targets[0].headers.X-Scope-OrgID":     "remoteWrite: {targets: [{headers: {'X-Scope-OrgID': X}}]}",
		"rules.slo.objectives[0].service":                  "rules: {slo: {objectives: [{service: X, target: 99.9}]}}",
		"single.config.ruler.external_labels.cell":         "single: {config: {ruler: {external_labels: {cell: X}}}}",
		"pods.env[0].value":                                "pods: {env: [{name: A, value: X}]}",
	} {
		with := func(value string) string {
			return "mode: single\n" + regexp.MustCompile(`X([,}\]])`).ReplaceAllString(text, value+"$1")
		}
		for _, spelling := range []string{"293847562938475629", "007", "1.10", "12e3", "no"} {
			err := refusal(t, with(spelling))
			wrongType := path == "storage.prefix" && spelling == "no" // the schema refuses it first
			if err == nil || !wrongType && !strings.Contains(err.Error(), "put the value of "+path+" in quotes") {
				t.Errorf("%s: %s: %v", path, spelling, err)
			}
			if objects := strings.Join(renderFile(t, with(`"`+spelling+`"`)), ""); !strings.Contains(objects, `"`+spelling+`"`) {
				t.Errorf("%s: %q is not in the objects", path, spelling)
			}
		}
	}
}

// TestNumbersStayNumbers passes every number and boolean of Clew's configuration through the chart.
func TestNumbersStayNumbers(t *testing.T) {
	t.Parallel()
	bin, err := clew()
	if err != nil {
		t.Fatal("build clew:", err)
	}
	out, err := exec.Command(bin, "config", "--output", "json").Output()
	if err != nil {
		t.Fatal("clew config:", err)
	}
	config, err := chartutil.ReadValues(out)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"target", "data_dir", "listen_host", "ports"} { // which the chart has
		delete(config, key)
	}
	if _, _, err := render(load(t), map[string]any{"mode": "single", "config": config.AsMap()}); err != nil {
		t.Error(err)
	}
	objects := renderFile(t, "mode: single\nconfig: {memory_limit_bytes: 9007199254740991}\ntenantLimits: {a: {ingest: {rate_bytes: 30000000}}}")
	for _, want := range []string{"memory_limit_bytes: 9007199254740991\n", "rate_bytes: 30000000\n"} {
		if !strings.Contains(strings.Join(objects, ""), want) {
			t.Errorf("no object has %s", want)
		}
	}
	if err := refusal(t, "mode: single\nconfig: {memory_limit_bytes: 9007199254740993}"); err == nil || !strings.Contains(err.Error(), "in quotes") {
		t.Errorf("a number that is rounded: %v", err)
	}
}

// TestVariables has the ways to give a pod the variable of a file, and to keep ${ as text.
func TestVariables(t *testing.T) {
	t.Parallel()
	const bucket = "storage: {s3: {bucket: traces}}\n"
	gateway := func(secret, more string) string {
		return "gateway: {enabled: true, tenants: [{name: a, oidc: {clientSecret: '" + secret + "'}}], " + more + "}\n"
	}
	const env = "env: [{name: S, value: s}]"
	const target = "remoteWrite: {targets: [{bearer_token: '${S}'}]}\n"
	for text, accepted := range map[string]bool{
		gateway("${S}", env):                                 true,
		gateway("${S}", env) + "mode: single":                true,
		gateway("${S}", "") + "pods: {" + env + "}":          true,
		gateway("${S}", "envFrom: [{secretRef: {name: s}}]"): true,
		gateway("$${S} $S $2a$10$ ${S:-}", ""):               true,
		gateway("${S}", "") + "frontend: {" + env + "}":      false,
		target + "frontend: {" + env + "}":                   true,
		target + "frontend: {" + env + "}\nmode: single":     false,
	} {
		if err := refusal(t, bucket+text); (err == nil) != accepted || err != nil && !strings.Contains(err.Error(), "write $${S} to keep") {
			t.Errorf("%s\nhelm says %v", text, err)
		}
	}
}

// refusal returns what helm says of a values file.
func refusal(t *testing.T, text string) error {
	t.Helper()
	values, err := chartutil.ReadValues([]byte(text))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	_, _, err = render(load(t), values)
	return err
}

func renderFile(t *testing.T, text string) []string {
	t.Helper()
	values, err := chartutil.ReadValues([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	objects, notes, err := render(load(t), values)
	if err != nil || strings.Contains(notes, "e+17") {
		t.Fatalf("%v with\n%s\n%s", err, text, notes)
	}
	return objects
}

// TestZoneNames uses the names that clouds give their zones, and names that YAML reads as something else.
func TestZoneNames(t *testing.T) {
	t.Parallel()
	zones := []string{"eu-central-1a", "northamerica-northeast1-a", "northamerica-northeast1-b", "us-east-1-wl1-bos-wlz-1", "PHX-AD-1", "dc_1.rack2", "1", "007", "no", "null"}
	for _, fullname := range []string{"clew", strings.Repeat("long", 10)} {
		objects := renderFile(t, "storage: {s3: {bucket: traces}}\nfullnameOverride: "+fullname+
			"\ningester: {replicas: 10, zones: [{name: '"+strings.Join(zones, "'}, {name: '")+"'}]}")
		var got, names []string
		for _, text := range objects {
			check(t, text)
			o, _ := decode(text) // check reports errors
			set, ok := o.(*appsv1.StatefulSet)
			if !ok {
				continue
			}
			// Kubernetes labels each pod with the set's name and a hash.
			if problems := validation.IsDNS1123Label(set.Name + "-0123456789"); problems != nil || slices.Contains(names, set.Name) {
				t.Errorf("%s is invalid or taken: %v", set.Name, problems)
			}
			zone, c := set.Spec.Template.Labels["clew.zone"], set.Spec.Template.Spec.Containers[0]
			if !slices.Contains(c.Args, "--set=ring.zone="+zone) || !slices.Contains(c.Lifecycle.PreStop.Exec.Command, "--stateful-set="+set.Name) {
				t.Errorf("%s runs %v, and stops with %v", set.Name, c.Args, c.Lifecycle.PreStop.Exec.Command)
			}
			got, names = append(got, zone), append(names, set.Name)
		}
		if !slices.Equal(got, zones) {
			t.Errorf("the zones are %v", got)
		}
		if fullname == "clew" {
			accepted(t, "zones", objects)
		}
	}
}

// Without the name, a component would ignore the limits and the retention under it.
func TestComponentsKnowTheNameOfASingleTenant(t *testing.T) {
	t.Parallel()
	objects, _, err := render(load(t), map[string]any{
		"storage": map[string]any{"s3": map[string]any{"secretName": "bucket"}},
		"gateway": map[string]any{"enabled": true, "tenants": []any{map[string]any{"name": "shop"}}},
	})
	const components = 5 // all but the gateway
	if n := strings.Count(strings.Join(objects, ""), "single-tenant: shop"); err != nil || n != components {
		t.Errorf("%d components have the name: %v", n, err)
	}
}
