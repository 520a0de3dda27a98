package jaegerapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/records"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// page is the pagination of a request. Its size is 0 if the request has none.
type page struct {
	size  int
	token string
}

// maxPageSize is the most that frontend.SearchFiltered returns.
const maxPageSize = 10_000

// largestPage returns the most results that a tenant gets at once.
func (a *api) largestPage(id tenant.ID) int {
	return min(a.fe.MaxResults(id), a.cfg.MaxTraceQLResults, maxPageSize)
}

// A page token holds a fingerprint of the query and the position of the last result. The server keeps no
// state, so any frontend can serve the next page.

// fingerprint identifies the query of a request. It omits the end of the time range, because an open end
// moves between requests.
func (r *request) fingerprint() []byte {
	q := &r.query
	tags := slices.SortedFunc(slices.Values(q.Tags), func(a, b storage.Tag) int {
		return cmp.Or(strings.Compare(a.Key, b.Key), strings.Compare(a.Value, b.Value))
	})
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %q %d %d %q %v %s", q.Start, q.Service, q.Operation, q.MinDuration, q.MaxDuration, tags, r.order, r.filter))
	return sum[:8]
}

// tokenAfter returns the token for the page that follows position, which is a struct of a fixed size.
func (r *request) tokenAfter(position any) string {
	b, err := binary.Append(r.fingerprint(), binary.BigEndian, position)
	if err != nil {
		panic(err) // all positions have a fixed size
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// resumeAfter returns the position in the request's page token, or nil for the first page.
func resumeAfter[T any](r *request) (*T, error) {
	if r.page.token == "" {
		return nil, nil
	}
	position := new(T)
	b, err := base64.RawURLEncoding.DecodeString(r.page.token)
	if b, ok := bytes.CutPrefix(b, r.fingerprint()); ok && err == nil {
		if n, err := binary.Decode(b, binary.BigEndian, position); err == nil && n == len(b) {
			return position, nil
		}
	}
	return nil, frontend.BadParam("page_token", "was not issued for this query: send it unchanged, with the same conditions, order and start time")
}

// searchPage is like search, with pagination if the request has it. next is the token for the next page,
// or empty on the last page.
func (a *api) searchPage(ctx context.Context, id tenant.ID, r request) (found []storage.Summary, next string, c storage.Completeness, err error) {
	if r.page.size == 0 {
		found, c, err = a.search(ctx, id, r)
		return found, "", c, err
	}
	most := a.largestPage(id)
	size := min(r.page.size, most)
	// One more result shows whether there is a next page.
	ask := &traceql.SearchRequest{Start: r.query.Start, End: r.query.End, Limit: min(size+1, most), SpansPerSpanset: 1}
	if ask.After, err = resumeAfter[traceql.Key](&r); err != nil {
		return nil, "", c, err
	}
	var last *traceql.Key
	if r.filter != nil {
		ask.Query = r.filter.Superset()
		c, err = a.fe.SearchFiltered(records.Without(ctx), a.q, a.ql, id, ask, r.filter.Matches, func(_ *trace.Trace, s *storage.Summary) error {
			found = append(found, *s)
			return nil
		})
		if err != nil {
			return nil, "", c, err
		}
	} else {
		if ask.Query, err = conditionsAsTraceQL(&r.query); err != nil {
			return nil, "", c, err
		}
		answer, err := a.candidates(ctx, id, ask)
		if err != nil {
			return nil, "", c, err
		}
		for i := range answer.Traces {
			found = append(found, answer.Traces[i].Summary)
		}
		c, last = answer.Completeness.Completeness, answer.Next
	}
	if len(found) > size || len(found) == most {
		found = found[:size]
		last = &traceql.Key{Start: found[size-1].Start, ID: found[size-1].ID}
	}
	if last != nil {
		next = r.tokenAfter(last)
	}
	return found, next, c, nil
}

// candidates runs one TraceQL search of a paginated query. Its Next is nil only if no results remain: a
// search that a limit has cut short and that cannot be continued is an error.
func (a *api) candidates(ctx context.Context, id tenant.ID, ask *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	answer, err := a.ql.SearchTraceQL(ctx, id, ask)
	if err != nil {
		return nil, err
	}
	stuck := answer.Next != nil && ask.After != nil && *answer.Next == *ask.After
	if stuck || answer.Next == nil && answer.Truncated != "" {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: "the search cannot continue, so use a shorter time range: " + answer.Truncated}
	}
	return answer, nil
}

// conditionsAsTraceQL returns the query that finds the same traces as q. Only TraceQL searches can resume
// at a position.
func conditionsAsTraceQL(q *storage.Query) (*traceql.Query, error) {
	var all []string
	if q.Service != "" {
		all = append(all, "("+traffic.OfService(q.Service)+")")
	}
	if q.Operation != "" {
		all = append(all, "name = "+strconv.Quote(q.Operation))
	}
	if q.MinDuration > 0 {
		all = append(all, fmt.Sprintf("duration >= %dns", int64(q.MinDuration)))
	}
	if q.MaxDuration > 0 {
		all = append(all, fmt.Sprintf("duration <= %dns", int64(q.MaxDuration)))
	}
	for _, t := range q.Tags {
		all = append(all, (&traceql.Has{Key: &t.Key, Value: t.Value}).String())
	}
	query, err := traceql.Parse("{ " + strings.Join(all, " && ") + " }")
	if err != nil {
		return nil, frontend.BadParam("query", "cannot be paginated: %s", err)
	}
	return query, nil
}
