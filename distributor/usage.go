package distributor

import (
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/distributor/otlpwire"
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
		label := strings.ToValidUTF8(value[:min(len(value), 256)], "")
		u = usage{d.m.usedSpans.WithLabelValues(string(t.id), attribute, label), d.m.usedBytes.WithLabelValues(string(t.id), attribute, label)}
		t.usage[value] = u
	}
	return u
}
