package deletions

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/trace"
)

// The limits of a request.
const (
	MaxTraceIDs   = 100_000
	maxQueryBytes = 128 << 10
	maxTextBytes  = 1024 // of the reason and the user
)

// Request is the body of POST /api/clew/deletions. It has exactly one of TraceIDs, Query and All. An
// empty list or query counts as given, so that it cannot leave the selection to All.
type Request struct {
	TraceIDs []string `json:"traceIds,omitempty"`
	Query    *string  `json:"query,omitempty"`
	All      bool     `json:"all,omitempty"`
	// Query selects the spans that start in [Start, End), which is unlimited by default. Each is a time such as
	// 2026-01-02T15:04:05Z, a date in UTC, now-2h, or seconds since 1970.
	Start Time `json:"start,omitempty"`
	End   Time `json:"end,omitempty"`
	// Attribute, if set, is removed from the selected traces, which stay. An empty value is an error, so that it cannot
	// delete the traces.
	Attribute *string `json:"attribute,omitempty"`
	// DryRun only reports what would be deleted.
	DryRun bool `json:"dryRun,omitempty"`
	// Now removes the bytes as fast as possible.
	Now bool `json:"now,omitempty"`
	// Reason is a text for the receipt.
	Reason string `json:"reason,omitempty"`
	// User is who the caller claims to be. It is ignored behind a gateway.
	User string `json:"user,omitempty"`

	overlap bool // see deletion.Record.Overlap
}

// mayBeNull reports whether a field, if it were set, could not make the request delete less. Many clients send
// all fields, with null or an empty value in those that they do not use.
func (q *Request) mayBeNull(path []string) bool {
	switch path[0] {
	case "reason", "user", "now", "all":
		return true
	case "query", "start", "end":
		return q.hasIDs()
	case "traceIds":
		return q.hasQuery()
	}
	return false
}

func (q *Request) hasIDs() bool   { return len(q.TraceIDs) > 0 }
func (q *Request) hasQuery() bool { return q.Query != nil && *q.Query != "" }

// dropUnusedSelector forgets an empty query beside trace IDs, and an empty list beside a query.
func (q *Request) dropUnusedSelector() {
	switch {
	case q.hasIDs() && !q.hasQuery():
		q.Query = nil
	case q.hasQuery() && !q.hasIDs():
		q.TraceIDs = nil
	}
}

func badRequest(format string, args ...any) error {
	return &frontend.Error{Code: http.StatusBadRequest, Msg: fmt.Sprintf(format, args...)}
}

// check validates the request. It returns a record with what to delete, and the trace IDs of the request.
func (q *Request) check(now time.Time) (r *deletion.Record, ids []trace.ID, err error) {
	r = &deletion.Record{DryRun: q.DryRun, Now: q.Now, Overlap: q.overlap}
	selectors := 0
	for kind, given := range map[deletion.Kind]bool{deletion.ByIDs: q.TraceIDs != nil, deletion.ByQuery: q.Query != nil, deletion.All: q.All} {
		if given {
			r.Kind, selectors = kind, selectors+1
		}
	}
	switch {
	case selectors != 1:
		return nil, nil, badRequest("select the traces in exactly one way: by trace IDs, by a query, or all")
	case r.Kind != deletion.ByQuery && q.Start+q.End != "":
		return nil, nil, badRequest("a time range applies only to a query; to delete everything in a range, use the query {}")
	case r.Kind == deletion.ByIDs:
		ids, err = parseIDs(q.TraceIDs)
	case r.Kind == deletion.ByQuery:
		if r.Start, r.End, err = q.timeRange(now); err == nil {
			r.Query, err = checkQuery(*q.Query, r.Start > 0 || r.End > 0 || q.Attribute != nil)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	if q.Attribute != nil {
		a, err := parseAttribute(*q.Attribute)
		if err != nil {
			return nil, nil, badRequest("%v", err)
		}
		if r.Attribute = a.String(); r.Kind == deletion.All {
			r.StartedBefore = uint64(now.UnixNano())
		}
	}
	if len(q.Reason) > maxTextBytes || len(q.User) > maxTextBytes {
		return nil, nil, badRequest("the reason and the user may have at most %d bytes each", maxTextBytes)
	}
	r.Reason = deletion.Mask(oneLine(deletion.Mask(q.Reason, r.Query)), r.Query)
	return r, ids, nil
}

// oneLine replaces control characters, so that a user's text cannot forge lines in a receipt.
func oneLine(text string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text))
}

func (q *Request) timeRange(now time.Time) (start, end uint64, err error) {
	if q.Start != "" {
		if start, err = ParseBound(string(q.Start), now); err != nil {
			return 0, 0, badRequest("start: %v", err)
		}
		if time.Unix(0, int64(start)).UTC().Year() == 1970 { // such as a date that was made from seconds instead of milliseconds
			return 0, 0, badRequest("start: %s is in 1970, as a time from a number in the wrong unit is: give a later time, or leave it out", timeText(start))
		}
	}
	if q.End != "" {
		if end, err = ParseEnd(string(q.End), start, now); err != nil {
			return 0, 0, badRequest("end: %v", err)
		} else if end <= start {
			return 0, 0, badRequest("end must be after start")
		}
	}
	return start, end, nil
}

func parseIDs(texts []string) ([]trace.ID, error) {
	if len(texts) == 0 {
		return nil, badRequest("the list of trace IDs is empty")
	}
	if len(texts) > MaxTraceIDs {
		return nil, badRequest("%d trace IDs: at most %d are accepted in one request", len(texts), MaxTraceIDs)
	}
	ids := make([]trace.ID, len(texts))
	for i, text := range texts {
		text = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "0x")
		if len(text) == 36 { // written as a UUID
			text = strings.ReplaceAll(text, "-", "")
		}
		var err error
		if ids[i], err = trace.ParseID(text); err != nil {
			return nil, badRequest("%v", err)
		} else if ids[i].IsZero() {
			return nil, badRequest("trace ID %q: no trace has the ID 0", text)
		}
	}
	return ids, nil
}

// checkQuery returns a query in its canonical form, if it is safe to delete what it selects.
func checkQuery(text string, maySelectAll bool) (string, error) {
	if len(text) > maxQueryBytes {
		return "", badRequest("query: it has %d bytes, and at most %d are accepted", len(text), maxQueryBytes)
	}
	if !utf8.ValidString(text) {
		return "", badRequest("query: it is not valid UTF-8")
	}
	text = strings.TrimSpace(bom.Decode(text))
	query, err := traceql.Parse(text)
	switch {
	case text == "":
		return "", badRequest("query: it is empty")
	case err != nil:
		return "", badRequest("query: %v", err)
	case query.Pipeline == nil:
		return "", badRequest("query: this is a metrics query, which selects no traces: leave out the function, such as rate()")
	case len(query.Hints) > 0:
		return "", badRequest("query: a deletion ignores hints and takes every match: leave out with(…)")
	case query.Pipeline.Order() != nil:
		return "", badRequest("query: a deletion ignores order by and its limit, and takes every match: leave it out, or delete by trace IDs")
	case !maySelectAll && selectsAll(query.Pipeline):
		return "", badRequest("query: it selects every trace: add a condition or a time range, or delete the whole tenant with all")
	}
	includeUnnamed(query.Pipeline)
	program, err := engine.New(query.Pipeline, storage.TimeRange{})
	if err != nil {
		return "", badRequest("query: %v", err)
	}
	if slices.Contains(program.Sought(), "") {
		return "", badRequest(`query: has("") selects every trace with any empty value: give it the value to delete`)
	}
	return query.String(), nil
}

// selectsAll reports whether no stage of a pipeline has a condition.
func selectsAll(p *traceql.Pipeline) bool {
	for _, stage := range p.Stages {
		switch s := stage.(type) {
		case *traceql.Select, *traceql.Coalesce, *traceql.GroupBy:
		case *traceql.Pipeline:
			if !selectsAll(s) {
				return false
			}
		case *traceql.Filter:
			if l, ok := s.Expr.(*traceql.Literal); !ok || l.String() != "true" {
				return false
			}
		default:
			return false
		}
	}
	return true
}
