package backend

import "context"

type progressKey struct{}

// WithProgress returns a context whose reads call fn whenever bytes arrive from a remote store. It
// tells a slow transfer from one that has stalled. fn may be called concurrently.
func WithProgress(ctx context.Context, fn func()) context.Context {
	return context.WithValue(ctx, progressKey{}, fn)
}

// ReportProgress calls the function of WithProgress, if ctx has one.
func ReportProgress(ctx context.Context) {
	if fn, ok := ctx.Value(progressKey{}).(func()); ok {
		fn()
	}
}
