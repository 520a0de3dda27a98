package remotewrite

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// allTenants is the wildcard in Target.Tenants.
	allTenants tenant.ID = "*"

	defaultMaxSeries = 100_000
	// seriesLimit is the number of series that fit into a state object.
	seriesLimit = 250_000
)

// Target is a remote write receiver. docs/remote-write.md describes the keys.
type Target struct {
	Name     string      `yaml:"name"` // in metrics, logs and the key of the state
	Endpoint string      `yaml:"endpoint"`
	Tenants  []tenant.ID `yaml:"tenants"`
	// Version is the protocol version. 0 means 2, with a fallback to 1.
	Version     int                       `yaml:"version"`
	Labels      map[string]string         `yaml:"labels"`
	TenantLabel *string                   `yaml:"tenant_label"` // nil: "tenant" with multitenancy
	Exemplars   *bool                     `yaml:"exemplars"`    // nil: true
	MaxSeries   int                       `yaml:"max_series"`   // of each tenant
	Timeout     time.Duration             `yaml:"timeout"`
	Headers     map[string]setting.Secret `yaml:"headers"`
	BasicAuth   *BasicAuth                `yaml:"basic_auth"`
	TokenFile   string                    `yaml:"bearer_token_file"`
	TLS         TLS                       `yaml:"tls"`
	// Histograms is a key of histogramKinds, and NameLabel one of nameOptions.
	Histograms       string `yaml:"histograms"`
	NameLabel        string `yaml:"name_label"`
	NamespaceLabels  bool   `yaml:"namespace_labels"`
	EnvironmentLabel bool   `yaml:"environment_label"`

	header http.Header // with the credentials
}

var (
	histogramKinds = map[string]seriesKinds{"classic": defaultKinds, "native": plainCounters | nativeHistograms, "both": allKinds}
	nameOptions    = map[string]options{"": operationAsName, "span_name": 0, "operation": withOperation | withoutSpanName, "both": withOperation}
)

// labelOptions returns the options that select the labels of series.
func (t *Target) labelOptions() options {
	o := nameOptions[t.NameLabel]
	if t.NamespaceLabels {
		o |= withNamespaces
	}
	if t.EnvironmentLabel {
		o |= withEnvironment
	}
	return o
}

// BasicAuth holds credentials for HTTP basic authentication.
type BasicAuth struct {
	Username     string         `yaml:"username"`
	Password     setting.Secret `yaml:"password"`
	PasswordFile string         `yaml:"password_file"`
}

// TLS configures a target with an https endpoint.
type TLS struct {
	CAFile     string `yaml:"ca_file"`   // empty: the system's trusted CAs
	CertFile   string `yaml:"cert_file"` // the client certificate
	KeyFile    string `yaml:"key_file"`
	ServerName string `yaml:"server_name"` // expected in the server certificate; empty: the host

	ca, cert, key []byte // the contents of the files
}

var (
	targetName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_-]{0,62}$`)
	labelName  = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`)
	// reservedHeaders are the headers that the protocol does not let users set.
	reservedHeaders = []string{"Content-Encoding", "Content-Length", "Content-Type", "User-Agent", versionHeader}
)

// Read reads a targets file and the files that it names. The error lists every invalid target.
func Read(file string, multitenancy bool) ([]Target, error) {
	doc, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var list struct {
		Targets []Target `yaml:"targets"`
	}
	if err := configfile.Decode(doc, &list, configfile.Environment); errors.Is(err, configfile.ErrEmpty) {
		// It may be being written.
		return nil, fmt.Errorf("%s is empty: for no targets write `targets: []`", file)
	} else if err != nil {
		return nil, configfile.In(file, err)
	}
	var errs []error
	seen := map[string]bool{}
	for i := range list.Targets {
		t := &list.Targets[i]
		err := cmp.Or(t.check(), t.checkTenants(multitenancy), t.checkLabels(), t.readCredentials(file), t.TLS.read(file))
		if name := strings.ToLower(t.Name); err == nil && seen[name] {
			err = errors.New("is listed twice")
		} else {
			seen[name] = true
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: target %.80q: %w", file, t.Name, err))
		}
	}
	return list.Targets, errors.Join(errs...)
}

func (t *Target) check() error {
	t.MaxSeries, t.Timeout = cmp.Or(t.MaxSeries, defaultMaxSeries), cmp.Or(t.Timeout, 30*time.Second)
	t.Histograms = cmp.Or(strings.ToLower(t.Histograms), "classic")
	t.NameLabel = strings.ToLower(t.NameLabel)
	_, knownLabel := nameOptions[t.NameLabel]
	u, err := url.Parse(t.Endpoint)
	switch {
	case !targetName.MatchString(t.Name):
		return errors.New("name: want up to 63 letters, digits, - and _")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return errors.New("endpoint: want the whole URL, such as http://prometheus:9090/api/v1/write") // not quoted, because it may contain a password
	case u.Scheme == "http" && t.TLS.CAFile+t.TLS.CertFile+t.TLS.KeyFile+t.TLS.ServerName != "":
		return errors.New("has tls, and its endpoint begins with http://: write https://")
	case t.Version < 0 || t.Version > 2:
		return fmt.Errorf("version %d: want 2 or 1, or leave it out to detect it", t.Version)
	case t.MaxSeries < 0 || t.MaxSeries > seriesLimit:
		return fmt.Errorf("max_series %d: want 1 to %d", t.MaxSeries, seriesLimit)
	case histogramKinds[t.Histograms] == 0:
		return fmt.Errorf("histograms %.80q: want classic, native or both", t.Histograms)
	case !knownLabel:
		return fmt.Errorf("name_label %.80q: want span_name, operation or both, or leave it out", t.NameLabel)
	case t.Timeout < time.Second || t.Timeout > 10*time.Minute:
		return fmt.Errorf("timeout %s: want 1s to 10m", t.Timeout)
	}
	return nil
}

func (t *Target) checkTenants(multitenancy bool) error {
	switch {
	case !multitenancy && len(t.Tenants) > 0:
		return errors.New("has tenants, but multitenancy is off: leave them out, or " + tenant.AdviseMultitenancy)
	case !multitenancy:
		t.Tenants = []tenant.ID{tenant.Single}
	case len(t.Tenants) == 0:
		return errors.New(`has no tenants: list the tenants whose metrics it gets, or ["*"] for all`)
	case t.TenantLabel == nil:
		name := "tenant"
		t.TenantLabel = &name
	}
	for _, id := range t.Tenants {
		if _, err := tenant.Parse(string(id)); err != nil {
			return fmt.Errorf("tenants: %w", err)
		}
	}
	return nil
}

func (t *Target) checkLabels() error {
	names := slices.Sorted(maps.Keys(t.Labels))
	if t.TenantLabel != nil && *t.TenantLabel != "" {
		if _, twice := t.Labels[*t.TenantLabel]; twice {
			return fmt.Errorf(`labels: %s has the tenant's name: set tenant_label to another, or to ""`, *t.TenantLabel)
		}
		names = append(names, *t.TenantLabel)
	}
	options := t.labelOptions()
	own := slices.Concat(options.labels(rollups.Operations), options.labels(rollups.Edges), []promnames.Label{{Name: "le"}, {Name: overflowLabel.name}})
	for _, name := range names {
		if !labelName.MatchString(name) || strings.HasPrefix(name, "__") {
			return fmt.Errorf("label %.80q: want letters, digits and _, and neither a digit nor __ first", name)
		}
		if slices.ContainsFunc(own, func(l promnames.Label) bool { return l.Name == name }) {
			return fmt.Errorf("label %s is already a label of the series: use another name", name)
		}
	}
	return nil
}

// labelsOf returns the labels that are added to all series of a tenant.
func (t *Target) labelsOf(id tenant.ID) (out []label) {
	for name, value := range t.Labels {
		out = appendLabel(out, name, value)
	}
	if t.TenantLabel != nil && *t.TenantLabel != "" {
		out = appendLabel(out, *t.TenantLabel, string(id))
	}
	return sortLabels(out)
}

func (t *Target) has(id tenant.ID) bool {
	return slices.Contains(t.Tenants, id) || slices.Contains(t.Tenants, allTenants)
}

func (t *Target) readCredentials(from string) error {
	t.header = http.Header{}
	for name, value := range t.Headers {
		if slices.Contains(reservedHeaders, http.CanonicalHeaderKey(name)) {
			return fmt.Errorf("headers: %s belongs to the protocol: leave it out", name)
		}
		t.header.Add(name, strings.TrimSpace(string(value)))
	}
	if a := t.BasicAuth; a != nil {
		password, err := readNamed(from, "basic_auth.password_file", a.PasswordFile)
		if err != nil {
			return err
		}
		login := a.Username + ":" + cmp.Or(trimSecret(password), string(a.Password))
		t.header.Add("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(login)))
	}
	if t.TokenFile != "" {
		token, err := readNamed(from, "bearer_token_file", t.TokenFile)
		if err != nil {
			return err
		}
		t.header.Add("Authorization", "Bearer "+trimSecret(token))
	}
	for name, values := range t.header {
		if len(values) > 1 {
			return fmt.Errorf("the header %s is set twice: by headers, basic_auth or bearer_token_file", name)
		}
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(values[0]) {
			return fmt.Errorf("the header %.80q or its value has a character that HTTP does not allow", name)
		}
	}
	return nil
}

// trimSecret removes the byte order mark and white space that editors add.
func trimSecret(b []byte) string { return strings.TrimSpace(bom.Decode(string(b))) }

// readNamed reads the file that a key in the file from refers to. It returns nil if name is empty.
func readNamed(from, key, name string) (b []byte, err error) {
	if name == "" {
		return nil, nil
	}
	if err = setting.LocateAll(from, &name); err == nil {
		b, err = os.ReadFile(name)
	}
	if err == nil && len(b) == 0 {
		err = fmt.Errorf("%s is empty", name)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return b, nil
}

func (c *TLS) read(from string) error {
	var errs [4]error
	c.ca, errs[0] = readNamed(from, "tls.ca_file", c.CAFile)
	c.cert, errs[1] = readNamed(from, "tls.cert_file", c.CertFile)
	c.key, errs[2] = readNamed(from, "tls.key_file", c.KeyFile)
	_, errs[3] = c.config()
	return cmp.Or(errs[:]...)
}

func (c *TLS) config() (*tls.Config, error) {
	out := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: c.ServerName}
	if c.ca != nil {
		if out.RootCAs = x509.NewCertPool(); !out.RootCAs.AppendCertsFromPEM(c.ca) {
			return nil, fmt.Errorf("tls.ca_file: %s has no certificate", c.CAFile)
		}
	}
	if c.cert != nil || c.key != nil {
		pair, err := tls.X509KeyPair(c.cert, c.key)
		if err != nil {
			return nil, fmt.Errorf("tls.cert_file with tls.key_file: %w", err)
		}
		out.Certificates = []tls.Certificate{pair}
	}
	return out, nil
}
