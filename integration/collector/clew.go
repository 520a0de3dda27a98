package collector

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/cluster/certs/certstest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// ClewURL is the address of Clew in collector.yaml.
const ClewURL = "http://clew.example.com:4318"

// Clew has the page's tenant.
type Clew struct{ *harness.Process }

// StartClew starts a Clew with multitenancy.
func StartClew(t *testing.T, args ...string) Clew {
	t.Helper()
	args = append([]string{"--set", "multitenancy=true", "--set", "self_tracing.enabled=false"}, args...)
	return Clew{harness.Start(t, t.TempDir(), args...)}
}

// StartGateway starts a Clew whose gateway has TLS, and gives the Collector collector.yaml and token.yaml for it.
// login says how the tenant authenticates, as YAML, and writer is the user who may write. args are for Clew.
func StartGateway(t *testing.T, c *Collector, login, writer string, args ...string) Clew {
	t.Helper()
	authority := certstest.New(t)
	cert, key, _ := authority.Write(t, c.Dir, authority.Issue(t, x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}}))
	c.Write(t, "tenants.yaml", fmt.Sprintf("tenants: [{name: shop, %s}]", login))
	c.Write(t, "rbac.yaml", fmt.Sprintf(`
roles: [{name: send, resources: [traces], tenants: [shop], permissions: [write]}]
roleBindings: [{name: send, roles: [send], subjects: [{kind: user, name: %q}]}]`, writer))
	args = append(args, "--set", "gateway.tls.cert_file="+cert, "--set", "gateway.tls.key_file="+key,
		"--set", "gateway.tenants_file="+filepath.Join(c.Dir, "tenants.yaml"),
		"--set", "gateway.rbac_file="+filepath.Join(c.Dir, "rbac.yaml"),
		"--set", "ports.gateway=0", "--set", "ports.gateway_grpc=0", "--set", "ports.gateway_internal=0")
	clew := StartClew(t, args...)
	files := Files(t)
	c.Configure(t, files["collector.yaml"], ClewURL, "http://"+FreeAddress(t)) // token.yaml must replace it
	c.Configure(t, files["token.yaml"], "clew.example.com", clew.Address(t, "Gateway"))
	return clew
}

// Read decodes the tenant's answer to a path of the UI's port. It reports whether Clew has found what the path names.
func (c Clew) Read(t *testing.T, path string, answer any) bool {
	t.Helper()
	status, body := harness.Get(t, "http://"+c.Jaeger+path, "X-Scope-OrgID", "shop")
	if status == http.StatusNotFound {
		return false
	}
	if status != http.StatusOK {
		t.Fatalf("%s: %d %s", path, status, body)
	}
	if err := json.Unmarshal(body, answer); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return true
}

// LastHour returns the parameters for a time range that ends after the current minute.
func LastHour() string {
	end := time.Now().Truncate(time.Minute).Add(time.Minute)
	return fmt.Sprintf("start=%d&end=%d", end.Add(-time.Hour).UnixMicro(), end.UnixMicro())
}

// counts are weighted, as the UI shows them.
type counts struct{ Calls, Errors float64 }

// services returns the requests of each service in the last hour.
func (c Clew) services(t *testing.T) map[string]counts {
	t.Helper()
	var answer struct {
		Services []struct {
			Name string
			Now  counts
		}
	}
	c.Read(t, "/api/clew/services?"+LastHour(), &answer)
	byName := map[string]counts{}
	for _, s := range answer.Services {
		byName[s.Name] = s.Now
	}
	return byName
}

// requests returns the number of requests of all services in the last hour.
func (c Clew) requests(t *testing.T) (sum float64) {
	t.Helper()
	for _, service := range c.services(t) {
		sum += service.Calls
	}
	return sum
}

// AwaitRequests waits until Clew shows exactly that many requests.
func (c Clew) AwaitRequests(t *testing.T, want int) {
	t.Helper()
	testwait.NoError(t, "the spans have arrived", func() error {
		if got := c.requests(t); got != float64(want) {
			return fmt.Errorf("%.0f requests, want %d", got, want)
		}
		return nil
	})
}
