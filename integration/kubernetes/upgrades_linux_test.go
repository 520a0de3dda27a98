package kubernetes

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	previous "github.com/clewtrace/clew/storage/storagetest/release"
)

// brokenIngesters are values with which the controller starts, and new ingesters do not.
var brokenIngesters = []string{"image.tag=" + missingTag, "rollout.image=clewtrace/clew:dev"}

// testUpgrades changes releases of the chart under a controller manager.
func (c *cluster) testUpgrades(t *testing.T) {
	run(t, t.TempDir(), exec.Command(find(t, "kube-controller-manager"), "--kubeconfig="+c.as(t, admin), "--leader-elect=false", "--secure-port=0",
		"--controllers=deployment,replicaset,statefulset,garbagecollector", "--kube-api-qps=200"))
	// Helm 4 applies on the server by default. With this flag it patches as Helm 3 does.
	var clientSide []string
	if !strings.HasPrefix(mustRun(t, c.command(t, "helm", "version", "--short")), "v3.") {
		clientSide = []string{"--server-side=false"}
	}
	// The cases mostly wait, so all run at once, whatever -parallel allows.
	var all sync.WaitGroup
	for name, test := range map[string]func(*testing.T){
		"writes":             c.testWrites,
		"manifests":          c.testManifests,
		"from the release":   func(t *testing.T) { c.testFromRelease(t, "from", nil) },
		"from it, by Helm 3": func(t *testing.T) { c.testFromRelease(t, "from-client", clientSide) },
		"permissions":        c.testPermissions,
		"network policy":     c.testNetworkPolicy,
		"volumes":            c.testVolumes,
		"autoscaling":        func(t *testing.T) { c.testAutoscaling(t, "scale", nil) },
		"client autoscaling": func(t *testing.T) { c.testAutoscaling(t, "scale-client", clientSide) },
	} {
		all.Go(func() { t.Run(name, test) })
	}
	all.Wait()
}

// testWrites sends spans to real ingesters through two failed upgrades, a rollback and a good upgrade.
func (c *cluster) testWrites(t *testing.T) {
	r := c.newRelease(t, "writes", 1)
	shared := append(harness.OnS3(s3test.Start(t)), "--set", "ring.enabled=true", "--set", "ring.port=0")
	door := harness.Start(t, t.TempDir(), append([]string{"--target", "distributor,frontend,querier", "--set", "ring.name=door"}, shared...)...)
	gossip, _ := door.RingOf(t)
	volumes := t.TempDir()
	r.startIngester = func(p *pod) *container {
		own := []string{"--target", "ingester", "--set", "ring.name=" + p.Metadata.Name, "--set", "ring.join=[" + gossip + "]"}
		args := p.Spec.Containers[0].Args[1:] // the first is the configuration file
		process := harness.StartReplaying(t, filepath.Join(volumes, p.Metadata.Name), slices.Concat(shared, own, args)...)
		return &container{ready: readiness(process.Tempo), stop: func() { process.Stop(t, syscall.SIGTERM) }}
	}
	r.upgrade(chart, r.values(), "--wait")
	r.expect("", "")

	traffic := harness.NewTraffic()
	ctx, stop := context.WithCancel(t.Context())
	var sender sync.WaitGroup
	defer sender.Wait()
	defer stop()
	sender.Go(func() {
		for traffic.Push(ctx, 2*time.Second, door.Send) != nil { // clients retry
			time.Sleep(500 * time.Millisecond)
		}
	})
	writesGoOn := func() {
		t.Helper()
		_, before := traffic.Pushes()
		r.until("more spans are acknowledged", func() bool {
			_, acked := traffic.Pushes()
			return acked > before+1
		})
	}

	// A wrong tag already stops the controller's own pod.
	r.upgrade(chart, r.values("image.tag="+missingTag))
	r.expect("", "")
	writesGoOn()

	r.upgrade(chart, r.values("ingester.args={"+badArgument+"}"))
	r.expect("a-0", "a")
	r.kubectl("delete", "pod", "-l", "app.kubernetes.io/component=rollout")
	r.expect("", "a")
	writesGoOn()

	r.helm("rollback", "clew", "1")
	r.expect("a-0", "")

	r.upgrade(chart, r.values("image.tag=20261230"), "--wait")
	r.expectImage("20261230") // Helm has waited for the last zone
	r.expect("a-0 b-0 c-0", "")
	writesGoOn()
	stop()
	sender.Wait()
	traffic.Check(t, door, "after the upgrades")
}

// testManifests upgrades rendered manifests of the previous release, with two pods in each zone.
func (c *cluster) testManifests(t *testing.T) {
	r := c.newRelease(t, "manifests", 2)
	r.apply(releasedChart(t), r.values())
	r.expect("", "")

	r.apply(chart, r.values("image.tag=2"))
	r.kubectl("rollout", "status", "deployment/clew-rollout")
	r.expectImage("2")
	r.expect("a-1 a-0 b-1 b-0 c-1 c-0", "")

	r.apply(chart, r.values(brokenIngesters...))
	r.expect("a-1", "a")

	// A pod that another zone loses during the halt comes back with the image that works.
	r.guarded = false
	r.kubectl("delete", "pod", "clew-ingester-b-0", "--wait=false")
	r.expect("b-0", "a")

	r.apply(chart, r.values("image.tag=2", "querier.replicas=3"))
	r.expect("a-1", "")
	r.expectImage("2")

	// The steps of docs/chart.md for a change of size, and for turning autoscaling on.
	out, err := r.try(r.render(chart, r.values("size=medium")), "kubectl", "apply", "--dry-run=server", "-f", "-")
	if err == nil {
		t.Errorf("the dry run accepts other volumes:\n%s", out)
	}
	scaled := r.values("image.tag=2", "querier.autoscaling.enabled=true")
	r.run(r.render(chart, scaled, "-s", "templates/deployments.yaml"), "kubectl", "apply", "set-last-applied", "-f", "-")
	r.apply(chart, scaled)
	if got := r.kubectl("get", "deployment/clew-querier", "-o", "jsonpath={.spec.replicas}"); got != "3" {
		t.Errorf("%s queriers, want 3", got)
	}
}

// testFromRelease fails to upgrade from the released chart, rolls back to it, and then succeeds.
func (c *cluster) testFromRelease(t *testing.T, namespace string, installFlags []string) {
	r := c.newRelease(t, namespace, 1)
	r.upgrade(releasedChart(t), r.values(), installFlags...)
	r.expect("", "")

	r.upgrade(chart, r.values(brokenIngesters...))
	r.expect("a-0", "a")

	r.helm("rollback", "clew", "1")
	r.expect("a-0", "")
	r.expectImage(previous.Version)

	// With this flag, the defaults of values that are new since the release are missing.
	r.upgrade(chart, []string{"--set", "image.tag=2"}, "--reuse-values")
	r.expect("a-0 b-0 c-0", "")
	r.expectImage("2")
}

// testPermissions installs as the administrator of a namespace, and rolls back from pods that the namespace
// does not admit.
func (c *cluster) testPermissions(t *testing.T) {
	r := c.newRelease(t, "permissions", 1)
	for _, part := range []string{"admin", "edit", "view"} { // a controller would unite them in the role admin
		r.kubectl("create", "rolebinding", part, "--clusterrole=system:aggregate-to-"+part, "--user=owner")
	}
	out, err := r.try("", "helm", append([]string{"install", "clew", chart, "--kube-as-user=owner"}, r.values()...)...)
	if err == nil || !strings.Contains(out, "statefulsets/status") {
		t.Fatalf("without the steps of docs/chart.md: %v\n%s", err, out)
	}
	r.kubectl("create", "role", "clew-installer", "--verb=patch", "--resource=statefulsets/status")
	r.kubectl("create", "rolebinding", "clew-installer", "--role=clew-installer", "--user=owner")
	r.upgrade(chart, r.values(), "--kube-as-user=owner")
	r.expect("", "")

	out, _ = r.try("", "kubectl", "auth", "can-i", "delete", "pod/database-0", "--as=system:serviceaccount:permissions:clew-rollout") // no is an error
	if strings.TrimSpace(out) != "no" {
		t.Errorf("may the controller delete other pods: %s", out)
	}

	r.upgrade(chart, r.values("ingester.securityContext.allowPrivilegeEscalation=true"))
	r.expect("a-0", "a")
	r.helm("rollback", "clew", "2")
	r.expect("", "")
}

// testNetworkPolicy upgrades a release with a login and without a policy, and one that was installed with both.
func (c *cluster) testNetworkPolicy(t *testing.T) {
	values := []string{"--set", "mode=single,gateway.enabled=true,gateway.secretName=tenants"}
	expectPolicy := func(r *release, want bool) {
		t.Helper()
		if got := r.kubectl("get", "networkpolicies", "-o", "name"); strings.Contains(got, "clew-gateway") != want {
			t.Errorf("in %s, the policies are %q", r.namespace, got)
		}
	}
	old := c.newRelease(t, "policy-old", 1)
	old.upgrade(releasedChart(t), values)
	for _, flag := range []string{"--reset-values", "--reuse-values", "--reset-then-reuse-values"} {
		out, err := old.try("", "helm", append([]string{"upgrade", "clew", chart, flag}, values...)...)
		if err == nil || !strings.Contains(out, "networkPolicy.enabled: ") {
			t.Errorf("with %s: %v\n%s", flag, err, out)
		}
	}
	old.upgrade(chart, []string{"--set", "networkPolicy.enabled=false"}, "--reset-then-reuse-values")
	old.upgrade(chart, nil, "--reuse-values")
	expectPolicy(old, false)
	old.upgrade(chart, []string{"--set", "networkPolicy.enabled=true"}, "--reuse-values")
	expectPolicy(old, true)

	fresh := c.newRelease(t, "policy-new", 1)
	fresh.upgrade(chart, values)
	fresh.upgrade(chart, values)
	fresh.upgrade(chart, nil, "--reuse-values")
	expectPolicy(fresh, true)
}

// testVolumes changes the size of a release, first in vain and then as docs/kubernetes.md says.
func (c *cluster) testVolumes(t *testing.T) {
	r := c.newRelease(t, "volumes", 1)
	r.upgrade(chart, r.values())
	r.expect("", "")
	// Helm records each attempt to apply in a Secret.
	snapshot := func() string {
		return r.kubectl("get", "configmaps,secrets,deployments,statefulsets", "-o", "jsonpath={.items[*].metadata.name} {.items[*].metadata.generation} {.items[*].data}")
	}
	before := snapshot()
	out, err := r.try("", "helm", append([]string{"upgrade", "clew", chart}, r.values("size=medium")...)...)
	if err == nil || !strings.Contains(out, "ingester.persistence.size=10Gi") {
		t.Errorf("a larger size: %v\n%s", err, out)
	}
	if snapshot() != before {
		t.Error("the refused upgrade has changed objects")
	}

	r.kubectl("delete", "statefulset", "-l", "app.kubernetes.io/component=ingester", "--cascade=orphan")
	r.upgrade(chart, r.values("size=medium"))
	r.expect("a-0 b-0 c-0", "")
}

// testAutoscaling turns autoscaling on, and upgrades again before and after the autoscaler has acted.
func (c *cluster) testAutoscaling(t *testing.T, namespace string, installFlags []string) {
	r := c.newRelease(t, namespace, 1)
	r.upgrade(chart, r.values("rollout.enabled=false", "querier.replicas=4", "distributor.replicas=3"), installFlags...)
	upgradeAndExpect := func(want string) {
		t.Helper()
		r.upgrade(chart, r.values("rollout.enabled=false", "querier.autoscaling.enabled=true", "distributor.autoscaling.enabled=true"))
		got := r.kubectl("get", "deployment", "clew-querier", "clew-distributor", "-o", "jsonpath={.items[*].spec.replicas}")
		if got != want {
			t.Fatalf("queriers and distributors: %s, want %s", got, want)
		}
	}
	upgradeAndExpect("4 3")
	upgradeAndExpect("4 3")
	r.kubectl("scale", "deployment/clew-querier", "--replicas=5") // an autoscaler writes the same subresource
	upgradeAndExpect("5 3")
	upgradeAndExpect("5 3")
}
