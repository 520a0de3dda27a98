package sharedflags

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/pflag"
	"golang.org/x/net/http/httpguts"

	"github.com/clewtrace/clew/internal/loadgen/drive"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Server says how a command reaches a server. No environment variable changes it, because a script that deletes
// would then reach another server or tenant than it names.
type Server struct {
	// URL and Timeout have their defaults when the flags are registered.
	URL     string
	Timeout time.Duration

	tenant, token, tokenFile string
	headers                  []string
	ca, cert, key            string
	insecure                 bool
	tempoPrefix              *string // nil until the server has said
}

// Register adds the flags. urlHelp says which server and port the command needs.
func (s *Server) Register(f *pflag.FlagSet, urlHelp string) {
	s.RegisterForeign(f, urlHelp)
	f.StringVar(&s.tenant, "tenant", "", "tenant, sent as X-Scope-OrgID")
}

// RegisterForeign is Register without --tenant, for a server that is not Clew.
func (s *Server) RegisterForeign(f *pflag.FlagSet, urlHelp string) {
	f.StringVar(&s.URL, "url", s.URL, urlHelp)
	f.StringVar(&s.token, "token", "", "bearer token to send with each request")
	f.StringVar(&s.tokenFile, "token-file", "", "file with the token, which keeps it out of the list of processes")
	f.StringArrayVar(&s.headers, "header", nil, "key=value to send with each request; repeatable")
	f.StringVar(&s.ca, "ca", "", "file with the certificate of the CA to trust")
	f.StringVar(&s.cert, "cert", "", "file with the client's certificate")
	f.StringVar(&s.key, "key", "", "file with the client's private key")
	f.BoolVar(&s.insecure, "insecure-skip-verify", false, "trust any certificate")
	f.Var(setting.Duration{To: &s.Timeout}, "timeout", "timeout of one request")
}

// Base returns the URL with a scheme, and without a slash at its end.
func (s *Server) Base() (*url.URL, error) {
	base := strings.TrimRight(strings.TrimSpace(s.URL), "/")
	if !strings.Contains(base, "://") {
		base = "http://" + base
	}
	u, err := url.Parse(base)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" {
		return nil, errors.New("--url: want a URL such as http://localhost:16686")
	}
	return u, nil
}

// Header returns the headers to send with each request. Its errors do not repeat the values, which may be secrets.
func (s *Server) Header() (http.Header, error) {
	header := http.Header{}
	for _, h := range s.headers {
		key, value := splitHeader(h)
		if !httpguts.ValidHeaderFieldName(key) {
			return nil, errors.New("--header: want key=value")
		}
		header.Set(key, value)
	}
	authorization, err := s.authorization()
	if err != nil {
		return nil, err
	}
	for _, own := range []struct{ flag, key, value string }{{"tenant", tenant.Header, s.tenant}, {"token", "Authorization", authorization}} {
		if own.value == "" {
			continue
		}
		named := header.Get(own.key)
		if named != "" && named != own.value {
			return nil, fmt.Errorf("--%s and --header name different %[1]ss", own.flag)
		}
		header.Set(own.key, own.value)
	}
	return header, nil
}

func splitHeader(h string) (key, value string) {
	at := strings.IndexAny(h, "=:")
	return strings.TrimSpace(h[:max(at, 0)]), strings.TrimSpace(h[at+1:])
}

// PreferTenant lets --tenant override a --header that names another tenant, with a warning. It is for the commands
// that were released with that rule: Header refuses such flags.
func (s *Server) PreferTenant(warnings io.Writer) {
	s.headers = slices.DeleteFunc(s.headers, func(h string) bool {
		key, value := splitHeader(h)
		differs := s.tenant != "" && strings.EqualFold(key, tenant.Header) && value != s.tenant
		if differs {
			fmt.Fprintln(warnings, "warning: --tenant and --header name different tenants: using that of --tenant")
		}
		return differs
	})
}

func (s *Server) authorization() (string, error) {
	token := s.token
	if s.tokenFile != "" {
		if token != "" {
			return "", errors.New("give only one of --token and --token-file")
		}
		var err error
		token, err = ReadFile(s.tokenFile, nil)
		if err != nil {
			return "", fmt.Errorf("--token-file: %w", err)
		}
	}
	token = strings.TrimPrefix(strings.TrimSpace(token), "Bearer ")
	if strings.ContainsFunc(token, unicode.IsSpace) {
		return "", errors.New("the token has several words or lines: give the token alone")
	}
	if token == "" {
		return "", nil
	}
	return "Bearer " + token, nil
}

// HasTLSFlags reports whether a flag about certificates is given.
func (s *Server) HasTLSFlags() bool { return s.insecure || s.ca+s.cert+s.key != "" }

// TLS returns the configuration of a secure connection.
func (s *Server) TLS() (*tls.Config, error) { return drive.TLSFiles(s.ca, s.cert, s.key, s.insecure) }

// Client returns a client with its own connections. It follows no redirect, because that leads to a login page, and
// would turn a change into a GET.
func (s *Server) Client() (*http.Client, error) {
	secure, err := s.TLS()
	if err != nil {
		return nil, err
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = secure
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport, Timeout: s.Timeout, CheckRedirect: stay}, nil
}
