package tempoapi

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// outOfTime answers after it has failed to read six damaged blocks, and has had no time for one more.
type outOfTime struct{ *ft.TraceQL }

func lateCompleteness() traceql.Completeness {
	c := ft.Partial()
	c.Failed = append(make([]storage.FailedSource, 6), storage.Failure("block", storage.ErrNoTime))
	return c
}

func (outOfTime) SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return &traceql.SearchAnswer{Completeness: lateCompleteness()}, nil
}

func (outOfTime) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return &traceql.MetricsAnswer{Completeness: lateCompleteness()}, nil
}

func (outOfTime) TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
	return &traceql.TagNamesAnswer{Completeness: lateCompleteness()}, nil
}

func (outOfTime) TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
	return &traceql.TagValuesAnswer{Completeness: lateCompleteness()}, nil
}

// Every route says what to narrow, and adds no field to its JSON unless the client asks for it.
func TestEveryRouteSaysWhatToNarrow(t *testing.T) {
	const advice = "use a shorter time range"
	a := New(frontend.DefaultConfig(), &ft.Querier{}, outOfTime{&ft.TraceQL{}}, frontend.Options{})
	conn, err := grpc.NewClient(serveBoth(t, a), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(frontend.Codec{Fallback: encoding.GetCodecV2(proto.Name)})))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for method, c := range map[string]struct{ request, path string }{
		"Search":              {"\x42\x02{}", "/api/search?q={}"},
		"SearchTags":          {"", "/api/search/tags?"},
		"SearchTagsV2":        {"", "/api/v2/search/tags?"},
		"SearchTagValues":     {"\x0a\x01a", "/api/search/tag/a/values?"},
		"SearchTagValuesV2":   {"\x0a\x02.a", "/api/v2/search/tag/.a/values?"},
		"MetricsQueryRange":   {"\x0a\x0a{}| rate()", "/api/metrics/query_range?q={}|rate()"},
		"MetricsQueryInstant": {"\x0a\x0a{}| rate()", "/api/metrics/query?q={}|rate()"},
	} {
		w := ft.Get(a, c.path)
		for _, name := range []string{frontend.CompletenessHeader, coverageHeader} {
			if said := w.Header().Get(name); !strings.Contains(said, advice) || !strings.Contains(said, "planned=7") && !strings.Contains(said, `"sourcesPlanned":7`) {
				t.Errorf("%s: %s: %s", c.path, name, said)
			}
		}
		if body := w.Body.String(); strings.Contains(body, "completeness") || strings.Contains(body, advice) != strings.Contains(c.path, "metrics") {
			t.Errorf("%s: %s", c.path, body)
		}
		if body := ft.Get(a, c.path+"&completeness=true").Body.String(); !strings.Contains(body, `"advice":"`+advice) {
			t.Errorf("%s with completeness=true: %s", c.path, body)
		}

		s, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, "/"+StreamingService+"/"+method)
		if err != nil {
			t.Fatal(err)
		}
		for err = errors.Join(s.SendMsg([]byte(c.request)), s.CloseSend()); err == nil; {
			err = s.RecvMsg(new([]byte))
		}
		if said := strings.Join(s.Trailer().Get(frontend.CompletenessHeader), ""); !errors.Is(err, io.EOF) || !strings.Contains(said, advice) {
			t.Errorf("%s: %q, %v", method, said, err)
		}
	}
}
