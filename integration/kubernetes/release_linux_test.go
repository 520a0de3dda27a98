package kubernetes

import (
	"bytes"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

const chart = "../../deploy/helm/clew"

// command returns helm or kubectl with full access to the cluster.
func (c *cluster) command(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), find(t, name), args...)
	cmd.Env = []string{"HOME=" + c.home, "KUBECONFIG=" + c.as(t, admin), "GOGC=400"}
	return cmd
}

func mustRun(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return string(out)
}

// releasedChart returns the folder of the previous release's chart.
func releasedChart(t *testing.T) string {
	t.Helper()
	source, err := harness.ReleasedSource()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(source, "deploy/helm/clew")
}

// release is an installation named clew, in a namespace of its own.
type release struct {
	kubelet
	perZone int
	// guarded makes it a failure if ingesters of two zones are down at once.
	guarded bool
}

func (c *cluster) newRelease(t *testing.T, namespace string, perZone int) *release {
	t.Helper()
	c.must(t, "", "{apiVersion: v1, kind: Namespace, metadata: {name: "+namespace+", labels: {pod-security.kubernetes.io/enforce: restricted}}}")
	return &release{t: t, api: c, namespace: namespace, containers: map[string]*container{}, perZone: perZone}
}

// values returns the arguments that set the release's values, and more.
func (r *release) values(more ...string) []string {
	all := append([]string{"size=demo", "storage.s3.bucket=traces", "config.ring.replication_factor=3", "frontend.replicas=0", "compactor.replicas=0",
		fmt.Sprint("ingester.replicas=", 3*r.perZone)}, more...)
	return []string{"--set", strings.Join(all, ",")}
}

// try runs helm or kubectl, and plays the kubelet meanwhile.
func (r *release) try(stdin, name string, args ...string) (string, error) {
	r.t.Helper()
	cmd := r.api.command(r.t, name, append([]string{"--namespace", r.namespace}, args...)...)
	cmd.Stdin = strings.NewReader(stdin)
	var out []byte
	ended := make(chan error, 1)
	go func() {
		var err error
		out, err = cmd.CombinedOutput()
		ended <- err
	}()
	r.until(cmd.String()+" ends", func() bool { return len(ended) > 0 })
	err := <-ended
	return string(out), err
}

func (r *release) run(stdin, name string, args ...string) string {
	r.t.Helper()
	out, err := r.try(stdin, name, args...)
	if err != nil {
		r.t.Fatalf("%s %s: %v\n%s", name, args, err, out)
	}
	return out
}

func (r *release) helm(args ...string) string {
	r.t.Helper()
	return r.run("", "helm", args...)
}

func (r *release) kubectl(args ...string) string {
	r.t.Helper()
	return r.run("", "kubectl", args...)
}

// upgrade installs or upgrades the release with Helm.
func (r *release) upgrade(chart string, values []string, flags ...string) {
	r.t.Helper()
	r.helm(slices.Concat([]string{"upgrade", "--install", "clew", chart, "--timeout=10m"}, values, flags)...)
}

// apply is helm template | kubectl apply.
func (r *release) apply(chart string, values []string) {
	r.t.Helper()
	r.run(r.render(chart, values), "kubectl", "apply", "-f", "-")
}

func (r *release) render(chart string, values []string, flags ...string) string {
	r.t.Helper()
	args := slices.Concat([]string{"template", "clew", chart, "--skip-tests", "--kube-version=1.30.0", "--namespace", r.namespace}, values, flags)
	return mustRun(r.t, r.api.command(r.t, "helm", args...))
}

// until plays the kubelet until a condition holds.
func (r *release) until(what string, ok func() bool) {
	r.t.Helper()
	for began := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		r.sync()
		if r.guarded && len(r.zonesDown()) > 1 {
			r.t.Fatalf("the zones %v are down at once, after %v were deleted", r.zonesDown(), r.stopped)
		}
		if ok() {
			return
		}
		if time.Since(began) > 5*time.Minute {
			r.t.Fatalf("waiting until %s: the zones %v are down, and %v were deleted", what, r.zonesDown(), r.stopped)
		}
	}
}

func (r *release) zonesDown() []string {
	ready := map[string]int{"a": 0, "b": 0, "c": 0}
	for _, p := range r.pods {
		if p.component() == "ingester" && p.Ready() {
			ready[p.Metadata.Labels["clew.zone"]]++
		}
	}
	maps.DeleteFunc(ready, func(_ string, n int) bool { return n == r.perZone })
	return slices.Sorted(maps.Keys(ready))
}

// expect waits until the given ingesters were deleted since its last call, in this order, and until only
// the zone down is. Then it checks that nothing more happens for several steps of the controller.
func (r *release) expect(deleted, down string) {
	r.t.Helper()
	state := func() string {
		return fmt.Sprintf("deleted %q, down %q", strings.Join(r.stopped, " "), strings.Join(r.zonesDown(), " "))
	}
	want := fmt.Sprintf("deleted %q, down %q", deleted, down)
	r.until(want, func() bool { return state() == want || len(r.stopped) > len(strings.Fields(deleted)) })
	began := time.Now()
	r.until("nothing more happens", func() bool { return time.Since(began) > 4*time.Second })
	if state() != want {
		r.t.Fatalf("%s, want %s", state(), want)
	}
	r.stopped, r.guarded = nil, true
}

// expectImage checks the tag of every ingester.
func (r *release) expectImage(tag string) {
	r.t.Helper()
	for _, p := range r.pods {
		if image := p.Spec.Containers[0].Image; p.component() == "ingester" && image != "clewtrace/clew:"+tag {
			r.t.Errorf("%s runs %s, want the tag %s", p.Metadata.Name, image, tag)
		}
	}
}
