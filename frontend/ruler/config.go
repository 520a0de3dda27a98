package ruler

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Config says where the rules are and where alerts go. All frontends need the same.
type Config struct {
	// Path is a file of rules and SLOs, or a folder of such files. With multitenancy it is a folder with
	// one subfolder per tenant. Empty: there are only stored rules.
	Path string `yaml:"path" path:"file"`
	// Reload is how often the files are checked for changes.
	Reload time.Duration `yaml:"reload" min:"100ms" max:"1h"`
	// EvaluationInterval is the interval of groups that do not set their own.
	EvaluationInterval time.Duration `yaml:"evaluation_interval" min:"1s" max:"24h"`
	// QueryOffset delays evaluations so that spans have time to arrive. It applies to SLOs, and to
	// groups that do not set their own query_offset.
	QueryOffset time.Duration `yaml:"query_offset" min:"0s" max:"1h"`
	// Timeout limits one evaluation of a rule or an SLO.
	Timeout time.Duration `yaml:"timeout" min:"1s" max:"5m"`
	// Concurrency is how many evaluations a process runs at the same time.
	Concurrency int `yaml:"concurrency" min:"1" max:"256"`
	// MaxSeries is how many series or alerts one rule may return. With more, the rule fails.
	MaxSeries int `yaml:"max_series" min:"1" max:"1000000"`
	// MaxAlertBytes limits the labels and annotations of all alerts of a tenant. A rule that exceeds it fails.
	MaxAlertBytes setting.Bytes `yaml:"max_alert_bytes" min:"64KiB" max:"16MiB"`
	// ExternalURL is the URL of the UI, for the links in alerts. {tenant} stands for the tenant, as in
	// https://gateway/api/traces/v1/{tenant}. Empty: the address of this machine.
	ExternalURL string `yaml:"external_url"`
	// TenantNames maps tenant IDs to their names in the gateway. A name replaces {tenant}, and may be used for
	// the tenant's folder. The name of single-tenant also stands for that ID in limits and retention, so all components
	// need it. A process that runs the gateway does not need it.
	TenantNames map[string]string `yaml:"tenant_names"`
	// ExternalLabels are added to every alert that is sent, unless the alert has a label of that name.
	ExternalLabels map[string]string `yaml:"external_labels"`
	// Alertmanager gets the alerts.
	Alertmanager alertmanager.Config `yaml:"alertmanager"`
	// ReceiversFile lists Slack channels, PagerDuty services and webhooks, and routes alerts to them without an
	// Alertmanager. It is checked for changes as often as the rule files.
	ReceiversFile string `yaml:"receivers_file" path:"file"`
	// Stored configures the alerts and SLOs that users create in the web app.
	Stored StoredConfig `yaml:"stored"`
	// History configures the list of resolved alerts.
	History HistoryConfig `yaml:"history"`
}

// StoredConfig configures stored rules.
type StoredConfig struct {
	// Enabled lets users create alerts and SLOs in the web app. If it is false, only rule files count, and
	// existing stored rules are kept but not evaluated.
	Enabled bool `yaml:"enabled"`
	// MaxRules is how many alerts and SLOs a tenant may store.
	MaxRules int `yaml:"max_rules" min:"1" max:"2000"`
	// PreviewTimeout limits the preview of a rule. A preview that reaches it covers only the most recent part of
	// the week.
	PreviewTimeout time.Duration `yaml:"preview_timeout" min:"1s" max:"10m"`
	// PollInterval is how often a frontend in a cluster checks the store for changes that it was not notified of. Each check
	// is one request.
	PollInterval time.Duration `yaml:"poll_interval" min:"100ms" max:"1h"`
}

// HistoryConfig configures the alert history.
type HistoryConfig struct {
	// Retention is how long a resolved alert stays in the history.
	Retention time.Duration `yaml:"retention" min:"1m" max:"8784h" months:"true"`
	// MaxAlerts is how many resolved alerts are kept for a tenant. One rule may use a fifth of them. 0 turns the
	// history off.
	MaxAlerts int `yaml:"max_alerts" min:"0" max:"5000"`
}

// DefaultConfig has no rules.
func DefaultConfig() Config {
	return Config{Reload: 10 * time.Second, EvaluationInterval: time.Minute, QueryOffset: 30 * time.Second, Timeout: 30 * time.Second,
		Concurrency: 4, MaxSeries: 10_000, MaxAlertBytes: 4 << 20, Alertmanager: alertmanager.Config{Timeout: 10 * time.Second},
		Stored:  StoredConfig{Enabled: true, MaxRules: 200, PreviewTimeout: 20 * time.Second, PollInterval: time.Minute},
		History: HistoryConfig{Retention: 30 * 24 * time.Hour, MaxAlerts: 1000}}
}

func (c *Config) defaults() rulefile.Defaults {
	return rulefile.Defaults{Interval: c.EvaluationInterval, Offset: c.QueryOffset}
}

// Check reports invalid values that struct tags cannot express, by key.
func (c *Config) Check() (out []*setting.Violation) {
	if u, err := url.Parse(c.UIOf(tenant.Single)); c.ExternalURL != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery+u.Fragment != "") {
		out = append(out, &setting.Violation{Key: "external_url", Problem: fmt.Sprintf("%q: want a URL such as https://clew.example.com, without parameters", setting.HideURL(c.ExternalURL))})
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

// UIOf returns the URL of a tenant's UI, without a trailing slash.
func (c *Config) UIOf(id tenant.ID) string {
	return strings.TrimRight(strings.ReplaceAll(c.ExternalURL, "{tenant}", url.PathEscape(cmp.Or(c.TenantNames[string(id)], string(id)))), "/")
}
