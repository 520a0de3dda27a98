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
}
