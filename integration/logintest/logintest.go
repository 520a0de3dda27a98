// Package logintest has people log in for tests: at a real OpenID provider, with a browser
// without a screen.
package logintest

import (
	"bufio"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/integration/harness"
)

// Password is that of everybody at the provider.
const Password = "verysecure"

// StartProvider starts the provider of integration/oidcprovider, beside whose folder that of
// the test lies, and returns its issuer. People may come back to the callbacks.
func StartProvider(t *testing.T, callbacks []string, flags ...string) (issuer string) {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "oidcprovider")
	build := exec.Command("go", "build", "-o", bin, ".")
	build.Dir = "../oidcprovider"
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	cmd := exec.Command(bin, append([]string{"-leash", "-redirects", strings.Join(callbacks, ",")}, flags...)...)
	cmd.Stderr = os.Stderr
	leash, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		leash.Close()
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// Clew returns the command line of a gateway with the given tenants.yaml, its files in a folder, and no port that is fixed.
func Clew(t *testing.T, dir, tenants string) (args []string) {
	t.Helper()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "tenants.yaml")
	if err := os.WriteFile(file, []byte(tenants), 0o600); err != nil {
		t.Fatal(err)
	}
	args = []string{bin, "--data-dir=" + filepath.Join(dir, "data"), "--set=multitenancy=true", "--set=self_tracing.enabled=false", "--set=ingester.log.min_free_bytes=0", "--set=gateway.tenants_file=" + file}
	config, err := exec.Command(bin, "config").Output()
	var known struct{ Ports map[string]any }
	if err == nil {
		err = yaml.Unmarshal(config, &known)
	}
	if err != nil || len(known.Ports) == 0 {
		t.Fatalf("clew config: %v", err)
	}
	for port := range known.Ports {
		args = append(args, "--set=ports."+port+"=0")
	}
	return args
}

// TellsSecrets reports whether a log has a token or a password.
func TellsSecrets(log string) bool {
	return strings.Contains(log, "eyJ") || strings.Contains(log, Password)
}

// Person is a browser without a screen.
type Person struct {
	*testing.T
	*http.Client
}

// NewPerson returns one that connects by a transport; nil: as others do.
func NewPerson(t *testing.T, by http.RoundTripper) *Person {
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &Person{t, &http.Client{Jar: jar, Transport: by}}
}

// Ask sends a request, with a form unless it is nil, and returns the answer and its body.
func (p *Person) Ask(method, address string, form url.Values, headers ...string) (*http.Response, string) {
	p.Helper()
	r, err := http.NewRequestWithContext(p.Context(), method, address, strings.NewReader(form.Encode()))
	if err != nil {
		p.Fatal(err)
	}
	r.Header.Set("Accept", "text/html,*/*")
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := p.Do(r)
	if err != nil {
		p.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		p.Fatal(err)
	}
	return resp, string(b)
}

var requestID = regexp.MustCompile(`name="id" value="([^"]+)"`)

// Login opens a page, and logs in at the provider, where that leads.
func (p *Person) Login(page, name string) (*http.Response, string) {
	p.Helper()
	resp, body := p.Ask(http.MethodGet, page, nil)
	id := requestID.FindStringSubmatch(body)
	if id == nil {
		p.Fatalf("%s leads to %s, which is no login: %.300s", page, resp.Request.URL, body)
	}
	return p.Ask(http.MethodPost, resp.Request.URL.Scheme+"://"+resp.Request.URL.Host+"/login/username", url.Values{"id": {id[1]}, "username": {name}, "password": {Password}})
}
