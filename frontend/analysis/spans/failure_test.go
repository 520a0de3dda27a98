package spans

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/trace"
)

// TestOneRuleForFailure asks a decoded span, a search result, TraceQL and rollups whether a call has failed.
func TestOneRuleForFailure(t *testing.T) {
	const (
		server = ptrace.SpanKindServer
		client = ptrace.SpanKindClient
		unset  = ptrace.StatusCodeUnset
		ok     = ptrace.StatusCodeOk
		failed = ptrace.StatusCodeError
	)
	cases := []struct {
		kind   ptrace.SpanKind
		status ptrace.StatusCode
		http   []any // by semconv.HTTPStatus
		want   bool
	}{
		{server, unset, nil, false},
		{server, failed, []any{200}, true},
		{server, failed, []any{404}, false},
		{client, failed, nil, true},
		{server, unset, []any{499}, false},
		{server, unset, []any{500}, true},
		{server, unset, []any{599}, true},
		{server, unset, []any{600}, false},
		{server, unset, []any{"503"}, true},
		{server, unset, []any{503.0}, true},
		{server, unset, []any{nil, 503}, true},
		{server, unset, []any{nil, "503"}, true},
		{server, unset, []any{200, 503}, false},
		{server, unset, []any{0, 503}, true},
		{server, unset, []any{503, 200}, true},
		{server, ok, []any{503}, true},
		{client, unset, []any{503}, true},
	}
	start := time.Now().Add(-time.Hour)
	l := lab.New(t)
	for i, c := range cases {
		s := l.Next.Add(testspans.Span{Trace: testspans.TraceID(uint64(i + 1)), ID: testspans.ID(1), Service: fmt.Sprint("case", i),
			Start: start, Duration: time.Millisecond, Kind: c.kind, Status: c.status})
		for k, v := range c.http {
			if v != nil {
				testspans.Put(s.Attributes(), testspans.Attributes{semconv.HTTPStatus[k]: v})
			}
		}
	}
	l.Push("a", false)
	r := Reader{Source: l.Querier, Tenant: "a"}
	for i, c := range cases {
		service := fmt.Sprint("case", i)
		is := fmt.Sprintf("resource.service.name = %q", service)
		found, err := r.First(t.Context(), Selection{Query: "{ " + is + " } | select(" + OutcomeFields + ")", Page: 1})
		if err != nil || len(found.Traces) != 1 {
			t.Fatalf("%v: %v, %v", c, found, err)
		}
		if s := Of(&found.Traces[0].Spansets[0].Spans[0]); s.Failed() != c.want {
			t.Errorf("%v: Span.Failed is wrong by %s", c, OutcomeFields)
		}
		found, err = r.First(t.Context(), Selection{Query: "{ " + is + " && " + Failed() + " }", Page: 1})
		if err != nil || (len(found.Traces) == 1) != c.want {
			t.Errorf("%v: %s is wrong: %v", c, Failed(), err)
		}
		whole, _, err := l.Querier.Trace(t.Context(), "a", trace.ID(testspans.TraceID(uint64(i+1))), storage.TimeRange{})
		if err != nil {
			t.Fatal(err)
		}
		decoded, err := Decode(whole, 0)
		if err != nil || derived.EndingsOf(whole).Of(0, decoded).Has(derived.Failed) != c.want {
			t.Errorf("%v: the decoded span is wrong: %v", c, err)
		}
		counted, err := l.Querier.Rollups(t.Context(), "a", &rollups.Request{Subject: rollups.Operations, From: rollups.Of(start), To: rollups.Of(start) + 1, Step: 1,
			By: rollups.ByService | rollups.ByKind | rollups.ByStatus | rollups.ByFacts, Services: []string{service}, HTTPErrors: true})
		if err != nil || len(counted.Series) != 1 || (counted.Series[0].Total().Errors == 1) != c.want {
			t.Errorf("%v: rollups count %+v: %v", c, counted, err)
		}
	}
}

// A match without a stem would never be found.
func TestEachMatchOfGivingUpHasAStem(t *testing.T) {
	var hasStem func(*syntax.Regexp) bool
	hasStem = func(re *syntax.Regexp) bool {
		switch re.Op {
		case syntax.OpLiteral:
			text := strings.ToLower(string(re.Rune))
			return slices.ContainsFunc(givingUpStems, func(stem string) bool { return strings.Contains(text, stem) })
		case syntax.OpConcat, syntax.OpCapture:
			return slices.ContainsFunc(re.Sub, hasStem)
		case syntax.OpAlternate:
			return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !hasStem(sub) })
		default:
			return false
		}
	}
	if re, err := syntax.Parse(givingUp.String(), syntax.Perl); err != nil || !hasStem(re) {
		t.Errorf("%s may match a text with none of %q: %v", givingUp, givingUpStems, err)
	}
}
