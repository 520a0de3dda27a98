package ingester

import (
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/tenant"
)

// Stats describes the ingester for a status page.
type Stats struct {
	Replaying bool               `json:"replaying"`
	LiveBytes int64              `json:"live_bytes"`
	LiveSpans int64              `json:"live_spans"`
	Waiting   int                `json:"heads_waiting"` // sealed, not yet in a block
	Log       wal.Stats          `json:"log"`
	Damage    []wal.Damage       `json:"damage"`
	Tenants   []live.TenantStats `json:"tenants"`
	// Kept describes the portions that are only in the WAL, because other ingesters build their blocks.
	Kept []ledger.Stats `json:"kept"`
}

// Stats returns the current statistics. It lists the tenants that have live spans, sorted by name.
func (i *Ingester) Stats() Stats {
	return Stats{Replaying: i.Replaying(), LiveBytes: i.spans.Bytes(), LiveSpans: i.spans.Rows(), Waiting: i.spans.Waiting(),
		Log: i.log.WAL.Stats(), Damage: i.Damage(), Tenants: i.spans.Stats(), Kept: i.ledger.Stats()}
}

// LiveBytes returns the memory used by spans that are not in a block yet.
func (i *Ingester) LiveBytes() int64 { return i.spans.Bytes() }

// Dropped returns the newest version of a tenant's manifest for whose blocks this ingester has dropped
// spans. A query that was planned with an older version must be planned again. The value never decreases.
func (i *Ingester) Dropped(id tenant.ID) uint64 { return i.spans.View(id).Dropped }

// Behind reports whether spans arrive faster than blocks are built.
func (i *Ingester) Behind() bool { return i.spans.IsBehind() }
