package listing

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

var loggedQuery = fmt.Sprintf("{ %s } | select(span:parentID, event.%s)", record.Exceptions, semconv.ExceptionMessage)

// AddLogged gives origins the message of a logged exception, because many applications record none in the span. r is
// that of Outcomes.
func AddLogged(ctx context.Context, r spans.Reader, outcomes map[trace.ID]*Outcome) error {
	var ids []trace.ID
	for id, o := range outcomes {
		if o.Origin != nil && len(o.Origin.unexplained) > 0 {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	r.Tenant = r.Tenant.Logs()
	s := spans.Selection{Query: loggedQuery, Within: record.AnyTime, Sample: spans.ByID(ids), SpansOfTrace: spansOfTrace, Page: page}
	_, err := r.Each(ctx, &s, func(_ context.Context, found *traceql.SearchAnswer) error {
		for i := range found.Traces {
			t := &found.Traces[i]
			outcomes[t.ID].Origin.explain(t.Spansets[0].Spans)
		}
		return nil
	})
	return err
}

// explain takes the last exception that was logged nearest to the origin.
func (o *FailureOrigin) explain(records []traceql.SpanMatch) {
	for i := range records {
		logged := new(spans.Of(&records[i]))
		message := logged.AsText(semconv.ExceptionMessage)
		if at := slices.Index(o.unexplained, logged.AsText("span:parentID")); at >= 0 && message != "" {
			o.Message = shortened(message)
			o.unexplained = o.unexplained[at:]
		}
	}
}
