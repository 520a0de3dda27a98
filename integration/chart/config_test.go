package chart

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// secrets are those that the cases of testdata name and do not have.
func secrets(t *testing.T) map[string]map[string]string {
	t.Helper()
	cert, key := certificate(t)
	certs := map[string]string{"tls.crt": cert, "tls.key": key, "ca.crt": cert}
	bucket := map[string]string{"bucket": "traces", "endpoint": "https://s3.example.com", "access_key_id": "id", "access_key_secret": "secret", "role_arn": "arn:aws:iam::1:role/clew",
		"bucketname": "traces", "key.json": `{"type": "service_account"}`}
	gossip := map[string]string{"key": "5v0bsCcMPnYDSVyBbDfJXZMIYi/VIcIA0GXyqVTTUQE=", "first": "5v0bsCcMPnYDSVyBbDfJXZMIYi/VIcIA0GXyqVTTUQE="}
	tenants := map[string]string{
		"tenants.yaml": "tenants: [{name: dev, openshift: {serviceAccount: clew, redirectURL: https://clew.example.com/openshift/dev/callback, cookieSecret: 0123456789abcdef0123456789abcdef}}]",
		"rbac.yaml":    "roles: []\nroleBindings: []",
	}
	return map[string]map[string]string{
		"bucket": bucket, "clew-bucket": bucket, "tempo-bucket": bucket, "gossip": gossip, "clew-gossip": gossip, "tenants": tenants, "clew-tenants": tenants,
		"certificate": certs, "certificates": certs, "traces-tls": certs, "traces-clew-tls": certs, "traces-gateway-tls": certs, "traces-clew-gateway-tls": certs,
		"tempo-traces-clew-gateway-tls": certs,
		"authorities":                   certs,
		"clew-container":                {"container": "traces", "account_name": "shop", "account_key": "c2VjcmV0"},
		"container":                     {"container": "traces", "connection_string": "AccountName=shop;AccountKey=c2VjcmV0"},
		"clew-receivers":                {"slack-url": "http://127.0.0.1:1/hook"},
		"receivers":                     {"receivers.yaml": "{receivers: [{name: team, slack: {url_file: url}}], routes: [{receivers: [team], tenants: [shop]}]}", "url": "http://127.0.0.1:1/hook"},
		"clew-login":                    {"CLIENT_SECRET": "secret", "COOKIE_SECRET": "3f1c9a7be2d84c60a5b7d90e4f2a6c18"},
		"clew-targets":                  {"remote-write.yaml": "targets: [{name: mimir, endpoint: 'https://mimir/api/v1/push', tenants: [shop], bearer_token_file: token}]", "token": "secret"},
	}
}

func certificate(t *testing.T) (cert, key string) {
	t.Helper()
	k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"clew"}, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, c, c, k.Public(), k)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(k)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

// TestConfig has every container of Clew's check its configuration, with the files and the
// environment that its pod has.
func TestConfig(t *testing.T) {
	t.Parallel()
	c := load(t)
	for name, values := range cases(t) {
		objects, _, err := render(c, values)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		accepted(t, name, objects)
	}
}

// accepted does it for some objects.
func accepted(t *testing.T, name string, objects []string) {
	t.Helper()
	bin, err := clew()
	if err != nil {
		t.Fatal("build clew:", err)
	}
	p := &pods{t: t, bin: bin, files: secrets(t)}
	var specs []*corev1.PodSpec
	for _, text := range objects {
		o, err := decode(text)
		if err != nil {
			t.Fatal(err)
		}
		switch o := o.(type) {
		case *corev1.ConfigMap:
			p.files[o.Name] = o.Data
		case *corev1.Secret:
			p.files[o.Name] = o.StringData
		case *appsv1.Deployment:
			specs = append(specs, &o.Spec.Template.Spec)
		case *appsv1.StatefulSet:
			specs = append(specs, &o.Spec.Template.Spec)
		case *corev1.Pod:
			specs = append(specs, &o.Spec)
		}
	}
	if len(specs) < 2 {
		t.Errorf("%s: only %d pods", name, len(specs))
	}
	for _, spec := range specs {
		p.check(name, spec)
	}
}

type pods struct {
	t     *testing.T
	bin   string
	files map[string]map[string]string // of ConfigMaps and Secrets
}

// check runs what a pod runs, but for the work itself.
func (p *pods) check(name string, spec *corev1.PodSpec) {
	main := &spec.Containers[0]
	root := p.t.TempDir()
	// There is no folder such as /etc/clew on this machine.
	here := strings.NewReplacer("/etc/clew/", root+"/etc/clew/", "/var/lib/clew", root+"/var/lib/clew")
	for _, m := range main.VolumeMounts {
		for file, text := range p.volume(spec, m.Name) {
			path := filepath.Join(root, m.MountPath, file)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(here.Replace(text)), 0o600)); err != nil {
				p.t.Fatal(err)
			}
		}
	}
	limit := main.Resources.Limits.Memory()
	// What clew takes of its container.
	env := []string{"HOME=" + root, fmt.Sprintf("GOMEMLIMIT=%d", limit.Value()/10*9)}
	for _, from := range main.EnvFrom {
		if from.SecretRef == nil {
			continue
		}
		for key, value := range p.files[from.SecretRef.Name] {
			env = append(env, key+"="+value)
		}
	}
	for _, e := range main.Env {
		value := e.Value
		if from := e.ValueFrom; from != nil && from.SecretKeyRef != nil {
			var ok bool
			if value, ok = p.files[from.SecretKeyRef.Name][from.SecretKeyRef.Key]; !ok && (from.SecretKeyRef.Optional == nil || !*from.SecretKeyRef.Optional) {
				p.t.Errorf("%s: no Secret %s with %s", name, from.SecretKeyRef.Name, from.SecretKeyRef.Key)
			} else if !ok {
				continue
			}
		} else if from != nil {
			value = map[string]string{"metadata.name": "pod-0", "status.podIP": "10.0.0.1"}[from.FieldRef.FieldPath]
		}
		env = append(env, e.Name+"="+here.Replace(value))
	}
	run := func(command []string, last string) {
		p.t.Helper()
		for i := range command {
			command[i] = here.Replace(command[i])
		}
		cmd := exec.Command(p.bin, append(command[1:], last)...)
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil || bytes.Contains(out, []byte("more than the memory limit")) {
			p.t.Errorf("%s: %q: %v\n%s", name, cmd.Args[1:], err, out)
		}
	}
	last := "--verify-config"
	if len(main.Command) > 1 {
		last = "--help" // which finds flags that do not exist
	}
	run(slices.Concat(main.Command, main.Args), last)
	if l := main.Lifecycle; l != nil && l.PreStop.Exec != nil {
		run(l.PreStop.Exec.Command, "--help")
	}
}

// projected returns the files of the Secrets in a projected volume.
func (p *pods) projected(v *corev1.ProjectedVolumeSource) map[string]string {
	out := map[string]string{}
	for _, source := range v.Sources {
		if source.Secret == nil {
			continue
		}
		files, ok := p.files[source.Secret.Name]
		if !ok {
			p.t.Errorf("there is no Secret %s", source.Secret.Name)
		}
		maps.Copy(out, files)
	}
	return out
}

// volume returns the files of a volume.
func (p *pods) volume(spec *corev1.PodSpec, name string) map[string]string {
	for _, v := range spec.Volumes {
		if v.Name != name {
			continue
		}
		var from string
		var items []corev1.KeyToPath
		switch {
		case v.ConfigMap != nil:
			from, items = v.ConfigMap.Name, v.ConfigMap.Items
		case v.Secret != nil:
			from, items = v.Secret.SecretName, v.Secret.Items
		case v.Projected != nil:
			return p.projected(v.Projected)
		default:
			return nil
		}
		all, ok := p.files[from]
		if !ok {
			p.t.Errorf("there is no ConfigMap or Secret %s", from)
		}
		if len(items) == 0 {
			return all
		}
		out := map[string]string{}
		for _, i := range items {
			if out[i.Path], ok = all[i.Key]; !ok {
				p.t.Errorf("%s has no %s", from, i.Key)
			}
		}
		return out
	}
	return nil // a disk
}
