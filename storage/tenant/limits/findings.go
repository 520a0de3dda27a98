package limits

import "time"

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
	// SlowBurn is the smallest rise in the share of failed requests that pages, if it shows in 10 minutes of an hour.
	// Raise it if error rates wander by more than that.
	SlowBurn float64 `yaml:"slow_burn" min:"0.001" max:"0.05"`
	// CustomerAttributes are the span attributes that name a customer. Harm to the added requests of one customer
	// pages nobody.
	CustomerAttributes []string `yaml:"customer_attributes"`
}

// DefaultFindings returns the defaults.
func DefaultFindings() Findings {
	return Findings{
		Retention: 14 * 24 * time.Hour, MinSeverity: "major", SlowBurn: 0.015,
		CustomerAttributes: []string{"customer.id", "tenant.id", "enduser.id", "user.id"},
	}
}
