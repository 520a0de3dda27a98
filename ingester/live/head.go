package live

import (
	"time"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
)

// Head holds the live columns that will become one block. It contains whole portions, in WAL order. Its
// fields are guarded by its tenant's lock or, in a standby head, used only by the goroutine that fills
// standby heads. They do not change after the head is sealed.
type Head struct {
	set      *columns.Set
	portions map[portion.Stream]*block.Intervals
	records  []wal.Position // WAL positions of the portions
	began    time.Time      // first append
	grew     time.Time      // last append
	size     int64          // size of set, as counted in usage.bytes
	rows     int64          // as counted in Spans.rows
	commit   *wal.Commit    // commit of the last pushed portion
	promoted int64          // bytes of promoted portions, as counted in usage.promoted

	unreplicated bool // some portion has no other owner

	usage *usage // where size and promoted are counted; nil until a portion is decoded

	readers readers // has a lock of its own
}

// NewHead returns an empty head, which belongs to the caller.
func NewHead(id tenant.ID) *Head {
	return &Head{set: columns.New("live columns of "+string(id), columns.DefaultOptions()), portions: map[portion.Stream]*block.Intervals{}}
}

// Portions returns the head's portions by stream. The caller must not modify the result.
func (h *Head) Portions() map[portion.Stream]*block.Intervals { return h.portions }

// PortionsOf returns the head's portions of one stream.
func (h *Head) PortionsOf(s portion.Stream) block.Intervals {
	if of := h.portions[s]; of != nil {
		return *of
	}
	return nil
}

// Size returns the head's memory use in bytes.
func (h *Head) Size() int64 { return h.size }

// add records a portion whose spans are in the set.
func (h *Head) add(p *portion.Portion, pos wal.Position) {
	of := h.portions[p.Stream]
	if of == nil {
		of = new(block.Intervals)
		h.portions[p.Stream] = of
	}
	of.Add(p.Seq, p.Seq)
	h.records = append(h.records, pos)
	h.unreplicated = h.unreplicated || len(p.Owners) == 0
	h.grew = time.Now()
	if h.began.IsZero() {
		h.began = h.grew
	}
}

// coverage returns the portions that the head's block will cover.
func (h *Head) coverage() []block.Coverage {
	out := make([]block.Coverage, 0, len(h.portions))
	for s, of := range h.portions {
		c := s.Coverage()
		c.Intervals = *of
		out = append(out, c)
	}
	return block.MergeCoverage(out)
}
