package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// defineTempo defines TempoMonolithic with the fields that the console reads. The operator's own definition
// is under the AGPL.
func (c *cluster) defineTempo(t *testing.T) {
	t.Helper()
	c.must(t, "", `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: tempomonolithics.tempo.grafana.com}
spec:
  group: tempo.grafana.com
  scope: Namespaced
  names: {kind: TempoMonolithic, plural: tempomonolithics}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                management: {type: string, enum: [Managed, Unmanaged]}
                multitenancy:
                  type: object
                  properties:
                    enabled: {type: boolean}
                    mode: {type: string}
                    authentication:
                      type: array
                      items: {type: object, required: [tenantName, tenantId], properties: {tenantName: {type: string}, tenantId: {type: string}}}
`)
	c.awaitKind(t, "tempo.grafana.com", "TempoMonolithic")
}

// testConsole looks for Clew as the OpenShift console does. testLogin sends the console's query.
func (c *cluster) testConsole(t *testing.T) {
	c.must(t, "", `{apiVersion: v1, kind: Namespace, metadata: {name: console}}`)
	for _, o := range c.manifests(t, "console") {
		if o["kind"] == "ClusterRoleBinding" || o["kind"] == "Pod" {
			continue
		}
		if err := c.create(t, "console", "", o); err != nil {
			t.Fatalf("%s: %v", o, err)
		}
	}
	get := func(kind, path string) string {
		return mustRun(t, c.command(t, "kubectl", "-n", "console", "get", kind, "-o", "jsonpath="+path))
	}
	listed := get("tempomonolithics", "{.items[*].metadata.name} {..management} {..multitenancy.enabled} {..multitenancy.mode} {..tenantName}")
	if listed != "traces-clew Unmanaged true openshift dev" {
		t.Fatalf("the console finds %q", listed)
	}
	const name = "tempo-traces-clew-gateway"
	target := get("service/"+name, `{.spec.type} {.spec.selector.app\.kubernetes\.io/component} {.spec.ports[?(@.port==8080)].targetPort}`)
	if target != "ClusterIP single gateway" {
		t.Errorf("port 8080 of %s leads to %q", name, target)
	}
	// The service CA puts a certificate for an annotated Service into the Secret that the annotation names.
	const annotation = `.metadata.annotations.service\.beta\.openshift\.io/serving-cert-secret-name`
	secret := get("statefulset/traces-clew", `{..volumes[?(@.name=="gateway-tls")].secret.secretName}`)
	certified := strings.Fields(get("services", fmt.Sprintf(`{.items[?(@%s==%q)].metadata.name}`, annotation, secret)))
	if !slices.Equal(certified, []string{name}) {
		t.Errorf("the gateway's certificate is for %v", certified)
	}
	if to := get("route/traces-clew", "{.spec.to.name}"); to != name {
		t.Errorf("the router expects a certificate for %s", to)
	}
}
