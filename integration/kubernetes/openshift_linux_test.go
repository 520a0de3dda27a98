package kubernetes

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/logintest"
)

// openShift is what OpenShift adds to Kubernetes so that people can log in: the addresses
// of its OAuth server, whose clients are service accounts, and what tells the API server
// whose an OAuth token is. People log in at a real provider, that of
// integration/oidcprovider.
type openShift struct {
	*httptest.Server
	ca       string // a file
	provider struct {
		Authorization string `json:"authorization_endpoint"`
		Token         string `json:"token_endpoint"`
		User          string `json:"userinfo_endpoint"`
	}
	api *cluster
}

// newOpenShift starts one whose people may come back to some addresses. api is for the
// caller to set.
func newOpenShift(t *testing.T, callbacks ...string) *openShift {
	t.Helper()
	o := &openShift{ca: filepath.Join(t.TempDir(), "ca.crt")}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, logintest.StartProvider(t, callbacks)+".well-known/openid-configuration", nil)
	if err == nil {
		err = fetch(r, &o.provider)
	}
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/oauth-authorization-server", o.discovery)
	mux.HandleFunc("GET /oauth/authorize", o.authorize)
	mux.HandleFunc("POST /oauth/token", o.exchange)
	mux.HandleFunc("POST /review", o.review)
	mux.HandleFunc("/", o.pass)
	o.Server = httptest.NewTLSServer(mux)
	t.Cleanup(o.Close)
	write(t, o.ca, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: o.Certificate().Raw})))
	return o
}

func (o *openShift) discovery(w http.ResponseWriter, _ *http.Request) {
	_ = json.NewEncoder(w).Encode(object{"issuer": o.URL, "authorization_endpoint": o.URL + "/oauth/authorize", "token_endpoint": o.URL + "/oauth/token"})
}

// authorize sends people to the provider, which has other names for clients and scopes.
func (o *openShift) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if !o.mayReturn(r.Context(), q.Get("client_id"), q.Get("redirect_uri")) {
		http.Error(w, `{"error":"unauthorized_client"}`, http.StatusBadRequest)
		return
	}
	if q.Get("scope") != "user:info user:check-access user:list-projects" { // service accounts may ask for no other of a user
		http.Error(w, `{"error":"invalid_scope"}`, http.StatusBadRequest)
		return
	}
	q.Set("client_id", "clew")
	q.Set("scope", "openid profile")
	http.Redirect(w, r, o.provider.Authorization+"?"+q.Encode(), http.StatusFound)
}

// mayReturn reports whether an annotation of a service account has an address to come back
// to.
func (o *openShift) mayReturn(ctx context.Context, client, address string) bool {
	parts := strings.Split(client, ":")
	if len(parts) != 4 {
		return false
	}
	var account struct {
		Metadata struct{ Annotations map[string]string }
	}
	if err := o.api.Get(ctx, fmt.Sprintf("/api/v1/namespaces/%s/serviceaccounts/%s", parts[2], parts[3]), admin, &account); err != nil {
		return false
	}
	for name, value := range account.Metadata.Annotations {
		if strings.HasPrefix(name, "serviceaccounts.openshift.io/oauth-redirecturi.") && value == address {
			return true
		}
	}
	return false
}

// exchange gives tokens to service accounts that prove who they are by their own.
func (o *openShift) exchange(w http.ResponseWriter, r *http.Request) {
	who, err := o.api.ReviewToken(r.Context(), r.PostFormValue("client_secret"), nil)
	if err != nil || !who.Known || who.User != r.PostFormValue("client_id") {
		http.Error(w, `{"error":"unauthorized_client"}`, http.StatusUnauthorized)
		return
	}
	r.PostForm.Del("client_id")
	r.PostForm.Del("client_secret")
	req, err := http.NewRequestWithContext(r.Context(), http.MethodPost, o.provider.Token, strings.NewReader(r.PostForm.Encode()))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.SetBasicAuth("clew", "secret")
	var got object
	if err := fetch(req, &got); err != nil {
		http.Error(w, `{"error":"invalid_grant"}`, http.StatusBadRequest)
		return
	}
	delete(got, "id_token") // OpenShift has none
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(got)
}

// review tells the API server whose an OAuth token is.
func (o *openShift) review(w http.ResponseWriter, r *http.Request) {
	var review struct{ Spec struct{ Token string } }
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, o.provider.User, nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	req.Header.Set("Authorization", "Bearer "+review.Spec.Token)
	var who struct {
		Name   string
		Groups []string
	}
	status := object{"authenticated": false}
	if fetch(req, &who) == nil && who.Name != "" {
		status = object{"authenticated": true, "user": object{"username": who.Name, "groups": append(who.Groups, "system:authenticated:oauth")}}
	}
	_ = json.NewEncoder(w).Encode(object{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "status": status})
}

// pass leaves all else to Kubernetes.
func (o *openShift) pass(w http.ResponseWriter, r *http.Request) {
	to, err := url.Parse(o.api.Address)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	p := &httputil.ReverseProxy{Transport: o.api.Client.Transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}
	p.ServeHTTP(w, r)
}

func fetch(r *http.Request, answer any) error {
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", r.URL, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(answer)
}

// pod runs clew as a pod of the cluster does: it finds the API server and a service account
// where Kubernetes puts them. It needs to see other folders than the machine for that.
func (o *openShift) pod(t *testing.T, space, token string, args ...string) *program {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"namespace": space, "token": token} {
		write(t, filepath.Join(dir, name), text)
	}
	ca, err := os.ReadFile(o.ca)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "ca.crt"), string(ca))
	flags := "-m"
	if os.Getuid() != 0 {
		flags = "-Urm"
	}
	if out, err := exec.Command("unshare", flags, "mount", "-t", "tmpfs", "none", "/run").CombinedOutput(); err != nil {
		t.Fatalf("a pod needs folders of its own: unshare: %v: %s", err, out)
	}
	const mount = `set -e
mount -t tmpfs none "$(readlink -f /var/run)"
mkdir -p /var/run/secrets/kubernetes.io
cp -r "$ACCOUNT" /var/run/secrets/kubernetes.io/serviceaccount
exec "$@"`
	cmd := exec.Command("unshare", append([]string{flags, "sh", "-c", mount, "sh"}, args...)...)
	host, port, _ := strings.Cut(o.Listener.Addr().String(), ":")
	cmd.Env = append(os.Environ(), "ACCOUNT="+dir, "KUBERNETES_SERVICE_HOST="+host, "KUBERNETES_SERVICE_PORT="+port)
	return run(t, dir, cmd)
}
