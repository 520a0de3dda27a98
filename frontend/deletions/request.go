package deletions

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/trace"
)

// The limits of a request.
const (
	MaxTraceIDs   = 100_000
	maxQueryBytes = 128 << 10
	maxTextBytes  = 1024 // of the reason and the user
)

// Request is the body of POST /api/clew/deletions. It has exactly one of TraceIDs, Query and All.
type Request struct {
	TraceIDs []string `json:"traceIds,omitempty"`
	Query    string   `json:"query,omitempty"`
	All      bool     `json:"all,omitempty"`
	// Query selects the spans that start in [Start, End).
	Start Time `json:"start,omitempty"`
	End   Time `json:"end,omitempty"`
	// Attribute, if set, is removed from the selected traces, which stay. It is a pointer so that an empty
	// value is an error, and does not delete the traces.
	Attribute *string `json:"attribute,omitempty"`
	DryRun    bool    `json:"dryRun,omitempty"`
	Now       bool    `json:"now,omitempty"`
	Reason    string  `json:"reason,omitempty"`
	// User is who the caller claims to be. It is ignored behind a gateway.
	User string `json:"user,omitempty"`

	overlap bool // see deletion.Record.Overlap
}

// Time is a JSON string or number that ParseTime reads. It is empty if the field is absent.
type Time string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Time) UnmarshalJSON(b []byte) error {
	text := string(b)
	if text == "null" {
		return nil
	}
	if b[0] == '"' {
		if err := json.Unmarshal(b, &text); err != nil {
			return err
		}
	}
	if text == "" { // an unset variable in a script must not widen the range
		return fmt.Errorf("start or end is empty: %s, or leave the field out", timeForms)
	}
	*t = Time(text)
	return nil
}

const timeForms = "use a time such as 2026-01-02T15:04:05Z, a date in UTC such as 2026-01-02, now, now-2h, or seconds since 1970"

// ParseTime returns a time in Unix nanoseconds.
func ParseTime(text string, now time.Time) (uint64, error) {
	text = strings.TrimSpace(text)
	bad := fmt.Errorf("%.40q: %s", text, timeForms)
	if rest, relative := strings.CutPrefix(strings.ToLower(text), "now"); relative {
		ago, err := time.Duration(0), error(nil)
		if rest != "" {
			ago, err = setting.ParseDuration(strings.TrimPrefix(rest, "-"))
		}
		if err != nil || ago < 0 || rest != "" && rest[0] != '-' {
			return 0, bad
		}
		return uint64(max(now.Add(-ago).UnixNano(), 0)), nil
	}
	if day, err := time.Parse(time.DateOnly, text); err == nil {
		text = day.Format(time.RFC3339)
	} else if len(text) > len(time.DateOnly) && text[len(time.DateOnly)] == ' ' {
		text = strings.Replace(text, " ", "T", 1)
	}
	// As seconds, a year or a date without hyphens would be a time in 1970.
	if _, err := time.Parse("20060102"[:min(len(text), 8)], text); err == nil && len(text) >= 4 {
		return 0, bad
	}
	n, set, err := frontend.TimeParam(url.Values{"t": {text}}, "t")
	if err != nil || !set {
		return 0, bad
	}
	return n, nil
}

func badRequest(format string, args ...any) error {
	return &frontend.Error{Code: http.StatusBadRequest, Msg: fmt.Sprintf(format, args...)}
}

// check validates the request. It returns a record with what to delete, and the trace IDs of the request.
func (q *Request) check(now time.Time) (r *deletion.Record, ids []trace.ID, err error) {
	r = &deletion.Record{DryRun: q.DryRun, Now: q.Now, Overlap: q.overlap}
	selectors := 0
	for kind, given := range map[deletion.Kind]bool{deletion.ByIDs: len(q.TraceIDs) > 0, deletion.ByQuery: q.Query != "", deletion.All: q.All} {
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
			r.Query, err = checkQuery(q.Query, r.Start > 0 || r.End > 0 || q.Attribute != nil)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	if q.Attribute != nil {
		a, err := redaction.ParseAttribute(*q.Attribute)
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
		if start, err = ParseTime(string(q.Start), now); err != nil {
			return 0, 0, badRequest("start: %v", err)
		}
	}
	if q.End != "" {
		if end, err = ParseTime(string(q.End), now); err != nil {
			return 0, 0, badRequest("end: %v", err)
		} else if end <= start {
			return 0, 0, badRequest("end must be after start")
		}
	}
	return start, end, nil
}

func parseIDs(texts []string) ([]trace.ID, error) {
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
	text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff"))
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
	if _, err := engine.New(query.Pipeline, storage.TimeRange{}); err != nil {
		return "", badRequest("query: %v", err)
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
