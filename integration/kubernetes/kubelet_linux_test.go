package kubernetes

import (
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/integration/harness"
)

// A pod with this image never starts, and neither does one with this argument.
const (
	missingTag  = "missing"
	badArgument = "--no-such-flag"
)

type pod struct {
	kube.Pod
	Spec struct {
		NodeName, ServiceAccountName string
		Containers                   []struct {
			Image         string
			Command, Args []string
		}
	}
}

func (p *pod) component() string { return p.Metadata.Labels["app.kubernetes.io/component"] }

// container is what runs in a pod.
type container struct {
	ready func() bool
	stop  func()
}

// kubelet plays the scheduler and the kubelet of one namespace, whenever sync is called. The rollout
// controller is a real process with its pod's arguments and permissions. Other pods only report ready.
type kubelet struct {
	t         *testing.T
	api       *cluster
	namespace string
	// startIngester, if set, runs real ingesters.
	startIngester func(*pod) *container

	pods       []*pod
	containers map[string]*container // by UID
	stopped    []string              // the ingesters that were deleted, such as "a-0"
}

func (k *kubelet) path() string { return "/api/v1/namespaces/" + k.namespace + "/pods" }

func (k *kubelet) sync() {
	k.t.Helper()
	var list struct{ Items []*pod }
	if err := k.api.Get(k.t.Context(), k.path(), admin, &list); err != nil {
		k.t.Fatal(err)
	}
	k.pods = list.Items
	for _, p := range k.pods {
		path, c := k.path()+"/"+p.Metadata.Name, k.containers[p.Metadata.UID]
		switch {
		case p.Metadata.Terminating():
			if c != nil {
				c.stop()
			}
			delete(k.containers, p.Metadata.UID)
			if p.component() == "ingester" {
				k.stopped = append(k.stopped, strings.TrimPrefix(p.Metadata.Name, "clew-ingester-"))
			}
			k.send(http.MethodDelete, path, `{"gracePeriodSeconds": 0}`)
		case p.Spec.NodeName == "":
			k.send(http.MethodPost, path+"/binding", `{"metadata": {"name": "`+p.Metadata.Name+`"}, "target": {"name": "node"}}`)
		case c == nil:
			k.containers[p.Metadata.UID] = k.start(p)
		case c.ready() != p.Ready():
			status := map[bool]string{true: "False", false: "True"}[p.Ready()]
			k.send(http.MethodPatch, path+"/status", `{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "`+status+`"}]}}`)
		}
	}
}

// send changes a pod, unless that is gone or being deleted.
func (k *kubelet) send(method, path, body string) {
	k.t.Helper()
	r, err := http.NewRequestWithContext(k.t.Context(), method, k.api.Address+path, strings.NewReader(body))
	if err != nil {
		k.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+admin)
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := k.api.Client.Do(r)
	if err != nil {
		k.t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode/100 != 2 && resp.StatusCode != http.StatusNotFound && resp.StatusCode != http.StatusConflict {
		k.t.Fatalf("%s %s: %s", method, path, resp.Status)
	}
}

func (k *kubelet) start(p *pod) *container {
	c := p.Spec.Containers[0]
	works := !strings.HasSuffix(c.Image, ":"+missingTag) && !slices.Contains(c.Args, badArgument)
	switch {
	case works && p.component() == "rollout":
		return k.startController(p)
	case works && p.component() == "ingester" && k.startIngester != nil:
		return k.startIngester(p)
	}
	return &container{ready: func() bool { return works }, stop: func() {}}
}

func (k *kubelet) startController(p *pod) *container {
	t := k.t
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	config := k.api.as(t, k.api.token(t, k.namespace, p.Spec.ServiceAccountName))
	c := p.Spec.Containers[0]
	var process *program
	address := onPort(t, func(address string) error {
		args := slices.Concat(c.Command[1:], c.Args, []string{"--kubeconfig", config, "--listen", address, "--min-ready", "0s"})
		process = run(t, t.TempDir(), exec.Command(bin, args...))
		return process.await(t, func() error {
			_, err := probe(address)
			return err
		})
	})
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(process.lastWords())
		}
	})
	return &container{ready: readiness(address), stop: func() {
		if err := process.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Errorf("%v: %s", err, process.lastWords())
		}
		<-process.Done()
	}}
}

func probe(address string) (ready bool, err error) {
	client := http.Client{Timeout: time.Minute}
	resp, err := client.Get("http://" + address + "/ready")
	if err != nil {
		return false, err
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK, nil
}

func readiness(address string) func() bool {
	return func() bool {
		ready, _ := probe(address) // no answer means not ready
		return ready
	}
}
