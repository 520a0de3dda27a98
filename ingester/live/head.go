package live

import (
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/tenant"
)

// Head is live columns that will be one block: whole portions, in the order of the log. Its
// fields are guarded by the lock of its tenant, or used by the goroutine alone that reads
// standby columns; once it is sealed they do not change.
type Head struct {
	set      *columns.Set
	portions map[portion.Stream]*block.Intervals
	records  []wal.Position // of the portions
	began    time.Time      // first append
	grew     time.Time      // last append
	size     int64          // of set, as counted in Spans.bytes
	rows     int64          // as counted in Spans.rows
	commit   *wal.Commit    // of the last portion that was pushed
	promoted int64          // bytes of portions that others should have built, as in Spans.promoted

	readers readers // has a lock of its own
}

// NewHead returns an empty head, which belongs to the caller.
func NewHead(id tenant.ID) *Head {
	return &Head{set: columns.New("live columns of "+string(id), columns.DefaultOptions()), portions: map[portion.Stream]*block.Intervals{}}
}

// Portions returns what the head has, by stream. Do not write.
func (h *Head) Portions() map[portion.Stream]*block.Intervals { return h.portions }

// PortionsOf returns what the head has of a stream.
func (h *Head) PortionsOf(s portion.Stream) block.Intervals {
	if of := h.portions[s]; of != nil {
		return *of
	}
	return nil
}

// Size is the memory that the head takes.
func (h *Head) Size() int64 { return h.size }

// add notes a portion whose spans are in the set.
func (h *Head) add(p *portion.Portion, pos wal.Position) {
	of := h.portions[p.Stream]
	if of == nil {
		of = new(block.Intervals)
		h.portions[p.Stream] = of
	}
	of.Add(p.Seq, p.Seq)
	h.records = append(h.records, pos)
	h.grew = time.Now()
	if h.began.IsZero() {
		h.began = h.grew
	}
}

// coverage is what a block of the head covers.
func (h *Head) coverage() []block.Coverage {
	out := make([]block.Coverage, 0, len(h.portions))
	for s, of := range h.portions {
		c := s.Coverage()
		c.Intervals = *of
		out = append(out, c)
	}
	return block.MergeCoverage(out)
}
