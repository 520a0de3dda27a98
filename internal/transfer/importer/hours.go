package importer

import (
	"context"
	"fmt"
	"path"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/retention"
)

const (
	hour = uint64(time.Hour)
	// thinningMargin is how long an import may take to read one hour.
	thinningMargin = 6 * time.Hour
)

// hourBatch has the uncommitted spans that started in one hour. The compactor merges, thins and expires blocks
// by the hour, and queries skip blocks by their times, so no block mixes hours.
type hourBatch struct {
	start uint64
	// held is set if retention rules would thin the hour as soon as it has a block. Its blocks are then
	// committed together, when the source has no more spans for it.
	held bool
	// closed is the times that were excluded when the first span was added.
	closed ranges

	set        *columns.Set  // nil if all spans are in blocks
	built      []*block.Meta // without their meta.json
	begunAt    uint64        // the manifest version before the first of them
	tasks      map[*task]bool
	duplicates int64
}

func notHeld(h *hourBatch) bool { return !h.held }

// append adds spans of one hour, and returns the numbers of those that cannot be decoded.
func (j *Job) append(start uint64, otlp []byte, tasks []*task) (rejected map[string]int, err error) {
	h := j.hours[start]
	if h == nil {
		h = &hourBatch{start: start, held: isDue(j.o.Policy, j.o.Now.Sub(time.Unix(0, int64(start)))), closed: j.filter.closed(), tasks: map[*task]bool{}}
		j.hours[start] = h
	}
	for _, t := range tasks {
		if !h.tasks[t] {
			h.tasks[t] = true
			t.waits++
		}
	}
	if h.set == nil {
		h.set = columns.New("import", columns.DefaultOptions())
	}
	res, err := h.set.Append(otlp, start+hour) // with this arrival time, no span is out of window
	return res.Rejected, err
}

// isDue reports whether the compactor may thin spans of some age during the import.
func isDue(p *retention.Policy, age time.Duration) bool {
	return p.Shortest() < p.Longest() && age > p.Shortest()-thinningMargin
}

// limitMemory turns the largest sets into blocks until the rest fits into half of the budget. The other half is
// for the set that is being written.
func (j *Job) limitMemory(ctx context.Context) error {
	for {
		var largest *hourBatch
		total := int64(0)
		for _, h := range j.hours {
			if h.set == nil {
				continue
			}
			if total += h.set.Bytes(); largest == nil || h.set.Bytes() > largest.set.Bytes() {
				largest = h
			}
		}
		if largest == nil || total <= j.o.MemoryBytes/2 {
			return nil
		}
		if err := j.commitBackground(ctx); err != nil {
			return err
		}
		if !largest.held {
			delete(j.hours, largest.start) // further spans of the hour start a new batch
			j.background = largest
			j.builder.Go(func() error { return j.build(ctx, largest) })
		} else if err := j.build(ctx, largest); err != nil {
			return err
		}
	}
}

// commitBackground waits for the block that is being written while the source is read, and commits it.
func (j *Job) commitBackground(ctx context.Context) error {
	h := j.background
	if err := j.builder.Wait(); err != nil || h == nil {
		return err
	}
	j.background = nil
	return j.commitBuilt(ctx, []*hourBatch{h})
}

// checkpoint commits what was read, if it is time to.
func (j *Job) checkpoint(ctx context.Context) error {
	if time.Since(j.checkpointed) < j.o.Checkpoint {
		return nil
	}
	defer func() { j.checkpointed = time.Now() }()
	return j.commit(ctx, notHeld)
}

// build writes the set of an hour as a block. The block stays incomplete until it is committed, so that the
// compactor deletes it if the import is killed.
func (j *Job) build(ctx context.Context, h *hourBatch) (err error) {
	set := h.set
	if h.set = nil; set == nil || set.Len() == 0 {
		return nil
	}
	set.Seal()
	h.duplicates += int64(set.Order().Duplicates)
	if j.o.DryRun {
		h.built = append(h.built, &block.Meta{Rows: uint64(len(set.Order().Rows))})
		return nil
	}
	if len(h.built) == 0 {
		if h.begunAt, err = j.blocks.BeginBlock(ctx, j.o.Tenant); err != nil {
			return err
		}
	}
	stored := uint64(1)
	for row := range set.Len() {
		stored = max(stored, set.Row(uint32(row)).Start)
	}
	m, err := j.blocks.Build(ctx, withoutMeta{j.o.Store}, set, block.WriteOptions{Tenant: j.o.Tenant, ClusterID: j.o.Cluster,
		Rules: j.o.Limits.Derived(), Origin: &block.Origin{Stored: int64(stored)}})
	if err != nil {
		return fmt.Errorf("write a block: %w", err)
	}
	h.built = append(h.built, m)
	return nil
}

// discard deletes the blocks of an hour that will not be committed. If that fails, the compactor deletes them.
func (j *Job) discard(h *hourBatch) {
	for i := 0; i < len(h.built) && !j.o.DryRun; i++ {
		if j.blocks.Discard(j.o.Store, j.o.Tenant, h.built[i].Block) != nil {
			return
		}
	}
}

// withoutMeta is a store that drops meta.json, the object that makes a block complete.
type withoutMeta struct{ backend.Store }

// Create implements backend.Store.
func (s withoutMeta) Create(ctx context.Context, key string) (backend.Writer, error) {
	if path.Base(key) == block.MetaObject {
		return dropped{}, nil
	}
	return s.Store.Create(ctx, key)
}

type dropped struct{}

func (dropped) Write(b []byte) (int, error) { return len(b), nil }
func (dropped) Commit() error               { return nil }
func (dropped) Abort()                      {}
