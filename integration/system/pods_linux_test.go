package system

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// kube runs the pods of rendered manifests as local processes. Each has its own address, and a root folder
// that holds only the program and its volumes. Only the volumes are writable, and the process does not run
// as root.
type kube struct {
	t       *testing.T
	network *network
	bin     string // static
	objects []*object
	pods    []*pod
}

// object holds the fields that are read from a Kubernetes manifest. JSON matches their names
// case-insensitively.
type object struct {
	Kind     string
	Metadata struct {
		Name        string
		Labels      map[string]string
		Annotations map[string]string
	}
	Data, StringData map[string]string
	Spec             struct {
		podSpec
		Replicas             int
		ServiceName          string
		ClusterIP            string
		Selector             json.RawMessage
		Ports                []struct{ TargetPort, Port any }
		VolumeClaimTemplates []struct{ Metadata struct{ Name string } }
		Template             struct {
			Metadata struct{ Labels map[string]string }
			Spec     podSpec
		}
	}
}

type podSpec struct {
	SecurityContext struct{ RunAsUser, RunAsGroup int }
	Containers      []container
	Volumes         []struct {
		Name      string
		EmptyDir  *struct{}
		ConfigMap *struct {
			Name  string
			Items []struct{ Key, Path string }
		}
		Secret *struct{ SecretName string }
	}
}

type container struct {
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef     *struct{ FieldPath string }
			SecretKeyRef *struct {
				Name, Key string
				Optional  bool
			}
		}
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	VolumeMounts   []struct{ Name, MountPath string }
	ReadinessProbe struct{ HTTPGet struct{ Path, Port string } }
	Lifecycle      struct {
		PreStop struct{ Exec struct{ Command []string } }
	}
}

// pod is a running pod.
type pod struct {
	*podSpec
	kube   *kube
	name   string
	labels map[string]string
	host   *host
	root   string // its root folder
	log    *os.File
	*harness.Process
}

// newKube reads manifests.
func newKube(t *testing.T, network *network, manifests ...[]byte) *kube {
	t.Helper()
	k := &kube{t: t, network: network}
	var err error
	if k.bin, err = harness.Clew(); err != nil {
		t.Fatal(err)
	}
	for _, m := range manifests {
		for d := yaml.NewDecoder(bytes.NewReader(m)); ; {
			var any map[string]any
			if err := d.Decode(&any); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			doc, err := json.Marshal(any)
			o := &object{}
			if err == nil {
				err = json.Unmarshal(doc, o)
			}
			if err != nil {
				t.Fatalf("%v in %s", err, doc)
			}
			k.objects = append(k.objects, o)
		}
	}
	return k
}

// hasPods reports whether an object is a workload that can run here. The rollout controller needs an API
// server, so integration/kubernetes runs it.
func (o *object) hasPods() bool {
	return (o.Kind == "Deployment" || o.Kind == "StatefulSet") && o.Metadata.Labels["app.kubernetes.io/component"] != "rollout"
}

func (k *kube) object(kind, name string) *object {
	for _, o := range k.objects {
		if o.Kind == kind && o.Metadata.Name == name {
			return o
		}
	}
	k.t.Fatalf("there is no %s %s", kind, name)
	return nil
}

// start starts the pods of all workloads, and returns when their probes say that they are
// ready.
func (k *kube) start() {
	k.t.Helper()
	for _, o := range k.objects {
		if !o.hasPods() {
			continue
		}
		for i := range o.Spec.Replicas {
			k.add(fmt.Sprintf("%s-%d", o.Metadata.Name, i), o.Spec.Template.Metadata.Labels, &o.Spec.Template.Spec)
		}
	}
	hosts := k.hosts()
	for _, p := range k.pods {
		p.write("/etc/hosts", hosts)
		p.run(k.t)
	}
	for _, p := range k.pods {
		p.awaitReady()
	}
}

// add makes a pod with what its volumes hold.
func (k *kube) add(name string, labels map[string]string, spec *podSpec) *pod {
	k.t.Helper()
	p := &pod{podSpec: spec, kube: k, name: name, labels: labels, host: k.network.host(), root: k.t.TempDir()}
	k.pods = append(k.pods, p)
	var err error
	if p.log, err = os.Create(filepath.Join(k.t.ArtifactDir(), name+".log")); err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() { p.log.Close() })
	if err := errors.Join(os.Chmod(p.root, 0o755), os.Mkdir(p.root+"/bin", 0o755), os.Link(k.bin, p.root+"/bin/clew")); err != nil {
		k.t.Fatal(err)
	}
	for _, m := range p.Containers[0].VolumeMounts {
		files, writable := k.volume(spec, m.Name)
		if writable {
			dir := p.root + m.MountPath
			if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chown(dir, spec.SecurityContext.RunAsUser, spec.SecurityContext.RunAsGroup)); err != nil {
				k.t.Fatal(err)
			}
		}
		for file, text := range files {
			p.write(m.MountPath+"/"+file, text)
		}
	}
	return p
}

// volume returns the contents of a volume, or reports that it is an empty disk.
func (k *kube) volume(spec *podSpec, name string) (files map[string]string, writable bool) {
	for _, v := range spec.Volumes {
		switch {
		case v.Name != name:
		case v.ConfigMap != nil:
			all := k.object("ConfigMap", v.ConfigMap.Name).Data
			if len(v.ConfigMap.Items) == 0 {
				return all, false
			}
			files = map[string]string{}
			for _, i := range v.ConfigMap.Items {
				files[i.Path] = all[i.Key]
			}
			return files, false
		case v.Secret != nil:
			return k.secret(v.Secret.SecretName), false
		case v.EmptyDir != nil:
			return nil, true
		default:
			k.t.Fatalf("volume %s is of no kind that this test knows", name)
		}
	}
	for _, o := range k.objects {
		if &o.Spec.Template.Spec == spec && len(o.Spec.VolumeClaimTemplates) == 1 && o.Spec.VolumeClaimTemplates[0].Metadata.Name == name {
			return nil, true
		}
	}
	k.t.Fatalf("there is no volume %s", name)
	return nil, false
}

func (k *kube) secret(name string) map[string]string { return k.object("Secret", name).StringData }

func (p *pod) write(path, text string) {
	file := filepath.Join(p.root, path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
		p.kube.t.Fatal(err)
	}
}

// hosts lists the addresses behind each service, as cluster DNS does. A service with its own address
// resolves to its first pod.
func (k *kube) hosts() string {
	var b strings.Builder
	b.WriteString("127.0.0.1 localhost\n")
	for _, o := range k.objects {
		if o.Kind != "Service" {
			continue
		}
		var selector map[string]string
		if err := json.Unmarshal(o.Spec.Selector, &selector); err != nil {
			k.t.Fatal(err)
		}
		found := 0
		for _, p := range k.pods {
			if !matches(selector, p.labels) || found > 0 && o.Spec.ClusterIP != "None" {
				continue
			}
			found++
			for _, port := range o.Spec.Ports {
				if o.Spec.ClusterIP != "None" && strconv.Itoa(p.port(fmt.Sprint(port.TargetPort))) != fmt.Sprint(port.Port) {
					k.t.Errorf("service %s: port %v goes to %v of %s, which has another number: no hosts file can do that", o.Metadata.Name, port.Port, port.TargetPort, p.name)
				}
			}
			fmt.Fprintf(&b, "%s %s\n", p.host.addr, o.Metadata.Name)
		}
		if found == 0 {
			k.t.Errorf("no pod is behind the service %s", o.Metadata.Name)
		}
	}
	return b.String()
}

func matches(selector, labels map[string]string) bool {
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return true
}

// port is the number of a named port.
func (p *pod) port(name string) int {
	for _, port := range p.Containers[0].Ports {
		if port.Name == name {
			return port.ContainerPort
		}
	}
	p.kube.t.Errorf("%s has no port %s", p.name, name)
	return 0
}

// command returns a command that runs in the pod.
func (p *pod) command(args ...string) *exec.Cmd {
	id := fmt.Sprintf("--userspec=+%d:+%d", p.SecurityContext.RunAsUser, p.SecurityContext.RunAsGroup)
	cmd := p.host.command("chroot", append([]string{id, "--groups=", p.root}, args...)...)
	cmd.Env = []string{"PATH=/bin:/sbin:/usr/bin:/usr/sbin"}
	for _, e := range p.Containers[0].Env {
		value := e.Value
		switch from := e.ValueFrom; {
		case from.SecretKeyRef != nil:
			var ok bool
			if value, ok = p.kube.secret(from.SecretKeyRef.Name)[from.SecretKeyRef.Key]; !ok && !from.SecretKeyRef.Optional {
				p.kube.t.Fatalf("%s: the Secret %s has no key %s", p.name, from.SecretKeyRef.Name, from.SecretKeyRef.Key)
			} else if !ok {
				continue
			}
		case from.FieldRef != nil:
			value = map[string]string{"metadata.name": p.name, "status.podIP": p.host.addr}[from.FieldRef.FieldPath]
		}
		cmd.Env = append(cmd.Env, e.Name+"="+value)
	}
	return cmd
}

func (p *pod) run(t *testing.T) {
	t.Helper()
	c := &p.Containers[0]
	var err error
	p.Process, err = harness.LaunchLogging(t, p.command(slices.Concat(c.Command, c.Args)...), p.log)
	if err != nil {
		t.Fatalf("start %s: %v\n%s", p.name, err, p.Tail())
	}
}

// awaitReady asks the readiness probe.
func (p *pod) awaitReady() {
	t, probe := p.kube.t, p.Containers[0].ReadinessProbe.HTTPGet
	t.Helper()
	url := fmt.Sprintf("http://%s:%d%s", p.host.addr, p.port(probe.Port), probe.Path)
	testwait.NoError(t, p.name+" is ready", func() error {
		res, err := client.Get(url)
		if err != nil {
			return fmt.Errorf("%w\n%s", err, p.Tail())
		}
		b, _ := io.ReadAll(res.Body)
		res.Body.Close()
		if res.StatusCode != 200 {
			return fmt.Errorf("%s\n%s", b, p.Tail())
		}
		return nil
	})
}

// test runs the pods of helm test.
func (k *kube) test() {
	k.t.Helper()
	ran := 0
	for _, o := range k.objects {
		if o.Kind != "Pod" || o.Metadata.Annotations["helm.sh/hook"] != "test" {
			continue
		}
		ran++
		p := k.add(o.Metadata.Name, o.Metadata.Labels, &o.Spec.podSpec)
		k.pods = k.pods[:len(k.pods)-1]
		p.write("/etc/hosts", k.hosts())
		out, err := p.command(slices.Concat(p.Containers[0].Command, p.Containers[0].Args)...).CombinedOutput()
		if err != nil {
			k.t.Errorf("%s: %v\n%s", p.name, err, out)
		}
		k.t.Logf("%s:\n%s", p.name, out)
	}
	if ran == 0 {
		k.t.Error("there is no test")
	}
}

// pod returns the first pod of a component.
func (k *kube) pod(component string) *pod {
	for _, p := range k.pods {
		if p.labels["app.kubernetes.io/component"] == component {
			return p
		}
	}
	k.t.Fatalf("there is no %s", component)
	return nil
}
