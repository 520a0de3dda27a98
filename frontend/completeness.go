package frontend

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/distinct"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// CompletenessHeader says what is missing from a response. Complete and exact responses omit it.
const CompletenessHeader = "Clew-Completeness"

// ReadsHeader reports the cost of a query: the number of reads from the store, the bytes read, and the
// horizon if there is one. See storage.Completeness.
const ReadsHeader = "Clew-Reads"

// WarningHeader has storage.OutdatedWarning, for responses whose format has no place for a warning.
const WarningHeader = "Clew-Warning"

// maxSourcesNamed limits the number of failed sources that a message names.
const maxSourcesNamed = 5

// IncompletePrefix begins the message about a result that is incomplete.
const IncompletePrefix = "incomplete answer: "

// estimatedMessage describes storage.Completeness.Estimated.
const estimatedMessage = "estimated answer: retention rules have removed traces in this time range, so it is based on the traces that were kept, or on counts by the minute"

// Advice says what to narrow so that a result is complete. It returns "" if a narrower query would not help, as
// with a damaged block. The text has no semicolon, because it is a field of CompletenessHeader.
func Advice(c *storage.Completeness) string {
	switch {
	case c.OutOfTime():
		return storage.AdviceShorterRange + ", or raise frontend.query_timeout"
	case c.OverLimit():
		return storage.AdviceShorterRange
	}
	return ""
}

// IncompleteMessage says what is missing from a result, and whether it is an estimate. It returns "" for a
// complete and exact result.
func IncompleteMessage(c *storage.Completeness) string {
	switch {
	case !c.Estimated:
		return missingMessage(c)
	case c.Complete():
		return estimatedMessage
	}
	return missingMessage(c) + "; " + estimatedMessage
}

// DistinctMessage says why counts of distinct values are not exact, or returns "". The web app knows its first words.
func DistinctMessage(l traceql.DistinctLimits) string {
	var reasons []string
	if l.Approximate {
		reasons = append(reasons, fmt.Sprintf("counts above %s are estimates, usually within 2.5 %%", figure.Count(distinct.MaxExact)))
	}
	switch {
	case l.AtLeast && l.Approximate:
		// An estimate can exceed the truth, so it is no lower bound.
		reasons = append(reasons, "some spans are sampled, so the true counts may be much higher")
	case l.AtLeast:
		reasons = append(reasons, "some spans are sampled, so there are at least this many values")
	}
	if len(reasons) == 0 {
		return ""
	}
	return "inexact distinct counts: " + strings.Join(reasons, ", and ")
}

func missingMessage(c *storage.Completeness) string {
	if c.Complete() {
		return ""
	}
	var unread, healthy []storage.FailedSource
	for _, f := range c.Failed {
		if f.MayBeHealthy() {
			healthy = append(healthy, f)
		} else {
			unread = append(unread, f)
		}
	}
	named := storage.Completeness{Failed: unread[:min(len(unread), maxSourcesNamed)]}
	var parts []string
	if c.Replaying {
		parts = append(parts, "the WAL is still being replayed after a restart, so recent spans may be missing")
	}
	if limit := limitText(c); limit != "" {
		parts = append(parts, limit)
	} else {
		parts = appendSources(parts, "the query ran out of time before it had read %s", c, healthy)
		parts = appendSources(parts, "%s could not be read", c, unread)
	}
	message := IncompletePrefix + strings.Join(parts, "; ")
	// The reason of a source that exceeded a limit has the advice already.
	if c.OutOfTime() || c.OverLimit() && !named.OverLimit() {
		message += "; " + Advice(c)
	}
	return message + storage.OfferClause(c.Offer())
}

// appendSources appends a clause that names some of the failed sources of c, if there are any.
func appendSources(parts []string, form string, c *storage.Completeness, list []storage.FailedSource) []string {
	if len(list) == 0 {
		return parts
	}
	var names []string
	for _, s := range list[:min(len(list), maxSourcesNamed)] {
		names = append(names, s.Name+" ("+s.Reason+")")
	}
	if len(list) > maxSourcesNamed {
		names = append(names, fmt.Sprintf("and %d more", len(list)-maxSourcesNamed))
	}
	if c.SourcesPlanned == 0 { // the count is hidden from namespace-restricted users
		return append(parts, fmt.Sprintf(form, strings.Join(names, ", ")))
	}
	count := fmt.Sprintf("%d of %d sources", len(list), c.Consistent().SourcesPlanned)
	return append(parts, fmt.Sprintf(form, count)+": "+strings.Join(names, ", "))
}

// limitText names the limit if a result lacks only parts of traces that are too large. Then no source has failed, and
// another try would not help. Otherwise it returns "".
func limitText(c *storage.Completeness) string {
	isOther := func(f storage.FailedSource) bool { return f.Kind != storage.FailureLargeTrace }
	if len(c.Failed) == 0 || slices.ContainsFunc(c.Failed, isOther) {
		return ""
	}
	text := c.Failed[0].Name + ": " + c.Failed[0].Reason
	if more := len(c.Failed) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more)", more)
	}
	return text
}

// SetCompleteness sets ReadsHeader on a response, and CompletenessHeader if the result is incomplete or
// an estimate.
func SetCompleteness(h http.Header, c *storage.Completeness) {
	reads := fmt.Sprintf("gets=%d; bytes=%d", c.Gets, c.Bytes)
	h.Set(ReadsHeader, reads)
	if c.Ahead > 0 {
		h.Set(AheadHeader, c.Ahead.String())
	}
	if c.Outdated {
		h.Set(WarningHeader, storage.OutdatedWarning)
	}
	if c.Complete() {
		if c.Estimated {
			h.Set(CompletenessHeader, "estimated")
		}
		return
	}
	setOffer(h, c.Offer())
	counts := c.Consistent()
	v := fmt.Sprintf("incomplete; planned=%d; read=%d; pruned=%d; failed=%d", counts.SourcesPlanned, counts.SourcesRead, counts.SourcesPruned, len(c.Failed))
	if len(c.Failed) > 0 && c.SourcesPlanned == 0 { // as in IncompleteMessage
		v = "incomplete"
	}
	if c.OutOfTime() {
		v += "; timeout"
	}
	if c.Replaying {
		v += "; replaying"
	}
	if c.Estimated {
		v += "; estimated"
	}
	if advice := Advice(c); advice != "" {
		v += fmt.Sprintf("; advice=%q", advice)
	}
	if limit := limitText(c); limit != "" {
		v += fmt.Sprintf("; limit=%q", strings.ReplaceAll(limit, ";", ","))
	}
	h.Set(CompletenessHeader, v)
}

// NotFoundError returns the error for a trace that was not found. Its status is 404, or 503 if the result
// is incomplete, because the trace may then exist.
func NotFoundError(c *storage.Completeness) error {
	if c.Complete() {
		return &Error{http.StatusNotFound, "trace not found"}
	}
	return &Error{http.StatusServiceUnavailable, "trace not found in what could be read; " + IncompleteMessage(c)}
}
