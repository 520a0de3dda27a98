// Package kube is a small client for the Kubernetes API server. Packages authn and authz use it for token
// and access reviews. The commands clew leave and clew rollout use it for the ingesters' pods.
package kube

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// Server is a Kubernetes API server. It is safe for concurrent use.
type Server struct {
	// Address is that of the server, such as https://10.0.0.1:443.
	Address string
	// Client trusts the server's certificate.
	Client *http.Client

	token     setting.Secret
	tokenFile string // read for each request: Kubernetes renews it
}

// serviceAccountDir has the token and the authority with which a pod reaches the server.
const serviceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount/"

const (
	timeout   = 5 * time.Second
	maxAnswer = 16 << 20 // thousands of projects with their annotations
	maxReason = 16 << 10
)

// File returns the file that Open reads: the kubeconfig, or else the pod's CA certificate.
func File(kubeconfig string) string { return cmp.Or(kubeconfig, serviceAccountDir+"ca.crt") }

// Open returns the server that a kubeconfig names; without one, that of the pod in which
// the process runs.
func Open(kubeconfig string) (*Server, error) {
	if kubeconfig != "" {
		s, err := readKubeconfig(kubeconfig)
		if err != nil {
			return nil, fmt.Errorf("kubeconfig %s: %w", kubeconfig, err)
		}
		return s, nil
	}
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, ErrNotInPod
	}
	ca, err := os.ReadFile(File(""))
	if err != nil {
		return nil, err
	}
	s := &Server{Address: "https://" + net.JoinHostPort(host, port), tokenFile: serviceAccountDir + "token"}
	return s, s.setTLS(ca, nil)
}

// ErrNotInPod is the error for a process that has no kubeconfig and runs in no pod.
var ErrNotInPod = errors.New("this process is not running in a Kubernetes pod: set kubeconfig")

func (s *Server) setTLS(ca []byte, own []tls.Certificate) error {
	c := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: own}
	if ca != nil {
		c.RootCAs = x509.NewCertPool()
		if !c.RootCAs.AppendCertsFromPEM(ca) {
			return errors.New("there is no certificate in the certificate authority")
		}
	}
	s.Client = &http.Client{Timeout: timeout, CheckRedirect: NoRedirect, Transport: &http.Transport{TLSClientConfig: c, ForceAttemptHTTP2: true, IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: 16}}
	return nil
}

// NoRedirect is the CheckRedirect of clients that send tokens and secrets: only the configured address
// gets them. By default Go would send the body of a request again after a 307.
func NoRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func (s *Server) ownToken() (string, error) {
	if s.tokenFile == "" {
		return string(s.token), nil
	}
	b, err := os.ReadFile(s.tokenFile)
	return strings.TrimSpace(string(b)), err
}

// Status is an error response from the server.
type Status struct {
	Code int
	Text string
}

func (s *Status) Error() string { return s.Text }

// Post sends a JSON object in the name of a token's owner, and reads the answer.
func (s *Server) Post(ctx context.Context, path, token string, body, answer any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return s.do(ctx, http.MethodPost, path, token, bytes.NewReader(b), answer)
}

// Get reads a JSON object in the name of a token's owner.
func (s *Server) Get(ctx context.Context, path, token string, answer any) error {
	return s.do(ctx, http.MethodGet, path, token, nil, answer)
}

// asSelf sends a request with the process's own token. The body may be nil.
func (s *Server) asSelf(ctx context.Context, method, path string, body, answer any) error {
	token, err := s.ownToken()
	if err != nil {
		return err
	}
	if body == nil {
		return s.do(ctx, method, path, token, nil, answer)
	}
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return s.do(ctx, method, path, token, bytes.NewReader(b), answer)
}

func (s *Server) do(ctx context.Context, method, path, token string, body io.Reader, answer any) error {
	r, err := http.NewRequestWithContext(ctx, method, s.Address+path, body)
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	r.Header.Set("Accept", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := s.Client.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		var why struct{ Message string }
		_ = json.NewDecoder(io.LimitReader(resp.Body, maxReason)).Decode(&why) // ignore bodies that are not Kubernetes errors, such as a proxy's
		return &Status{resp.StatusCode, strings.TrimSuffix(fmt.Sprintf("%s %s%s: %s: %s", method, s.Address, path, resp.Status, why.Message), ": ")}
	}
	return json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(answer)
}
