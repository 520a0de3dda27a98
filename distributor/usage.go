package distributor

import (
	"context"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/distributor/otlpwire"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// maxUsageValues is the number of attribute values for which a tenant's usage is counted separately. All
// further values share one series.
const maxUsageValues = 1000

// Placeholder label values for a missing attribute and for values beyond the limit.
const (
	noValue     = "(none)"
	otherValues = "(other)"
)

// usage holds the counters for one value of the attribute.
type usage struct{ spans, bytes prometheus.Counter }

// UsageMetrics returns the handler of /usage_metrics.
func (d *Distributor) UsageMetrics() http.Handler { return d.tracker.Handler() }

// maxPurged is how many calls of PurgeUsage are recorded for a tenant. Repeating one only resets the counters again.
const maxPurged = 512

// PurgeUsage is a deletion.Place. Nothing records which spans a label of the usage metrics came from, so it
// drops all of the tenant's series that the deletion may concern. A series returns with its next span. It does
// this once when the data is hidden, and once in the step Erasing of each round, for late spans.
func (d *Distributor) PurgeUsage(_ context.Context, id tenant.ID, r *deletion.Record) (done bool, waitingFor string, err error) {
	d.mu.Lock()
	t := d.tenants[id]
	d.mu.Unlock()
	if t == nil {
		return true, "", nil
	}
	call := r.ID.String()
	if r.Purge.Step == deletion.Erasing {
		call += r.Purge.Round
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Contains(t.purged, call) {
		return true, "", nil
	}
	t.purged = append(t.purged[max(0, len(t.purged)+1-maxPurged):], call)
	a, err := redaction.ParseAttribute(r.Attribute)
	redacts, labels := err == nil, prometheus.Labels{"tenant": string(id)}
	d.tracker.Forget(id, func(u limits.UsageDimension) bool {
		return !redacts || u.Key == a.Key && (u.OfResource && a.In(storage.OfResource) || u.OfSpan && a.In(storage.OfSpan))
	})
	if redacts {
		labels["attribute"] = a.Key
	}
	if !redacts || a.In(storage.OfResource) {
		d.m.usedSpans.DeletePartialMatch(labels)
		d.m.usedBytes.DeletePartialMatch(labels)
		clear(t.usage)
	}
	return true, "", nil
}

// countUsage counts an accepted request by the values of an attribute.
func (d *Distributor) countUsage(t *tenantState, attribute string, req []byte) {
	otlpwire.Usage(req, attribute, func(value string, bytes, spans int) {
		u := d.usageOf(t, attribute, value)
		u.spans.Add(float64(spans))
		u.bytes.Add(float64(bytes))
	})
}

func (d *Distributor) usageOf(t *tenantState, attribute, value string) usage {
	if value == "" {
		value = noValue
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.attribute != attribute {
		t.attribute, t.usage = attribute, map[string]usage{}
	}
	u, ok := t.usage[value]
	if !ok && len(t.usage) >= maxUsageValues {
		value = otherValues
		u, ok = t.usage[value]
	}
	if !ok {
		label := shorten.Prefix(value, 256)
		u = usage{d.m.usedSpans.WithLabelValues(string(t.id), attribute, label), d.m.usedBytes.WithLabelValues(string(t.id), attribute, label)}
		t.usage[value] = u
	}
	return u
}
