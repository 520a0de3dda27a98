// Package runner runs clew import: it opens Clew's store, gives package importer each tenant's limits and
// retention, and reports what it does.
package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/internal/transfer/importer/received"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Deployment is what an import must know of the configuration with which Clew runs.
type Deployment struct {
	Storage              stores.Config
	DataDir, IngesterDir string
	Multitenancy, InRing bool
	Limits               limits.Config
	Compactor            compactor.Config
	// Watchers are those of the configuration. The Runner adds each tenant's stored rules.
	Watchers importer.Watchers
	// MaxBlockAge is how long an ingester waits before it builds a block of a span.
	MaxBlockAge time.Duration
}

// Runner is one run of an import. The caller sets the exported fields, and calls Tempo, Jaeger or Files.
type Runner struct {
	Deployment
	Tenant                       string // gets the spans; may be empty
	Now                          time.Time
	Times                        importer.Range
	MemoryBytes                  int64
	DryRun, Again, IncludeRecent bool
	Progress                     time.Duration // between progress lines; 0 prints none
	Out                          io.Writer
	ErrOut                       io.Writer // must be safe for concurrent use

	store     backend.Store
	cluster   string
	manifests *manifest.Manifests
	closeAll  func() error
	problems  int
	outcome   importer.Outcome
}

// Warn prints a warning.
func (r *Runner) Warn(format string, args ...any) {
	fmt.Fprintln(r.ErrOut, "warning:", terminal.Safe(fmt.Sprintf(format, args...)))
}

// run opens the store, calls imports, and returns an error if something could not be read, or all was left out.
func (r *Runner) run(ctx context.Context, imports func() error) error {
	if err := r.open(ctx); err != nil {
		return err
	}
	err := errors.Join(imports(), r.closeAll())
	if err == nil && r.problems > 0 {
		return fmt.Errorf("parts of the source could not be read (%s, named above); the rest is not affected", plural.Of(r.problems, "problem"))
	}
	return cmp.Or(err, r.outcome.Err())
}

// source is what one tenant imports.
type source struct {
	name string
	unit string // what its units are called
	note string // what the import may miss; may be empty
	// altersSpans is set if the source returns spans differently from how they were sent.
	altersSpans bool
	// mayBeRounded is set if only the spans show whether a format has altered them.
	mayBeRounded bool
	// list returns the units for some times, and a summary of them.
	list func(wanted importer.Range) (units []importer.Unit, summary string, err error)
}

// mayHaveReceived reports whether ingesters may have spans of a job's tenant. The manifest does not show those that are
// only in a WAL, and the WALs that belong to a bucket may be on any machine.
func (r *Runner) mayHaveReceived(job *importer.Job) bool {
	_, err := os.Stat(r.IngesterDir)
	return job.Plan.HasIngested || r.Storage.Shared() || !errors.Is(err, fs.ErrNotExist)
}

// flushTime is how long an ingester may take to build and commit a block.
const flushTime = 5 * time.Minute

// finder returns what recognizes the spans that Clew has received.
func (r *Runner) finder(o *importer.Options) *received.Finder {
	f := &received.Finder{Import: o, Limits: r.Limits, WAL: path.Join(r.IngesterDir, "log")}
	_, err := os.Stat(f.WAL)
	if hasOtherWALs := r.InRing || r.Storage.Shared() && err != nil; hasOtherWALs && !r.IncludeRecent {
		f.UnseenFrom = r.Now.Add(-r.MaxBlockAge - flushTime)
	}
	return f
}

// into imports a source into a tenant.
func (r *Runner) into(ctx context.Context, id tenant.ID, from source) error {
	p := &importer.Printer{Out: r.Out, Progress: r.ErrOut, Unit: from.unit}
	o, err := r.options(ctx, id, p)
	if err != nil {
		return err
	}
	if from.mayBeRounded {
		f := r.finder(&o)
		defer f.Close()
		o.Exclude = f.Find
	}
	job, err := importer.New(ctx, o)
	if err != nil {
		return err
	}
	if from.altersSpans && r.Times.To == importer.Always.To && r.mayHaveReceived(job) {
		return fmt.Errorf("--end is required, because spans of %s that Clew has received too could count twice: "+
			"set it to the time when sending to both began, or to now if no span went to both", terminal.Safe(from.name))
	}
	units, summary, err := from.list(job.Plan.Wanted)
	if err != nil {
		return err
	}
	job.Select(units)
	fmt.Fprintf(r.Out, "From %s into tenant %s of %s\n", terminal.Safe(from.name), id, &stores.Place{Config: r.Storage, DataDir: r.DataDir})
	p.Line("Source", "%s", summary)
	if from.note != "" {
		p.Line("Note", "%s", from.note)
	}
	p.Plan(job)
	began, stop := time.Now(), p.Follow(job, r.Progress)
	result, err := job.Run(ctx)
	stop()
	p.Result(job, &result, time.Since(began))
	r.outcome.Add(job, &result)
	r.problems += result.Problems
	if err != nil {
		return fmt.Errorf("the import is not finished: %w. Run the same command again to resume it", err)
	}
	return nil
}
