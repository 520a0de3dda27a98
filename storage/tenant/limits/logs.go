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
	// Mode says whether log records are kept. auto keeps them, but without their text if the tenant has
	// ingest.drop_attributes, ingest.hash_attributes or ingest.keep_attributes, because it may hold the same
	// values. enabled keeps the text too.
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
func (l *Limits) KeepsLogs() bool { return l.Logs.Mode != "disabled" }

// KeepsLogText reports whether new log records keep the text that no list names. They do if the tenant hides no
// attribute, or if somebody has decided about records: by the mode, or by an entry for what only records have.
func (l *Limits) KeepsLogText() bool {
	if l.Logs.Mode == "enabled" || l.rules.hideBodies() {
		return true
	}
	hides := len(l.Ingest.DropAttributes)+len(l.Ingest.HashAttributes) > 0
	return !hides && !slices.ContainsFunc(l.allowlists, func(a allowlist) bool { return !a.asksForRecords })
}

// asksForRecords reports whether an allowlist names what records have. A body passes only if it is named too, because
// the author of a wider pattern may never have thought of records.
func asksForRecords(entries []string) bool {
	ofEvents := byScope(entries)[Event]
	passesBody := ofEvents.match([]byte(semconv.LogBody))
	return slices.Contains(entries, "event.log.*") || slices.ContainsFunc(ofEvents, func(p pattern) bool {
		isOfRecords := strings.HasPrefix(p.text, "exception") || strings.HasPrefix(p.text, "log.")
		return p == pattern{text: semconv.LogBody} || isOfRecords && !passesBody
	})
}

// hideBodies reports whether a rule drops or hashes the bodies of records. r may be nil.
func (r *Rules) hideBodies() bool {
	body := []byte(semconv.LogBody)
	return r != nil && (r.named(Event, body) != Keep || r.named(Span, body) != Keep)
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

// HidesMemberInRecords is HidesInRecords for a member of a map, which OfMember describes.
func (r *Rules) HidesMemberInRecords(path []byte, own int) bool {
	return r.OfMember(Event, path, own) != Keep
}

// forCompanion derives the limits of a tenant's companion. The companion has no settings of its own. Equal
// numbers are still separate budgets, because every component counts by tenant ID.
func (l *Limits) forCompanion() *Limits {
	c := &Limits{Ingest: l.Ingest, Query: l.Query, Metrics: l.Metrics, Logs: l.Logs, derived: l.derived, rules: l.rules.forRecords(l.allowlists)}
	c.allowlists = l.allowlists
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
func (r *Rules) forRecords(allowlists []allowlist) *Rules {
	if r == nil {
		return nil
	}
	out := *r
	out.drop[Event] = slices.Concat(r.drop[Event], r.drop[Span])
	out.hash[Event] = slices.Concat(r.hash[Event], r.hash[Span])
	if r.hideBodies() {
		out.drop[Event] = append(out.drop[Event], pattern{text: semconv.LogOriginal})
	}
	out.keep[Event] = nil
	for _, a := range allowlists {
		switch {
		case len(a.keep[Event]) > 0:
			out.keep[Event] = append(out.keep[Event], slices.Concat(a.keep[Event], a.hash[Event], a.hash[Span], structure))
		case len(a.keep[Span]) > 0:
			out.keep[Event] = append(out.keep[Event], slices.Concat(a.keep[Span], a.hash[Event], a.hash[Span], structure, content))
		}
	}
	return &out
}

var (
	// structure passes every allowlist.
	structure = patterns{{text: semconv.LogSeverity}, {text: semconv.LogSeverityText}, {text: semconv.LogCopiedFrom}}
	// content passes an allowlist for spans, which has no reason to name what only records and events have.
	content = patterns{{text: semconv.LogBody}, {text: semconv.EventName}, {text: "exception.", prefix: true}}
)
