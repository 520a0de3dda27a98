package system

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestChartTLS runs the chart with TLS everywhere. Traces are written and read by a component,
// and by somebody who logs in at the gateway.
func TestChartTLS(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	rendered, err := os.ReadFile("../chart/testdata/gateway.yaml")
	if err != nil {
		t.Fatal(err)
	}
	network := newNetwork(t)
	bucket := s3test.Start(t).ProxyOn(t, network.gateway())
	k := newKube(t, network, append(signed(t, rendered), rendered,
		secretOf(t, "gossip", map[string]string{"key": "5v0bsCcMPnYDSVyBbDfJXZMIYi/VIcIA0GXyqVTTUQE="}),
		secretOf(t, "bucket", map[string]string{"bucket": bucket.Bucket, "endpoint": bucket.Endpoint, "access_key_id": bucket.AccessKey, "access_key_secret": bucket.SecretKey}))...)
	for _, o := range k.objects {
		if o.hasPods() {
			for i := range o.Spec.Replicas {
				k.add(fmt.Sprintf("%s-%d", o.Metadata.Name, i), o.Spec.Template.Metadata.Labels, &o.Spec.Template.Spec)
			}
		}
	}
	hosts := k.hosts()
	for _, p := range k.pods {
		p.write("/etc/hosts", hosts+k.pod("gateway").host.addr+" clew.example.com\n")
		p.run(t)
	}
	// Kubernetes has no client certificate, and trusts any server certificate.
	probe := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for _, p := range k.pods {
		url := fmt.Sprintf("https://%s:%d", p.host.addr, p.port("admin"))
		testwait.NoError(t, p.name+" is ready", func() error {
			code, err := answerOf(probe, url+"/ready")
			if code != 200 {
				return fmt.Errorf("%d, %w\n%s", code, err, p.Tail())
			}
			return nil
		})
		if code, err := answerOf(probe, url+"/status"); code != http.StatusForbidden {
			t.Errorf("%s shows its status to anybody: %d, %v", p.name, code, err)
		}
	}
	k.test()

	verify := func(token string) ([]byte, error) {
		return k.pod("gateway").command("clew", "verify", "--otlp-url=clew.example.com:8090", "--url=https://clew.example.com:8080/api/traces/v1/shop/tempo",
			"--ca=/etc/clew/gateway-tls/ca.crt", "--tenant=shop", "--header=authorization=Bearer "+token, "--wait=2m").CombinedOutput()
	}
	if out, err := verify("password"); err != nil {
		t.Errorf("through the gateway: %v\n%s", err, out)
	}
	if out, err := verify("guess"); err == nil {
		t.Errorf("the gateway lets anybody in:\n%s", out)
	}

	testwait.NoError(t, "the objective of the values is evaluated", func() error {
		req, err := http.NewRequest(http.MethodGet, "https://"+k.pod("gateway").host.addr+":8080/api/traces/v1/shop/prometheus/api/v1/objectives", nil)
		if err != nil {
			return err
		}
		req.Header.Set("Authorization", "Bearer password")
		res, err := probe.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, _ := io.ReadAll(res.Body); !bytes.Contains(body, []byte(`"slowTraces":"https://clew.example.com/api/traces/v1/shop/search?`)) {
			return fmt.Errorf("%s: %s", res.Status, body)
		}
		return nil
	})
}

func answerOf(c *http.Client, url string) (int, error) {
	res, err := c.Get(url)
	if err != nil {
		return 0, err
	}
	res.Body.Close()
	return res.StatusCode, nil
}

func secretOf(t *testing.T, name string, data map[string]string) []byte {
	t.Helper()
	b, err := json.Marshal(map[string]any{"kind": "Secret", "metadata": map[string]string{"name": name}, "stringData": data})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// signed creates the Secrets that cert-manager would create for the Certificates, with one CA.
func signed(t *testing.T, manifests []byte) (secrets [][]byte) {
	t.Helper()
	authority := certstest.New(t)
	usages := map[string]x509.ExtKeyUsage{"server auth": x509.ExtKeyUsageServerAuth, "client auth": x509.ExtKeyUsageClientAuth}
	for d := yaml.NewDecoder(bytes.NewReader(manifests)); ; {
		var o struct {
			Kind string
			Spec struct {
				SecretName string   `yaml:"secretName"`
				DNSNames   []string `yaml:"dnsNames"`
				Usages     []string
			}
		}
		if err := d.Decode(&o); errors.Is(err, io.EOF) {
			return secrets
		} else if err != nil {
			t.Fatal(err)
		}
		if o.Kind != "Certificate" {
			continue
		}
		c := x509.Certificate{DNSNames: o.Spec.DNSNames, KeyUsage: x509.KeyUsageDigitalSignature}
		for _, u := range o.Spec.Usages {
			if usage, ok := usages[u]; ok {
				c.ExtKeyUsage = append(c.ExtKeyUsage, usage)
			}
		}
		secret := map[string]string{}
		cert, key, ca := authority.Write(t, t.TempDir(), authority.Issue(t, c))
		for _, file := range []string{cert, key, ca} {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			secret[filepath.Base(file)] = string(text)
		}
		secrets = append(secrets, secretOf(t, o.Spec.SecretName, secret))
	}
}
