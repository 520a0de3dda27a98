package chart

import (
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/strvals"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// TestNumbersAsNames checks that a name made of digits gives the same objects from a values file and from
// --set as when it is quoted.
func TestNumbersAsNames(t *testing.T) {
	t.Parallel()
	c := load(t)
	for _, settings := range []string{
		"image.tag=N,storage.s3.bucket=N,storage.s3.region=N,storage.prefix=N,storage.clusterID=N",
		"storage.gcs.bucket=N,ingester.zones[0].name=N,ingester.zones[0].nodeSelector.rack=N,ingester.zones[1].name=b",
		"storage.azure.container=N,storage.azure.accountName=N,pods.labels.build=N,querier.annotations.build=N,serviceAccount.annotations.account=N",
		"storage.s3.secretName=N,storage.s3.caConfigMap=N,ring.keySecret.name=N,ring.keySecret.key=N,tls.secretName=N,monitoring.serviceMonitor.enabled=true",
		"storage.azure.secretName=N,nameOverride=N,pods.env[0].name=BUILD,pods.env[0].value=N,pods.tolerations[0].key=rack,pods.tolerations[0].value=N",
		"storage.gcs.secretName=N,pods.priorityClassName=N,ingester.persistence.storageClassName=N,ingress.enabled=true,ingress.host=a,ingress.className=N,ingress.tlsSecretName=N",
		"mode=single,multitenancy=true,gateway.enabled=true,gateway.tenants[0].name=N,gateway.tenants[0].id=N,monitoring.datasource.enabled=true,monitoring.datasource.tenant=N",
	} {
		settings = strings.ReplaceAll(settings, "=N", "=20261230")
		set, err := strvals.Parse(settings)
		if err != nil {
			t.Fatal(err)
		}
		file, err := chartutil.Values(set).YAML()
		if err != nil {
			t.Fatal(err)
		}
		want := renderFile(t, strings.ReplaceAll(file, "20261230", `"20261230"`))
		for _, o := range want {
			check(t, o)
		}
		if !slices.Equal(renderFile(t, file), want) {
			t.Errorf("a values file with %s gives other objects than with quotes", settings)
		}
		got, notes, err := render(c, set)
		if err != nil || !slices.Equal(got, want) || strings.Contains(notes, "%!") {
			t.Errorf("--set %s gives other objects than with quotes: %v\n%s", settings, err, notes)
		}
	}
}

func renderFile(t *testing.T, text string) []string {
	t.Helper()
	values, err := chartutil.ReadValues([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	objects, notes, err := render(load(t), values)
	if err != nil || strings.Contains(notes, "e+07") {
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
