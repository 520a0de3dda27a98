package limits

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// Findings says whether a tenant's incidents are kept and sent.
type Findings struct {
	// Retention is how long an incident is kept after it has ended. 0 keeps none, and without notify none are
	// computed in the background.
	Retention time.Duration `yaml:"retention" min:"0s" max:"9600h" months:"true"`
	// Notify sends incidents to the receivers in ruler.receivers_file and to ruler.alertmanager.urls.
	Notify bool `yaml:"notify"`
	// MinSeverity is the lowest severity that is sent.
	MinSeverity string `yaml:"min_severity" oneof:"minor major critical"`
	// TemporaryEnvironments lists the environments whose end is only a minor incident, such as pr-*. A * matches any
	// text, and case is ignored. A pattern that matches "production" lists no name like that.
	TemporaryEnvironments []string `yaml:"temporary_environments"`
	// SlowBurn is the smallest rise in the share of failed or slow requests that pages, if 10 minutes of an hour have
	// it. 0.015 is 1.5 percentage points. Raise it if error ratios wander by more than that.
	SlowBurn float64 `yaml:"slow_burn" min:"0.001" max:"0.05"`
	// CustomerAttributes lists up to 16 span attributes that name a customer, without a scope. Incidents count the
	// affected customers. Nobody is paged if only the added requests of one fail or are slow. An empty list turns both off.
	CustomerAttributes []string `yaml:"customer_attributes"`
	// LabelAttributes lists up to 5 resource attributes, such as team, that become labels of incidents and their
	// alerts. Routes can then match the owner of the blamed service.
	LabelAttributes []string `yaml:"label_attributes"`

	retentionRank int
}

// RetentionRank is 0 if Retention comes from the configuration. It is 1 for the entry of all tenants in limits.file, 2 for
// the tenant's own entry, and 3 for its stored overrides.
func (f *Findings) RetentionRank() int { return f.retentionRank }

// DefaultFindings returns the defaults.
func DefaultFindings() Findings {
	return Findings{
		Retention: 14 * 24 * time.Hour, MinSeverity: "major", SlowBurn: 0.015,
		CustomerAttributes: []string{"customer.id", "tenant.id", "enduser.id", "user.id"},
	}
}

// Each of CustomerAttributes adds a column to the queries that precede a page.
const (
	maxCustomerAttributes     = 16
	maxCustomerAttributeBytes = 128
)

var (
	scopedKey = regexp.MustCompile(`^(?:span|resource|event|link)?\.`)
	plainKey  = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.-]*$`)
)

func (f *Findings) check() *setting.Violation {
	refuse := func(format string, args ...any) *setting.Violation {
		return &setting.Violation{Key: "findings.customer_attributes", Problem: fmt.Sprintf(format, args...)}
	}
	if len(f.CustomerAttributes) > maxCustomerAttributes {
		return refuse("has %d attributes, want at most %d", len(f.CustomerAttributes), maxCustomerAttributes)
	}
	for _, key := range f.CustomerAttributes {
		switch {
		case len(key) > maxCustomerAttributeBytes:
			return refuse("%.80q: want at most %d bytes", key, maxCustomerAttributeBytes)
		case scopedKey.MatchString(key):
			return refuse("%.80q: want the key of a span attribute without a scope, such as customer.id", key)
		case !plainKey.MatchString(key):
			return refuse("%.80q: want a key of letters, digits, dots, hyphens and underscores, such as customer.id", key)
		}
	}
	return f.checkLabelAttributes()
}

const maxLabelAttributes = 5

// alertLabels are the labels that Clew gives the alerts of incidents, or that its routes and mutes interpret.
var alertLabels = []string{
	"alertname", "incident", "severity", "kind", "tenant", "environment", "namespace", "node", "zone", "place", "objective",
	"service", "service_namespace", "service_sidecar", "dependency", "dependency_sidecar", "operation", "span_operation",
	"client", "client_service_namespace", "server", "server_service_namespace",
}

func (f *Findings) checkLabelAttributes() *setting.Violation {
	refuse := func(format string, args ...any) *setting.Violation {
		return &setting.Violation{Key: "findings.label_attributes", Problem: fmt.Sprintf(format, args...)}
	}
	if len(f.LabelAttributes) > maxLabelAttributes {
		return refuse("has %d attributes, want at most %d", len(f.LabelAttributes), maxLabelAttributes)
	}
	keyOf := map[string]string{}
	for _, key := range f.LabelAttributes {
		switch {
		case len(key) > maxCustomerAttributeBytes:
			return refuse("%.80q: want at most %d bytes", key, maxCustomerAttributeBytes)
		case scopedKey.MatchString(key):
			return refuse("%.80q: want the key of a resource attribute without a scope, such as team", key)
		case !plainKey.MatchString(strings.ReplaceAll(key, "/", ".")): // the labels of Kubernetes have a slash
			return refuse("%.80q: want a key of letters, digits, dots, slashes, hyphens and underscores, such as team", key)
		}
		label := AttributeLabel(key)
		switch {
		case slices.Contains(alertLabels, label), strings.HasPrefix(label, "__"):
			return refuse("%.80q would be the label %.80s, which is reserved: leave it out, or rename the attribute", key, label)
		case keyOf[label] != "":
			return refuse("%.80q and %.80q would both be the label %.80s: keep only one of them", keyOf[label], key, label)
		}
		keyOf[label] = key
	}
	return nil
}
