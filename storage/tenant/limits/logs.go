package limits

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/semconv"
)

// Logs says which of a tenant's log records are kept. Records without a trace ID never are.
type Logs struct {
	// Mode says whether log records are kept. auto keeps none if the tenant has ingest.drop_attributes,
	// ingest.hash_attributes or ingest.keep_attributes, unless it drops or hashes event.log.body, or its allowlist
	// names attributes of records or exceptions.
	Mode string `yaml:"mode" oneof:"auto enabled disabled"`
	// MinSeverity is the lowest severity that is kept. Exceptions, the events of OpenTelemetry's conventions and
	// those in KeepEvents are kept at any severity, and so are records without a level.
	MinSeverity string `yaml:"min_severity" oneof:"all debug info warn error"`
	// KeepEvents lists further event names that are kept at any severity, such as cart.emptied. A trailing *
	// matches the rest of a name.
	KeepEvents []string `yaml:"keep_events"`
	// ErrorsOnly keeps only exceptions and records of severity ERROR and above. It overrides MinSeverity and
	// KeepEvents, and also leaves out the messages of language models and records without a level.
	ErrorsOnly bool `yaml:"errors_only"`
	// RateBytes is how many bytes of kept records a tenant may send per second, in addition to its spans. 0
	// means as many as ingest.rate_bytes.
	RateBytes setting.Bytes `yaml:"rate_bytes" min:"0"`
}

// lowestSeverity has the OTLP severity number at which each value of Logs.MinSeverity begins.
var lowestSeverity = map[string]int{"all": 0, "debug": 5, "info": 9, "warn": 13, "error": 17}

// Severity returns MinSeverity as an OTLP severity number.
func (l *Logs) Severity() int { return lowestSeverity[cmp.Or(l.MinSeverity, "warn")] }

// KeepsEvent reports whether KeepEvents has a name.
func (l *Logs) KeepsEvent(name []byte) bool {
	for _, text := range l.KeepEvents {
		if (patterns{patternOf(text)}).match(name) {
			return true
		}
	}
	return false
}

func (l *Logs) check() *setting.Violation {
	for _, text := range l.KeepEvents {
		if text == "" || strings.Contains(patternOf(text).text, "*") {
			return &setting.Violation{Key: "logs.keep_events", Problem: fmt.Sprintf("%.80q: want the name of an event; a trailing * matches the rest of the name", text)}
		}
	}
	return nil
}

// KeepsLogs reports whether the tenant keeps new log records.
func (l *Limits) KeepsLogs() bool {
	switch l.Logs.Mode {
	case "enabled":
		return true
	case "disabled":
		return false
	}
	hasLists := len(l.Ingest.DropAttributes)+len(l.Ingest.HashAttributes)+len(l.Ingest.KeepAttributes) > 0
	return !hasLists || l.rules.hideBodies() || slices.ContainsFunc(l.Ingest.KeepAttributes, l.rules.asksForRecords)
}

// asksForRecords reports whether an entry of the allowlist names what records have. A body passes only if it is named
// too, because the author of a wider pattern may never have thought of records. r may be nil.
func (r *Rules) asksForRecords(entry string) bool {
	scope, key, _ := strings.Cut(entry, ".")
	switch {
	case r == nil, scope != "" && scope != scopeNames[Event]:
		return false
	case key == semconv.LogBody, entry == "event.log.*":
		return true
	}
	isOfRecords := strings.HasPrefix(key, "exception") || strings.HasPrefix(key, "log.")
	return isOfRecords && !r.keep[Event].match([]byte(semconv.LogBody))
}

// hideBodies reports whether a rule drops or hashes the bodies of records. r may be nil.
func (r *Rules) hideBodies() bool {
	if r == nil {
		return false
	}
	body := []byte(semconv.LogBody)
	return r.drop[Event].match(body) || r.drop[Span].match(body) || r.hash[Event].match(body) || r.hash[Span].match(body)
}

// longestCopiedFrom is more bytes than the value of semconv.LogCopiedFrom has for any logger.
const longestCopiedFrom = 64

// HidesInRecords reports whether a companion's rules drop or hash an attribute of records, or may cut the one that
// redactions rely on. r may be nil.
func (r *Rules) HidesInRecords(key []byte) bool {
	if r == nil {
		return false
	}
	mayBeCut := r.MaxBytes > 0 && r.MaxBytes < longestCopiedFrom && string(key) == semconv.LogCopiedFrom
	return mayBeCut || r.Of(Event, key) != Keep
}

// forCompanion derives the limits of a tenant's companion. The companion has no settings of its own. Equal
// numbers are still separate budgets, because every component counts by tenant ID.
func (l *Limits) forCompanion() *Limits {
	c := &Limits{Ingest: l.Ingest, Query: l.Query, Metrics: l.Metrics, Logs: l.Logs, derived: l.derived, rules: l.rules.forRecords()}
	if l.Logs.RateBytes > 0 {
		c.Ingest.RateBytes, c.Ingest.BurstBytes = l.Logs.RateBytes, 0
	}
	c.Ingest.MaxTraceBytes = 0
	c.Ingest.UsageAttribute, c.Ingest.UsageDimensions = "", nil
	c.Metrics.Weighted = false // a record has the weight of its span
	return c
}

// forRecords returns the rules for log records, whose attributes are stored on an event. What is dropped from
// spans or hashed there must not get in through a record. r may be nil.
func (r *Rules) forRecords() *Rules {
	if r == nil {
		return nil
	}
	out := *r
	out.drop[Event] = slices.Concat(r.drop[Event], r.drop[Span])
	out.hash[Event] = slices.Concat(r.hash[Event], r.hash[Span])
	switch {
	case len(r.keep[Event]) > 0:
		out.keep[Event] = slices.Concat(r.keep[Event], structure)
	case len(r.keep[Span]) > 0:
		out.keep[Event] = slices.Concat(r.keep[Span], structure, content)
	}
	return &out
}

var (
	// structure passes every allowlist.
	structure = patterns{{text: semconv.LogSeverity}, {text: semconv.LogSeverityText}, {text: semconv.LogCopiedFrom}}
	// content passes an allowlist for spans, which has no reason to name what only records and events have.
	content = patterns{{text: semconv.LogBody}, {text: semconv.EventName}, {text: "exception.", prefix: true}}
)
