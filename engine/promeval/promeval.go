// Package promeval evaluates PromQL over minutes.
package promeval

import _ "github.com/prometheus/prometheus/promql" // the engine
