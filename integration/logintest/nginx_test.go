package logintest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// nginxConfig leaves all sizes at their defaults. The other lines keep nginx in the foreground and in one folder.
const nginxConfig = `daemon off; pid nginx.pid; error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
  server {
    listen %s;
    location / { proxy_pass %s; proxy_set_header Host $http_host; }
  }
}
`

// startNginx starts a reverse proxy, and returns its URL.
func startNginx(t *testing.T, upstream string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, l.Addr(), upstream), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.ExtraFiles = []*os.File{socket}
	cmd.Env = append(os.Environ(), "NGINX=3;") // it inherits the socket, so no other test can take the port
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v: run integration/nginx.sh", err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it ends its worker too
		_ = cmd.Wait()
	})
	return "http://" + l.Addr().String()
}

// TestManyGroupsBehindNginx has a user with 200 groups and long tokens log in to two gateways, stay and log out.
func TestManyGroupsBehindNginx(t *testing.T) {
	effort.Require(t, effort.Full)
	var groups []string // those of carol
	for i := range 200 {
		b := sha256.Sum256([]byte{byte(i)})
		groups = append(groups, fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16]))
	}
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var asked struct{ Input struct{ Groups []string } }
		_ = json.NewDecoder(r.Body).Decode(&asked)
		fmt.Fprintf(w, `{"result":%t}`, slices.Equal(asked.Input.Groups, groups))
	}))
	defer hook.Close()
	for name, c := range map[string]struct {
		named   []string
		opa     string
		padding string
	}{
		"a role names one": {groups[199:], "", "1800"},
		"roles name all":   {groups, "", "1800"},
		"a hook needs all": {groups[:1], ", opa: {url: '" + hook.URL + "'}", "5000"},
	} {
		t.Run(name, func(t *testing.T) {
			balancer := newLoadBalancer(t, 2)
			base := startNginx(t, balancer.URL)
			callback := base + "/oidc/shop/callback"
			issuer := StartProvider(t, []string{callback}, "-padding="+c.padding, "-lifetime=15s")
			gateways(t, balancer,
				"tenants: [{name: shop, oidc: {clientID: clew, clientSecret: secret, groupClaim: groups, issuerURL: '"+issuer+"', redirectURL: '"+callback+"'}"+c.opa+"}]",
				"roles: [{name: r, resources: [traces], tenants: [shop], permissions: [read]}]\n"+
					"roleBindings: [{name: r, roles: [r], subjects: [{kind: group, name: "+strings.Join(c.named, "}, {kind: group, name: ")+"}]}]")
			page := base + "/api/traces/v1/shop/search"
			carol := NewPerson(t, nil)
			resp, body := carol.Login(page, "carol")
			renewals := 0
			testwait.Until(t, "the session is renewed", func() bool {
				if resp.StatusCode != http.StatusOK || resp.Request.URL.String() != page || !strings.HasPrefix(resp.Header.Get("Server"), "nginx") {
					t.Fatalf("after %d renewals: %s from %s: %.300s", renewals, resp.Status, resp.Request.URL, body)
				}
				renewals += len(resp.Cookies())
				resp, body = carol.Ask(http.MethodGet, page, nil)
				return renewals > 0
			})
			if resp, body := carol.Ask(http.MethodPost, base+"/oidc/shop/logout", url.Values{}); !strings.Contains(body, "Ended: shop") {
				t.Errorf("the logout: %s %.300s", resp.Status, body)
			}
		})
	}
}
