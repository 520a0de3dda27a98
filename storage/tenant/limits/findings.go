package limits

import (
	"fmt"
	"regexp"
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
	// CustomerAttributes lists up to 16 span attributes that name a customer, without a scope. Nobody is paged if only
	// the added requests of one customer fail or are slow. An empty list turns that off.
	CustomerAttributes []string `yaml:"customer_attributes"`
}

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
	return nil
}
