// Package remotewrite sends the metrics out of spans to Prometheus and its kin, as counters.
//
// Series that others work out, those of recording rules, go the same way: see Writer.Record.
package remotewrite

import (
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

// Writer sends for the tenants whose duties fall to this process.
type Writer struct{}

// Record has a sample sent to the targets of a tenant, if it has any. labels include __name__, and
// are not kept. It is for the process that does the tenant's duties, never waits, and may be called
// on nil. Samples of a series come in the order of their times.
func (w *Writer) Record(id tenant.ID, labels map[string]string, at time.Time, value float64) {}
