package rollback

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// Report is what clew check-rollback prints.
type Report struct {
	Release  *Release  `json:"release"`
	Store    string    `json:"store"`
	Possible bool      `json:"possible"`
	Findings []Finding `json:"findings"` // obstacles first
}

// Report returns the verdict for some findings.
func (c *Checker) Report(found []Finding) *Report {
	obstacles := slices.DeleteFunc(slices.Clone(found), func(f Finding) bool { return !f.Prevents })
	warnings := slices.DeleteFunc(slices.Clone(found), func(f Finding) bool { return f.Prevents })
	all := append([]Finding{}, slices.Concat(obstacles, warnings)...) // not null in JSON
	return &Report{Release: c.Release, Store: c.Store.String(), Possible: len(obstacles) == 0, Findings: all}
}

// Print writes the report for people.
func (r *Report) Print(w io.Writer) error {
	var out strings.Builder
	for _, f := range r.Findings {
		title := "Warning"
		if f.Prevents {
			title = "Obstacle"
		}
		if f.Tenant != "" {
			title += ", tenant " + string(f.Tenant)
		}
		fmt.Fprintf(&out, "%s:\n  %s\n  %s\n\n", title, f.Problem, f.Remedy)
	}
	if r.Possible {
		fmt.Fprintf(&out, "%s can be rolled back to %s.\nCheck the configuration with that release's --verify-config.\n", r.Store, r.Release)
	}
	_, err := io.WriteString(w, out.String())
	return err
}

const (
	// The pauses between checks start short, because a new compactor may not know its tenants yet. They end
	// long, because a check sends several requests for each tenant, and storage.block_format may be set for months.
	firstPause, longestPause = time.Minute, 24 * time.Hour
	// maxWarnings limits the lines of one check.
	maxWarnings = 20
)

// Warn logs the findings that the conversion of blocks does not clear, at once and then repeatedly, until ctx is done.
func (c *Checker) Warn(ctx context.Context, log *slog.Logger) {
	log = log.With("release", c.Release.Number, "key", "storage.block_format")
	for pause := firstPause; ; pause = min(4*pause, longestPause) {
		found, err := c.Check(ctx)
		if err != nil && ctx.Err() == nil {
			log.Warn("cannot check whether a rollback is possible; retrying", "err", err)
		}
		found = slices.DeleteFunc(found, func(f Finding) bool { return f.Kind == BlockFormat })
		logFindings(log, c.Report(found).Findings)
		if !wait.Sleep(ctx, pause) {
			return
		}
	}
}

func logFindings(log *slog.Logger, found []Finding) {
	for _, f := range found[:min(len(found), maxWarnings)] {
		message := "a rollback would have side effects: see clew check-rollback"
		if f.Prevents {
			message = "converting the blocks is not enough for a rollback: see clew check-rollback"
		}
		log.Warn(message, "tenant", f.Tenant, "kind", f.Kind, "problem", f.Problem, "remedy", f.Remedy)
	}
	if len(found) > maxWarnings {
		log.Warn("clew check-rollback lists further problems", "findings", len(found)-maxWarnings)
	}
}
