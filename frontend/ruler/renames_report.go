package ruler

import (
	"context"
	"sync"

	"github.com/clewtrace/clew/storage/rollups"
)

// renameReport collects the former names by which the search page would not find the spans, because it knows only
// span names and present operations. It is carried in the context.
type renameReport struct {
	mu    sync.Mutex
	names map[string]bool
}

type renameReportKey struct{}

func withRenameReport(ctx context.Context) context.Context {
	return context.WithValue(ctx, renameReportKey{}, &renameReport{names: map[string]bool{}})
}

func (r *renameReport) add(k *rollups.Key, former string) {
	if r == nil || k.Name == former {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.names[former] = true
}

// dropRenamed removes a former name from a search, which then shows more.
func (s *search) dropRenamed(ctx context.Context) {
	if isRenamed(ctx, s.operation) {
		s.operation = ""
	}
}

// isRenamed reports whether the report of a context has a name.
func isRenamed(ctx context.Context, name string) bool {
	r, ok := ctx.Value(renameReportKey{}).(*renameReport)
	if !ok {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.names[name]
}
