package clewapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// comparedSet gives a querier the spans of one set, and no blocks.
type comparedSet struct{ *columns.Set }

func (s comparedSet) Recent(context.Context, tenant.ID, uint64) (storage.Recent, uint64) {
	parts := s.Parts()
	return storage.Recent{Sources: parts[:]}, 0
}

func (comparedSet) View(context.Context, tenant.ID, uint64) (*manifest.State, error) {
	return new(manifest.State), nil
}

func (comparedSet) Open(tenant.ID, *manifest.Entry) (*block.Block, error) { panic("there are none") }

var comparedStart = time.Unix(1_700_000_040, 0) // a whole minute

// comparedAPI has 20 minutes of a service with a call a second on six pods. In the last five, two pods have a
// new version, whose calls all fail.
func comparedAPI(t *testing.T) http.Handler {
	td := ptrace.NewTraces()
	for i := range 1200 {
		pod, version := i%6, "1"
		if i >= 900 && pod < 2 {
			version = `2 "b"`
		}
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", "pay")
		rs.Resource().Attributes().PutStr("service.version", version)
		rs.Resource().Attributes().PutStr("k8s.pod.name", fmt.Sprint("pay-", version[:1], pod))
		s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID([16]byte{1, byte(i >> 8), byte(i)})
		s.SetSpanID([8]byte{1})
		s.SetName("charge")
		s.SetKind(ptrace.SpanKindServer)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(comparedStart.Add(time.Duration(i)*time.Second + time.Millisecond)))
		s.SetEndTimestamp(s.StartTimestamp() + 5e6)
		s.Attributes().PutStr("request", fmt.Sprint(i))
		s.Attributes().PutInt("dice", int64(i%7))
		s.Attributes().PutInt("http.status_code", 200)
		if version != "1" {
			s.Status().SetCode(ptrace.StatusCodeError)
			s.Status().SetMessage("no key")
			s.Attributes().PutInt("http.status_code", 500)
			s.Attributes().PutBool("odd name", true)
		}
	}
	wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	set := comparedSet{columns.New("live", columns.DefaultOptions())}
	if err == nil {
		_, err = set.Append(wire, uint64(comparedStart.UnixNano()))
	}
	if err != nil {
		t.Fatal(err)
	}
	return New(frontend.DefaultConfig(), querier.New(querier.DefaultConfig(), set, set, querier.Options{}), frontend.Options{})
}

func TestDifferences(t *testing.T) {
	h := comparedAPI(t)
	ask := func(params ...string) string {
		v := url.Values{"start": {fmt.Sprint(comparedStart.Unix())}, "end": {fmt.Sprint(comparedStart.Unix() + 1200)}}
		for i := 0; i < len(params); i += 2 {
			v.Set(params[i], params[i+1])
		}
		w := ft.Get(h, "/api/clew/differences?"+v.Encode())
		var d findings.Differences
		if err := json.Unmarshal(w.Body.Bytes(), &d); err != nil || w.Code != 200 || d.Attributes == nil {
			return fmt.Sprint(w.Code, " ", w.Body)
		}
		text := fmt.Sprintf("%d/%d", d.Selected, d.Rest)
		for _, a := range d.Attributes {
			v := a.Values[0]
			if text += fmt.Sprintf("; %s %.2f %.2f", v.Condition, v.Selected, v.Rest); a.Restates {
				text += " restates"
			}
		}
		return text
	}
	for _, c := range []struct{ got, want string }{
		{ask("selection", "{ status = error }"), `100/1100; resource.service.version = "2 \"b\"" 1.00 0.00; span."odd name" = true 1.00 0.00; resource.k8s.pod.name = "pay-20" 0.50 0.00; ` +
			`span.http.status_code = 500 1.00 0.00 restates; status = error 1.00 0.00 restates; statusMessage = "no key" 1.00 0.00 restates.`},
		{ask("selectionStart", fmt.Sprint(comparedStart.Unix()+900), "limit", "1"), `300/900; resource.service.version = "2 \"b\"" 0.33 0.00.`},
		{ask("q", "{ status != error } | order by duration", "selection", "{ .dice = 3 }"), " span.dice = 3 1.00 0.00 restates."},
		{ask("selection", "{ duration > 1s }"), "0/1200."},
		{ask(), "400 {\"error\":\"parameter selection: is missing"},
		{ask("selection", "{ satus = error }"), "parameter selection: column 3"},
		{ask("selection", "{} >> {}"), "one pair of braces"},
		{ask("selection", "{}", "q", "{} | rate()"), "parameter q: want spans"},
		{ask("selection", "{}", "limit", "0"), "from 1 to 1000"},
		{ask("selectionStart", "5", "selectionEnd", "4"), "after selectionStart"},
	} {
		if !strings.Contains(c.got+".", c.want) {
			t.Errorf("got  %s\nwant %s", c.got, c.want)
		}
	}
}
