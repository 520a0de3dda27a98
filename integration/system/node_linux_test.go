package system

import (
	"archive/tar"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/child"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// node is a single-node Kubernetes cluster that runs real pods.
type node struct {
	*testing.T
	host *host
	dir  string
	path string // of the programs
}

// startNode starts a node that has the image as clew:1.2.3-test.
func startNode(t *testing.T, h *host, image string) *node {
	t.Helper()
	cache := cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache"))
	n := &node{t, h, t.TempDir(), filepath.Join(cache, "clew-tests/kubernetes") + ":" + os.Getenv("PATH")}
	script, err := filepath.Abs("node.sh")
	if err != nil {
		t.Fatal(err)
	}
	// This avoids ip netns exec, which hides the cgroups.
	cmd := exec.Command("nsenter", "--net=/run/netns/"+h.name, "unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", script, n.dir, h.addr)
	cmd.Env = append(os.Environ(), "PATH="+n.path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p, err := child.Start(cmd, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Kill()
		n.tidy()
	})
	for begin := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		if _, err := os.Stat(filepath.Join(n.dir, "ready")); err == nil {
			break
		}
		if p.Exited() {
			t.Fatalf("the node ended:\n%s", p.Tail())
		}
		if time.Since(begin) > 5*time.Minute {
			t.Fatalf("the node is not ready: see %s", t.ArtifactDir())
		}
	}
	for _, archive := range []string{pauseImage(t), image} {
		n.run("ctr", "-a", filepath.Join(n.dir, "containerd.sock"), "-n", "k8s.io", "images", "import", archive)
	}
	return n
}

// command returns a command that uses the node's programs, with full access to the cluster.
func (n *node) command(name string, args ...string) *exec.Cmd {
	return n.host.command("env", append([]string{"PATH=" + n.path, "KUBECONFIG=" + filepath.Join(n.dir, "kubeconfig"), "HOME=" + n.dir, name}, args...)...)
}

// run returns what a command prints.
func (n *node) run(name string, args ...string) string {
	n.Helper()
	out, err := n.command(name, args...).CombinedOutput()
	if err != nil {
		n.Fatalf("%s %s: %v\n%s\n%s", name, strings.Join(args, " "), err, out, n.pods())
	}
	return string(out)
}

// pods describes what went wrong with the pods.
func (n *node) pods() string {
	out, _ := n.command("sh", "-c", "kubectl get pods -A -o wide; kubectl get events -A | grep Warning | tail -n 20; tail -n 3 "+n.dir+"/pods/*/clew/*.log").CombinedOutput()
	return string(out)
}

// tidy removes what is left of the pods' control groups, and keeps the logs.
func (n *node) tidy() {
	group, _ := os.ReadFile(filepath.Join(n.dir, "cgroup"))
	if name := strings.TrimSpace(string(group)); name != "" {
		_ = exec.Command("find", "/sys/fs/cgroup", "-depth", "-type", "d", "-path", "*"+name+"*", "-exec", "rmdir", "{}", ";").Run() // what is busy stays
	}
	if err := os.CopyFS(n.ArtifactDir(), os.DirFS(filepath.Join(n.dir, "logs"))); err != nil {
		n.Log(err)
	}
}

// pauseImage builds the pause image, whose program waits and holds a pod's namespaces.
func pauseImage(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	source, bin := filepath.Join(dir, "pause.go"), filepath.Join(dir, "pause")
	if err := os.WriteFile(source, []byte("package main\n\nimport (\n\t\"os\"\n\t\"os/signal\"\n\t\"syscall\"\n)\n\nfunc main() {\n\tend := make(chan os.Signal, 1)\n\tsignal.Notify(end, syscall.SIGTERM)\n\t<-end\n}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("go", "build", "-o", bin, source).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	program, err := os.ReadFile(bin)
	if err != nil {
		t.Fatal(err)
	}
	pack := func(files map[string][]byte) []byte {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for name, text := range files {
			if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(text))}); err != nil {
				t.Fatal(err)
			}
			if _, err := w.Write(text); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	text := func(v any) []byte {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	layer := pack(map[string][]byte{"pause": program})
	archive := filepath.Join(dir, "pause.tar")
	if err := os.WriteFile(archive, pack(map[string][]byte{
		"layer.tar": layer,
		"config.json": text(map[string]any{"os": "linux", "architecture": runtime.GOARCH, "config": map[string]any{"Entrypoint": []string{"/pause"}, "User": "65535"},
			"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}}}),
		"manifest.json": text([]map[string]any{{"Config": "config.json", "RepoTags": []string{"test/pause:1"}, "Layers": []string{"layer.tar"}}}),
	}), 0o600); err != nil {
		t.Fatal(err)
	}
	return archive
}

// disks adds volumes that pods can claim.
func (n *node) disks(count int) {
	n.Helper()
	var all strings.Builder
	for i := range count {
		path := filepath.Join(n.dir, fmt.Sprint("disk", i))
		if err := os.Mkdir(path, 0o755); err != nil {
			n.Fatal(err)
		}
		fmt.Fprintf(&all, `---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk%d}
spec:
  capacity: {storage: 100Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %s}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node]}]}]}}
`, i, path)
	}
	file := filepath.Join(n.dir, "disks.yaml")
	if err := os.WriteFile(file, []byte(all.String()), 0o600); err != nil {
		n.Fatal(err)
	}
	n.run("kubectl", "apply", "-f", file)
}

// TestNode installs the image and the chart on a real single-node cluster as docs/kubernetes.md describes,
// in a namespace with the restricted Pod Security Standard. It then upgrades under load, removes an
// ingester, rolls back, uninstalls, and runs everything in one pod.
func TestNode(t *testing.T) {
	effort.Require(t, effort.Soak) // needs what integration/kubernetes.sh node installs
	network := newNetwork(t)
	bucket := s3test.Start(t).ProxyOn(t, network.gateway())
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, network.host(), filepath.Join(release(t, "image"), "clew.tar"))
	n.disks(4)
	n.run("kubectl", "create", "namespace", "observability")
	n.run("kubectl", "label", "namespace", "observability", "pod-security.kubernetes.io/enforce=restricted")
	n.run("kubectl", "-n", "observability", "create", "secret", "generic", "clew-bucket", "--from-literal=bucket="+bucket.Bucket, "--from-literal=endpoint="+bucket.Endpoint,
		"--from-literal=region="+bucket.Region, "--from-literal=access_key_id="+bucket.AccessKey, "--from-literal=access_key_secret="+bucket.SecretKey)
	values := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(values, []byte(`
image: {repository: clew, tag: 1.2.3-test}
size: demo     # little enough for one node
storage: {s3: {secretName: clew-bucket}}
config: {ring: {replication_factor: 3}}
ingester: {replicas: 3}
distributor: {replicas: 2}
`), 0o600); err != nil {
		t.Fatal(err)
	}
	chart := func(verb string, more ...string) {
		t.Helper()
		began := time.Now()
		n.run("helm", append([]string{verb, "clew", "../../deploy/helm/clew", "-n", "observability", "-f", values, "--wait", "--timeout", "10m"}, more...)...)
		t.Logf("helm %s %v took %v", verb, more, time.Since(began).Round(time.Second))
	}
	check := func() {
		t.Helper()
		t.Log(n.run("helm", "test", "clew", "-n", "observability", "--logs"))
	}
	chart("install")
	check()

	address := n.run("kubectl", "-n", "observability", "get", "service", "clew-distributor", "-o", "jsonpath={.spec.clusterIP}")
	load := n.command(bin, "load", "--quiet", "--url", address+":4317", "--rate", "200", "--duration", "1h")
	var said bytes.Buffer
	load.Stdout, load.Stderr = &said, &said
	if err := load.Start(); err != nil {
		t.Fatal(err)
	}
	chart("upgrade", "--set", "config.compactor.retention=720h")
	if err := load.Process.Signal(os.Interrupt); err != nil {
		t.Error(err)
	}
	if err := load.Wait(); !strings.Contains(said.String(), " 0 rejected, 0 given up") {
		t.Errorf("during the upgrade: %v\n%s", err, &said)
	}
	t.Logf("during the upgrade:\n%s", &said)
	check()

	chart("upgrade", "--set", "ingester.replicas=2")
	n.run("kubectl", "-n", "observability", "wait", "--for=delete", "pod/clew-ingester-c-0", "--timeout=5m")
	if events := n.run("kubectl", "-n", "observability", "get", "events"); strings.Contains(events, "FailedPreStopHook") {
		t.Errorf("pods do not end as they should:\n%s", events)
	}
	check()

	n.run("helm", "rollback", "clew", "1", "-n", "observability", "--wait", "--timeout", "10m")
	check()

	// Changing the disks requires new StatefulSets, which adopt the pods.
	n.run("kubectl", "-n", "observability", "delete", "statefulset", "-l", "app.kubernetes.io/component=ingester", "--cascade=orphan")
	chart("upgrade", "--set", "ingester.persistence.size=60Gi")
	check()
	n.run("helm", "uninstall", "clew", "-n", "observability", "--wait")
	if left := n.run("kubectl", "-n", "observability", "get", "pvc", "-o", "name"); strings.Count(left, "data-clew-ingester-") != 3 {
		t.Errorf("disks that are left:\n%s", left)
	}

	chart("install", "--set", "mode=single")
	check()
}
