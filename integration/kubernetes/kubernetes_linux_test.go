package kubernetes

import (
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

func TestMain(m *testing.M) { harness.Main(m) }

// TestKubernetes starts one API server for all that is asked of it.
func TestKubernetes(t *testing.T) {
	effort.RequireSuite(t, effort.Kubernetes)
	r := newRoute(t)
	o := newOpenShift(t, r.callback("dev"), r.callback("prod"))
	o.api = newCluster(t, o.URL+"/review", o.ca)
	c := o.api
	c.must(t, "", `{apiVersion: v1, kind: Namespace, metadata: {name: observability, labels: {pod-security.kubernetes.io/enforce: restricted}}}
---
# values of integration/chart name it
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: observability}, value: 1000}
`)
	c.must(t, namespace, `{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}`) // a controller would make it
	t.Run("chart", c.testChart)
	t.Run("stay", c.testStay)
	t.Run("tokens", c.testTokens)
	t.Run("roles", c.testRoles)
	t.Run("login", func(t *testing.T) { o.testLogin(t, r) })
	t.Run("upgrades", c.testUpgrades)
}
