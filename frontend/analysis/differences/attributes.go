package differences

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/semconv"
)

// broadest lists attributes that are often correlated, in the order in which they are preferred as an
// explanation. A pod comes before its node, because a faulty node would cause findings in other services
// too.
var broadest = []string{
	"resource.service.name", "span:operation", "name",
	"resource." + semconv.ServiceVersion, "resource." + semconv.ImageTag, "resource." + semconv.ImageTags, "resource." + semconv.ImageName,
	"resource." + semconv.Environment, "resource." + semconv.OldEnvironment,
	"resource." + semconv.CloudRegion, "resource." + semconv.K8sCluster, "resource." + semconv.CloudZone,
	"resource." + semconv.K8sNamespace, "resource." + semconv.K8sDeployment, "resource." + semconv.K8sReplicaSet,
	"resource." + semconv.K8sPod, "resource." + semconv.K8sNode, "resource." + semconv.HostName,
}

// breadth ranks attributes that have equal scores. The lowest rank comes first.
func breadth(attribute string) int {
	switch i := slices.Index(broadest, attribute); {
	case i >= 0:
		return i
	case isID(attribute):
		return len(broadest) + 1
	}
	return len(broadest)
}

// KeyOf returns an attribute without its scope.
func KeyOf(attribute string) string {
	if _, key, ok := strings.Cut(attribute, "."); ok {
		return strings.Trim(key, `"`)
	}
	return attribute
}

// isID reports whether the name of an attribute suggests an identifier.
func isID(attribute string) bool {
	key := KeyOf(attribute)
	last := strings.ToLower(key[strings.LastIndexAny(key, "._-:")+1:])
	return slices.Contains([]string{"id", "uid", "uuid", "guid", "pid"}, last) || strings.HasSuffix(key, "Id") || strings.HasSuffix(key, "ID")
}

// describesOutcome reports whether an attribute describes whether or how a call failed.
func describesOutcome(attribute string) bool {
	if slices.Contains([]string{"status", "statusMessage", "span:outcome", "span:code"}, attribute) {
		return true
	}
	key := KeyOf(attribute)
	first, _, _ := strings.Cut(key, ".")
	return first == "error" || first == "exception" || codePattern.MatchString(key) || slices.Contains(semconv.Outcome, key)
}

// codePattern matches the keys of status codes and error codes, including those of POSIX and of the SQL standard.
var codePattern = regexp.MustCompile(`(?i)((status|error)[._-]?code|errno|sql[._-]?state)$`)

// hasWord reports whether the key of an attribute has one of some lower-case words, in any spelling such as
// took_ms, took-ms or tookMs.
func hasWord(attribute string, words ...string) bool {
	return slices.ContainsFunc(wordPattern.FindAllString(KeyOf(attribute), -1), func(word string) bool {
		return slices.Contains(words, strings.ToLower(word))
	})
}

// endsWith is like hasWord for the last word.
func endsWith(attribute string, words ...string) bool {
	all := wordPattern.FindAllString(KeyOf(attribute), -1)
	return len(all) > 0 && slices.Contains(words, strings.ToLower(all[len(all)-1]))
}

var wordPattern = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)

// describesDuration reports whether the name of an attribute suggests that it measures how long a call took.
// Settings and waits are not such attributes: they can tell why it took long.
func describesDuration(attribute string) bool {
	return !strings.HasPrefix(attribute, "resource.") && hasWord(attribute, "duration", "latency", "elapsed", "took", "ttfb", "time", "ms", "millis", "micros", "nanos", "seconds") &&
		!hasWord(attribute, "timeout", "deadline", "ttl", "limit", "zone", "wait", "queue")
}

// describesResponse reports whether an attribute describes what a call returned, which depends on whether it
// failed.
func describesResponse(attribute string) bool {
	return hasWord(attribute, "response", "returned", "output", "result", "outcome", "success", "failed") && !hasWord(attribute, "model")
}

// mayBeVerdict reports whether a program may have set an attribute after a call, to say how it went. The names of
// the others say that they were known before, or that they choose the way of the call.
func mayBeVerdict(attribute string) bool {
	isWay := hasWord(attribute, "cache", "cached", "path", "mode", "method", "queue", "pool", "tier", "plan", "version", "region")
	isInput := isRoute(attribute) || isCustomer(attribute) || isID(attribute)
	isKnownBefore := isSwitch(attribute) || isWay || isInput
	return strings.HasPrefix(attribute, "span.") && !isKnownBefore
}

// isSwitch reports whether an attribute is named like a feature flag or a setting.
func isSwitch(attribute string) bool {
	return hasWord(attribute, "flag", "flags", "ff", "feature", "features", "toggle", "experiment", "variant",
		"enabled", "disabled", "canary", "beta", "new", "use", "config")
}

// isVerdict reports whether the words of an attribute and its value say that a call was slow, or has failed.
func isVerdict(attribute, value string) bool {
	switch {
	case !mayBeVerdict(attribute):
		return false
	case isBoolean(value):
		namesLimit := hasWord(attribute, "deadline", "budget", "threshold")
		judgesLimit := namesLimit && hasWord(attribute, "exceeded", "missed", "met", "over", "within")
		return judgesLimit || hasWord(attribute, "slow", "slo", "sla", "breach", "breached", "overdue", "timed", "timedout")
	case endsWith(attribute, "level", "severity") && alarmPattern.MatchString(value):
		return true
	}
	return hasWord(attribute, "apdex") || verdictPattern.MatchString(value)
}

var (
	// verdictPattern matches words for a bad call, and classes of durations such as ">1s".
	verdictPattern = regexp.MustCompile(`(?i)^(err|error|errored|fail|failed|failure|fatal|exception|timeout|timed.?out|` +
		`((very|too).?)?slow|breached|violated|>=? ?[\d.]+ ?m?s)$`)
	// alarmPattern matches further levels of log records. The level "debug" may well make calls slow.
	alarmPattern = regexp.MustCompile(`(?i)^(warn|warning|severe|crit|critical)$`)
)

func isBoolean(value string) bool {
	return strings.EqualFold(value, "true") || strings.EqualFold(value, "false")
}

// isQuantity reports whether the numbers of an attribute may be amounts, so that a range of them has a meaning.
// Identifiers, codes and counters that only grow are not.
func isQuantity(attribute string) bool {
	return !isID(attribute) && !describesOutcome(attribute) &&
		!hasWord(attribute, "port", "line", "lineno", "partition", "shard", "sequence", "seq", "timestamp", "epoch", "uptime") &&
		(!hasWord(attribute, "offset") || !hasWord(attribute, "messaging", "kafka"))
}

const flagPrefix = "feature_flag."

// describesEvaluation reports whether an attribute is one of those with which the conventions describe the evaluation of
// a flag. A variant means nothing without its key, and the context identifies a person.
func describesEvaluation(attribute string) bool {
	rest, ok := strings.CutPrefix(KeyOf(attribute), flagPrefix)
	first, _, _ := strings.Cut(rest, ".")
	return ok && slices.Contains([]string{"key", "variant", "result", "context", "evaluation", "error"}, first)
}

// isRelease reports whether an attribute names the deployed software.
func isRelease(attribute string) bool {
	return strings.HasPrefix(attribute, "resource.") && hasWord(attribute, "version", "image", "replicaset")
}

// isInstance reports whether an attribute says which of several equal machines, processes or threads took part
// in a call. Its values change without any change of the system.
func isInstance(attribute string) bool {
	return strings.HasPrefix(attribute, "resource.") && hasWord(attribute, "pod", "node", "host", "hostname", "instance", "process", "container", "region", "zone") ||
		hasWord(attribute, "thread", "ip", "port") || hasWord(attribute, "address") && !hasWord(attribute, "server")
}

// repeatsSelection returns a function that reports whether an attribute merely repeats the selection:
// either the selection names the attribute, or both describe the outcome of a call or its duration.
func repeatsSelection(selection *traceql.Filter) func(attribute string) bool {
	named, outcome := map[string]bool{}, false
	var walk func(traceql.FieldExpr)
	walk = func(e traceql.FieldExpr) {
		switch e := e.(type) {
		case *traceql.Binary:
			walk(e.L)
			walk(e.R)
		case *traceql.Unary:
			walk(e.X)
		case *traceql.Field:
			name := e.String()
			named[name], outcome = true, outcome || !e.Parent && describesOutcome(name)
			if strings.HasPrefix(name, ".") {
				named["span"+name], named["resource"+name] = true, true
			}
		}
	}
	walk(selection.Expr)
	return func(attribute string) bool {
		return named[attribute] || outcome && describesOutcome(attribute) || (named["duration"] || named["span:duration"]) && describesDuration(attribute)
	}
}
