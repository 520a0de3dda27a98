package formats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	zipkin "github.com/openzipkin/zipkin-go/model"

	"github.com/clewtrace/clew/distributor/lenient"
)

func TestPartWithoutKind(t *testing.T) {
	span := func(kind zipkin.Kind, service string, start int64) *zipkin.SpanModel {
		return &zipkin.SpanModel{TraceID: zipkin.TraceID{Low: 1}, ID: 1, Kind: kind, Timestamp: time.Unix(0, start),
			LocalEndpoint: &zipkin.Endpoint{ServiceName: service}}
	}
	tagged := func(s *zipkin.SpanModel, kind string) *zipkin.SpanModel {
		s.Tags = map[string]string{kindTag: kind}
		return s
	}
	type spans = []*zipkin.SpanModel
	for name, c := range map[string]struct {
		sent spans
		want string // the kind, service and start of the first
	}{
		"of a server":        {spans{span("", "a", 5), span("SERVER", "a", 5)}, "Server a 5"},
		"of an internal one": {spans{span("", "a", 5), tagged(span("", "a", 5), "internal")}, "Internal a 5"},
		"without a service":  {spans{span("", "", 5), span("SERVER", "a", 5)}, "Server a 5"},
		"client elsewhere":   {spans{span("", "a", 5), span("CLIENT", "b", 5), span("SERVER", "a", 5)}, "Server a 5"},
		"client and server":  {spans{span("", "a", 5), span("CLIENT", "a", 5), span("SERVER", "a", 5)}, "Unspecified a 5"},
		"another start":      {spans{span("", "a", 6), span("SERVER", "a", 5)}, "Unspecified a 6"},
		"another service":    {spans{span("", "b", 5), span("SERVER", "a", 5)}, "Unspecified b 5"},
		"kind in a tag":      {spans{tagged(span("", "a", 5), "client"), span("SERVER", "a", 5)}, "Client a 5"},
		"three parts":        {spans{span("SERVER", "a", 0), span("", "a", 5), span("SERVER", "a", 5)}, "Server a 5"},
	} {
		c.sent[0].Name = "part"
		td, err := fromZipkin(c.sent, new(lenient.Report))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, rs := range td.ResourceSpans().All() {
			service := rs.Resource().Attributes().AsRaw()["service.name"]
			for _, s := range rs.ScopeSpans().At(0).Spans().All() {
				if s.Name() == "part" {
					got = append(got, fmt.Sprintf("%v %v %d", s.Kind(), service, s.StartTimestamp()))
				}
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: the part is %q, want %q", name, got, c.want)
		}
	}
}
