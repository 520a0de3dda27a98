package usage

import (
	"regexp"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// healthPath matches the usual paths of probes, and not those of an application that merely end alike,
	// such as /orders/ready.
	healthPath = `(/(api|v\d|actuator|internal|debug|status|q|-|_))*/_?(health|healthy|health[-_]?check|ready|readiness|live|liveness|alive|ping|healthz|readyz|livez)(/(live|liveness|ready|readiness|started|check))?/?`
	// probeAgents are the User-Agent headers of Kubernetes and of load balancers.
	probeAgents = `(kube-probe|ELB-HealthChecker|GoogleHC)/.*`
	// maxHealthText is above the length of anything that the patterns are meant to match.
	maxHealthText = 80
)

var (
	isHealthPath = regexp.MustCompile(`(?i)^` + healthPath + `$`)
	isHealthName = regexp.MustCompile(`(?i)^(((HTTP )?(GET|HEAD) )?` + healthPath + `|/?grpc\.health\.v1\.Health[/.](Check|Watch))$`)
	isProbeAgent = regexp.MustCompile(`^` + probeAgents + `$`)
)

// classify describes a trace. healthCheck is a TraceQL condition that its root span meets and that marks it
// as a health check, or "". A trace with an error is no health check, because somebody may need it.
func classify(otlp []byte) (healthCheck string, failed bool) {
	eachSpan(otlp, func(span []byte) {
		root := true
		eachField(span, func(f trace.Field, _ int) {
			switch f.Num {
			case 4:
				root = len(f.Data) == 0
			case 15:
				eachField(f.Data, func(f trace.Field, _ int) { failed = failed || f.Num == 3 && f.Val == 2 })
			}
		})
		if root && healthCheck == "" {
			healthCheck = healthCondition(span)
		}
	})
	if failed {
		return "", true
	}
	return healthCheck, false
}

func healthCondition(span []byte) (condition string) {
	matches := func(pattern *regexp.Regexp, text []byte) bool {
		return len(text) <= maxHealthText && pattern.Match(text)
	}
	if name := lastField(span, 5); matches(isHealthName, name) {
		return "name = " + strconv.Quote(string(name))
	}
	trace.EachOccurrence(span, 9, func(keyValue []byte) {
		if condition != "" {
			return
		}
		key, text := lastField(keyValue, 1), lastField(lastField(keyValue, 2), 1)
		switch {
		case slices.Contains(semconv.Path, string(key)) && matches(isHealthPath, text):
			condition = "span." + string(key) + " = " + strconv.Quote(string(text))
		case slices.Contains(semconv.UserAgent, string(key)) && matches(isProbeAgent, text):
			condition = "span." + string(key) + " =~ " + strconv.Quote(probeAgents)
		}
	})
	return condition
}
