package rulefile

import (
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/template"
)

// variables defines the template variables that Prometheus provides.
const variables = `{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}`

// Templates holds the context that label and annotation templates can use in addition to the sample.
type Templates struct {
	Time           time.Time
	ExternalLabels map[string]string
	ExternalURL    *url.URL
	Query          template.QueryFunc
}

// Expand returns the text of a template for a sample of a rule's query.
func (t *Templates) Expand(ctx context.Context, text string, s promql.Sample) (string, error) {
	if !strings.Contains(text, "{{") {
		return text, nil
	}
	data := template.AlertTemplateData(s.Metric.Map(), t.ExternalLabels, t.ExternalURL.String(), s)
	return template.NewTemplateExpander(ctx, variables+text, "text", data, model.TimeFromUnixNano(t.Time.UnixNano()), t.Query, t.ExternalURL, nil).Expand()
}

func checkTemplate(text string) error {
	if !strings.Contains(text, "{{") {
		return nil
	}
	return template.NewTemplateExpander(context.Background(), variables+text, "text", nil, 0, nil, nil, nil).ParseTest()
}
