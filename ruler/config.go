package ruler

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/ruler/alertmanager"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config says which rules there are, and where alerts go. All frontends need the same.
type Config struct {
	// Path is a file of rules and objectives, or a folder of such files. With multitenancy it
	// is a folder with a folder for each tenant. Empty: there are no rules.
	Path string `yaml:"path" path:"file"`
	// Reload is how often the files are looked at for changes.
	Reload time.Duration `yaml:"reload" min:"100ms" max:"1h"`
	// EvaluationInterval is how often the rules of a group without an interval are evaluated.
	EvaluationInterval time.Duration `yaml:"evaluation_interval" min:"1s" max:"24h"`
	// QueryOffset is how long the spans of a time may take to arrive: objectives, and the
	// rules of a group without a query_offset, are evaluated that much later.
	QueryOffset time.Duration `yaml:"query_offset" min:"0s" max:"1h"`
	// Timeout is how long a rule or an objective may take.
	Timeout time.Duration `yaml:"timeout" min:"1s" max:"5m"`
	// Concurrency is how many of them a process evaluates at the same time.
	Concurrency int `yaml:"concurrency" min:"1" max:"256"`
	// MaxSeries is how many series or alerts one rule may have. With more it fails.
	MaxSeries int `yaml:"max_series" min:"1" max:"1000000"`
	// MaxAlertBytes bounds the labels and annotations of all alerts of a tenant. A rule
	// that would need more fails.
	MaxAlertBytes setting.Bytes `yaml:"max_alert_bytes" min:"64KiB" max:"16MiB"`
	// ExternalURL is where people reach the UI, for the links of alerts. {tenant} stands for
	// the tenant, as in https://gateway/api/traces/v1/{tenant}. Empty: this machine's.
	ExternalURL string `yaml:"external_url"`
	// TenantNames are those that the gateway has for tenants, by their IDs. They stand for
	// {tenant}, and folders may have them. A process that has the gateway knows them itself.
	TenantNames map[string]string `yaml:"tenant_names"`
	// ExternalLabels go to Alertmanager with every alert that has none of their names.
	ExternalLabels map[string]string `yaml:"external_labels"`
	// Alertmanager gets the alerts.
	Alertmanager alertmanager.Config `yaml:"alertmanager"`
}

// DefaultConfig has no rules.
func DefaultConfig() Config {
	return Config{Reload: 10 * time.Second, EvaluationInterval: time.Minute, QueryOffset: 30 * time.Second, Timeout: 30 * time.Second,
		Concurrency: 4, MaxSeries: 10_000, MaxAlertBytes: 4 << 20, Alertmanager: alertmanager.Config{Timeout: 10 * time.Second}}
}

// Check reports what struct tags cannot say: by key, what cannot work.
func (c *Config) Check() (out []*setting.Violation) {
	if u, err := url.Parse(c.uiOf(tenant.Single)); c.ExternalURL != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery+u.Fragment != "") {
		out = append(out, &setting.Violation{Key: "external_url", Problem: fmt.Sprintf("%q: want a URL such as https://clew.example.com, without parameters", c.ExternalURL)})
	}
	if c.EvaluationInterval%time.Second != 0 {
		out = append(out, &setting.Violation{Key: "evaluation_interval", Problem: fmt.Sprintf("%s: want whole seconds", c.EvaluationInterval)})
	}
	for id := range c.TenantNames {
		if _, err := tenant.Parse(id); err != nil {
			out = append(out, &setting.Violation{Key: "tenant_names", Problem: err.Error()})
		}
	}
	for _, v := range c.Alertmanager.Check() {
		v.Key = "alertmanager." + v.Key
		out = append(out, v)
	}
	return out
}

// uiOf returns the address of a tenant's UI, without a slash at its end.
func (c *Config) uiOf(id tenant.ID) string {
	return strings.TrimRight(strings.ReplaceAll(c.ExternalURL, "{tenant}", url.PathEscape(cmp.Or(c.TenantNames[string(id)], string(id)))), "/")
}
