package kubernetes

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// cluster is an API server with its store, and nothing else.
type cluster struct {
	*kube.Server
	ca   string          // a file
	key  *rsa.PrivateKey // signs the tokens of service accounts
	home string          // a folder for the caches of helm and kubectl
}

// admin is the token of somebody who may do everything.
const admin = "admin"

// newCluster starts one. asks is the address of whom it asks about tokens that it does not
// know, as OpenShift's does, with a file of the certificate.
func newCluster(t *testing.T, asks, ca string) *cluster {
	t.Helper()
	store, server := find(t, "etcd"), find(t, "kube-apiserver")
	dir := t.TempDir()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "key.pem"), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
	write(t, filepath.Join(dir, "tokens.csv"), admin+`,admin,admin,"system:masters"`)
	kubeconfig(t, filepath.Join(dir, "asks.yaml"), asks, ca, "")

	// These are the names of sockets in the folder.
	run(t, dir, exec.Command(store, "--data-dir=data", "--unsafe-no-fsync", "--listen-client-urls=unix://client:1", "--advertise-client-urls=unix://client:1",
		"--listen-peer-urls=unix://peer:1", "--initial-advertise-peer-urls=http://localhost:1", "--initial-cluster=default=http://localhost:1"))
	c := &cluster{ca: filepath.Join(dir, "certs", "apiserver.crt"), key: key, home: t.TempDir()}
	onPort(t, func(address string) error {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return err
		}
		p := run(t, dir, exec.Command(server, "--etcd-servers=unix://client:1", "--cert-dir=certs", "--bind-address="+host, "--advertise-address="+host, "--secure-port="+port, "--endpoint-reconciler-type=none",
			"--authorization-mode=RBAC", "--token-auth-file=tokens.csv", "--authentication-token-webhook-config-file=asks.yaml", "--authentication-token-webhook-version=v1",
			"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file=key.pem", "--service-account-signing-key-file=key.pem", "--service-cluster-ip-range=10.0.0.0/24"))
		return p.await(t, func() error {
			file := filepath.Join(dir, "admin.yaml")
			kubeconfig(t, file, "https://"+address, c.ca, admin)
			if c.Server, err = kube.Open(file); err != nil {
				return err // it has no certificate yet
			}
			c.Client.Timeout = time.Minute
			resp, err := c.Client.Get(c.Address + "/readyz")
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				return errors.New(resp.Status)
			}
			return nil
		})
	})
	return c
}

// kubeconfig writes how a server is reached.
func kubeconfig(t *testing.T, file, server, ca, token string) {
	t.Helper()
	user := ""
	if token != "" {
		user = "token: " + token
	}
	if ca != "" {
		ca = ", certificate-authority: " + ca
	}
	write(t, file, fmt.Sprintf("{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: k, user: u}}], clusters: [{name: k, cluster: {server: %q%s}}], users: [{name: u, user: {%s}}]}", server, ca, user))
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// object is a manifest.
type object map[string]any

func parse(t *testing.T, doc string) object {
	t.Helper()
	var o object
	if err := yaml.Unmarshal([]byte(doc), &o); err != nil {
		t.Fatal(err)
	}
	return o
}

func (o object) String() string {
	meta, _ := o["metadata"].(object)
	return fmt.Sprint(o["kind"], " ", meta["name"])
}

// errNoKind says that a server does not have the kind of an object.
var errNoKind = errors.New("the server has no such kind")

// create sends an object to a namespace, if it lives in one. Keys that the server does not
// know are errors. query may ask for a dry run.
func (c *cluster) create(t *testing.T, namespace, query string, o object) error {
	t.Helper()
	version, _ := o["apiVersion"].(string)
	path := "/apis/" + version
	if !strings.Contains(version, "/") {
		path = "/api/" + version
	}
	var known struct {
		Resources []struct {
			Name, Kind string
			Namespaced bool
		}
	}
	var no *kube.Status
	if err := c.Get(t.Context(), path, admin, &known); errors.As(err, &no) && no.Code == http.StatusNotFound {
		return fmt.Errorf("%s: %w", version, errNoKind)
	} else if err != nil {
		return err
	}
	for _, r := range known.Resources {
		if r.Kind != o["kind"] || strings.Contains(r.Name, "/") {
			continue
		}
		if r.Namespaced {
			path += "/namespaces/" + namespace
		}
		var made object
		return c.Post(t.Context(), path+"/"+r.Name+"?fieldValidation=Strict"+query, admin, o, &made)
	}
	return fmt.Errorf("%s %v: %w", version, o["kind"], errNoKind)
}

// must creates objects, with --- between them.
func (c *cluster) must(t *testing.T, namespace, docs string) {
	t.Helper()
	for doc := range strings.SplitSeq(docs, "---\n") {
		o := parse(t, doc)
		if err := c.create(t, namespace, "", o); err != nil {
			t.Fatalf("%s: %v", o, err)
		}
	}
}

// token returns one of a service account for an audience; none: the server itself.
func (c *cluster) token(t *testing.T, namespace, account string, audiences ...string) string {
	t.Helper()
	var got struct{ Status struct{ Token string } }
	err := c.Post(t.Context(), fmt.Sprintf("/api/v1/namespaces/%s/serviceaccounts/%s/token", namespace, account), admin,
		object{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": object{"audiences": audiences}}, &got)
	if err != nil || got.Status.Token == "" {
		t.Fatalf("no token for %s: %v", account, err)
	}
	return got.Status.Token
}

// awaitRole waits until somebody may do something in a namespace, empty: anywhere. The server
// goes by a new role a moment after it was made.
func (c *cluster) awaitRole(t *testing.T, token, namespace, verb, group, resource, name string) {
	t.Helper()
	review := object{"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
		"spec": object{"resourceAttributes": object{"namespace": namespace, "verb": verb, "group": group, "resource": resource, "name": name}}}
	testwait.NoError(t, "the role to "+verb+" "+resource+" is in force", func() error {
		var got struct{ Status struct{ Allowed bool } }
		err := c.Post(t.Context(), "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", token, review, &got)
		if err == nil && !got.Status.Allowed {
			err = errors.New("not allowed")
		}
		return err
	})
}

// as returns the server as somebody else reaches it.
func (c *cluster) as(t *testing.T, token string) (config string) {
	t.Helper()
	config = filepath.Join(t.TempDir(), "config")
	kubeconfig(t, config, c.Address, c.ca, token)
	return config
}
