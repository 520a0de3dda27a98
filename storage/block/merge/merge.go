// Package merge merges blocks into new blocks. It holds only one page of each input, one row group of the
// output and the tables in memory:
//
//	inputs ──> cursors, by trace ID ──┬─ trace of one input: rows are copied column by column
//	                                  └─ of several: joined, copies merged, one tree
//	       ──> row group in the making ──> write.Writer
//
// Traces that are out of window in any input are merged in a second pass, because they are stored last.
// The compactor calls Merge, and then Merged.Verify before the inputs are deleted.
package merge

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Options configures a merge.
type Options struct {
	Tenant    tenant.ID
	ClusterID string
	Created   time.Time      // zero: now
	Level     int            // of the outputs, see Meta
	Lineage   []ulid.ULID    // see Meta
	Rules     *derived.Rules // of the outputs, see write.Options
	// Removed has the rollups of spans that retention removes in this merge, or is nil. The caller must
	// drop those spans with Hidden. The first output keeps the sum of these rollups and of those of the
	// inputs' removed rows.
	Removed *rollups.Built
	// EditRemoved, if not nil, changes the inputs' rollups of removed rows.
	EditRemoved rollups.Edit
	// Thinning and Origin are those of the outputs, see Meta.
	Thinning *meta.Thinning
	Origin   *meta.Origin

	// Hidden reports whether a trace must be dropped. If it is nil, no trace is dropped. It must not
	// retain id.
	Hidden func(id *trace.ID) bool
	// Redactions removes attributes from the spans that it selects.
	Redactions redaction.List
	// WithoutColumns lists span attribute keys that get no column, in ascending order. See Merged.UnusedKeys.
	WithoutColumns []string
	// MaxRows ends an output after the first trace that brings it to this many rows. 0 means a single
	// output.
	MaxRows uint64
	// Promotion chooses the columns; the zero value means DefaultPromotion.
	Promotion write.Promotion
	// Scratch is a directory for data fetched from remote inputs, one row group per input. If it is empty,
	// the data stays in memory.
	Scratch string

	// For tests: overrides of the sizes in write.Options and of maxMergeShapes.
	rowGroupRows, pageRows, shardTraces, maxShapes int
	idleBytes                                      int // 0: maxIdle; tests lower it
}

// Merged is the result of a merge.
type Merged struct {
	// Blocks lists the outputs. Their traces are in block order across all outputs: by ID, with
	// out-of-window traces last. If all traces were hidden, Blocks is empty, or has one block without rows
	// for the rollups of removed rows.
	Blocks []*meta.Meta
	// Spans and Traces count the contents of the outputs, and InputSpans the spans of the inputs. The
	// difference consists of duplicates (Equal) and spans of hidden traces (Hidden).
	Spans, Traces             uint64
	InputSpans, Equal, Hidden uint64
	HiddenTraces              uint64
	// Removed is the number of removed spans that the rollups of the inputs and of the options count.
	Removed uint64
	// UnusedKeys is set if the outputs have an empty column for a key that only hidden spans had. It lists all
	// such keys. To keep them out of the outputs, merge again with them as Options.WithoutColumns.
	UnusedKeys []string

	digest  uint64 // of the spans that went into the outputs
	samples []sampledTrace
}

// Merge writes the spans of all inputs to new blocks. It merges the copies of spans and joins traces that are
// split across inputs. It calls next to create each output block when the first span for that block is
// ready. The outputs have no coverage. After an error, anything written is unusable.
func Merge(ctx context.Context, inputs []*read.Block, next func() (ulid.ULID, object.Output, error), o Options) (*Merged, error) {
	if o.Promotion == (write.Promotion{}) {
		o.Promotion = write.DefaultPromotion()
	}
	m := &merger{blocks: inputs, next: next, opts: o}
	if err := m.run(ctx); err != nil {
		return nil, fmt.Errorf("merge %d blocks: %w", len(inputs), errors.Join(err, m.output.abandon()))
	}
	out := m.out // a copy, so that the rest of the merger can be freed
	return &out, nil
}

// Verify opens the outputs with open, reads them back and checks that they can replace the inputs. All
// checksums must match, the span and trace counts must equal the merge's counts, the IDs and times must be
// those read from the inputs, and a sample of traces must be equal in full. The inputs must still exist.
func (m *Merged) Verify(ctx context.Context, open func(*meta.Meta) (*read.Block, error)) error {
	var spans, traces, digest, removed uint64
	blocks := make([]*read.Block, len(m.Blocks))
	for i, meta := range m.Blocks {
		b, err := open(meta)
		if err != nil {
			return fmt.Errorf("verify block %s: %w", meta.Block, err)
		}
		v, err := b.Verify(ctx)
		if err != nil {
			return err
		}
		blocks[i] = b
		spans, traces, digest = spans+v.Spans, traces+v.Traces, digest+v.Digest
		removed += v.Removed
	}
	if removed != m.Removed {
		return fmt.Errorf("verify merge: the rollups count %d removed spans: want %d", removed, m.Removed)
	}
	if spans != m.Spans || traces != m.Traces || m.InputSpans != spans+m.Equal+m.Hidden {
		return fmt.Errorf("verify merge: %d spans of %d traces: want %d of %d: %d input spans, %d duplicates, %d hidden",
			spans, traces, m.Spans, m.Traces, m.InputSpans, m.Equal, m.Hidden)
	}
	if digest != m.digest {
		return errors.New("verify merge: the spans of the outputs differ from those of the inputs")
	}
	for i := range m.samples {
		if err := m.samples[i].compare(ctx, blocks); err != nil {
			return fmt.Errorf("verify merge: %w", err)
		}
	}
	return nil
}
