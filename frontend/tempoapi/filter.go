package tempoapi

import (
	"context"
	"math"
	"net/url"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// filter chooses spans of one trace.
type filter struct {
	query     *engine.Program
	relatives engine.Relatives
}

// readFilter parses q and its related parameters. It returns nil if the whole trace is wanted. As in
// Tempo, the related parameters are ignored without q, and ancestor_depth is ignored without
// keep_hierarchy.
func readFilter(v url.Values) (*filter, error) {
	text := strings.TrimSpace(v.Get("q"))
	if text == "" {
		return nil, nil
	}
	q, err := parse("q", text)
	if err != nil {
		return nil, err
	}
	if q.Pipeline == nil {
		return nil, frontend.BadParam("q", "is a metrics query: want a query that selects spans, such as { status = error }")
	}
	f := &filter{}
	if f.query, err = engine.New(q.Pipeline, storage.TimeRange{}); err != nil {
		return nil, badRequest(err)
	}
	if f.relatives.Descendants, err = levelsParam(v, "match_depth", 0); err != nil {
		return nil, err
	}
	hierarchy, err := frontend.BoolParam(v, "keep_hierarchy")
	if hierarchy {
		f.relatives.Ancestors, err = levelsParam(v, "ancestor_depth", -1)
	}
	return f, err
}

// levelsParam parses a number of tree levels. -1 means all levels.
func levelsParam(v url.Values, name string, absent int) (int, error) {
	s := v.Get(name)
	if s == "" {
		return absent, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < -1 || n > math.MaxInt32 {
		return 0, frontend.BadParam(name, "%.40q: want a number of levels, or -1 for all", s)
	}
	return n, nil
}

// apply returns the selected spans of a trace. less reports whether any span was left out.
func (f *filter) apply(ctx context.Context, t *trace.Trace) (out *trace.Trace, less bool, err error) {
	if t == nil {
		return nil, false, nil
	}
	whole := t.Unshare()
	if f == nil {
		return whole, false, nil
	}
	keep, err := f.query.Spans(ctx, t, f.relatives)
	if err != nil {
		return nil, false, badRequest(err)
	}
	out = whole.Only(keep)
	return out, out != whole, nil
}
