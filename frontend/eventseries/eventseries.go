// Package eventseries supplies the series clew_incident and clew_deployment of PromQL, from which Grafana draws
// annotations. Incidents come from the incident history, and deployments from the markers that the pages show.
// Package promeval turns both into samples.
package eventseries

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/prometheus/common/model"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// markPoints gives each marker its own minute in a range of up to a day.
const markPoints = 24 * 60

// Source reads the events of tenants.
type Source struct {
	Querier rollups.Source
	// Incidents returns the keeper of the incident history. Users see its error.
	Incidents func() (*incidents.Keeper, error)
	Limits    *limits.Source
	// MaxMetricsRange is querier.max_metrics_range, for tenants without their own limit. 0 means no limit.
	MaxMetricsRange time.Duration
}

// Events is a promeval.Events.
func (s Source) Events(ctx context.Context, id tenant.ID, r promeval.EventRequest) ([]promeval.Event, promeval.Notes, error) {
	if r.Metric == promeval.MetricIncident {
		return s.incidents(ctx, id, r)
	}
	return s.deployments(ctx, id, r)
}

func (s Source) incidents(ctx context.Context, id tenant.ID, r promeval.EventRequest) (events []promeval.Event, notes promeval.Notes, err error) {
	keeper, err := s.Incidents()
	if err != nil {
		return nil, notes, &frontend.Error{Code: http.StatusServiceUnavailable, Msg: err.Error()}
	}
	stored, lacks, err := keeper.Labelled(ctx, id, r.Start, r.End)
	for _, i := range stored {
		events = append(events, promeval.Event{Labels: i.Labels, From: i.Since, To: cmp.Or(i.Until, math.MaxInt64)})
	}
	for _, lack := range lacks {
		notes.Warnings = append(notes.Warnings, promeval.MetricIncident+" may lack incidents: "+lack.Text)
	}
	return events, notes, err
}

func (s Source) deployments(ctx context.Context, id tenant.ID, r promeval.EventRequest) ([]promeval.Event, promeval.Notes, error) {
	type found struct {
		events []promeval.Event
		notes  promeval.Notes
	}
	reach := frontend.Reach{Querier: s.Querier, Tenant: id, Start: r.Start, End: r.End, Limit: cmp.Or(s.Limits.Of(id).Query.MaxMetricsRange, s.MaxMetricsRange)}
	got, err := frontend.Farthest(ctx, reach, func(ctx context.Context, most time.Duration) (found, *storage.Completeness, error) {
		events, notes, err := s.newestDeployments(ctx, id, r, most)
		// Grafana's steps add a little to a range that equals the limit, and that is not worth a warning.
		if most > 0 && r.End.Sub(r.Start) > most+most/100 {
			text := fmt.Sprintf("%s has only the last %s of the range, because it reads spans", promeval.MetricDeployment, model.Duration(most))
			if reach.Limit > 0 {
				text += " (querier.max_metrics_range)"
			}
			notes.Warnings = append(notes.Warnings, text)
		}
		return found{events, notes}, &notes.Completeness, err
	})
	return got.events, got.notes, err
}

// newestDeployments reads the newest part of a range, of at most some length unless that is 0.
func (s Source) newestDeployments(ctx context.Context, id tenant.ID, r promeval.EventRequest, most time.Duration) (events []promeval.Event, notes promeval.Notes, err error) {
	reader := servicemap.MarkReader{
		Source: s.Querier, Tenant: id, Rules: traffic.RulesOf(s.Limits, id),
		MaxRange: most,
		OnRead:   func(c *storage.Completeness) { notes.Completeness = storage.MergeCompleteness(&notes.Completeness, c) },
	}
	start := r.Start
	if most > 0 && r.End.Sub(start) > most {
		start = r.End.Add(-most)
	}
	w := reader.Window(start, r.End, time.Now(), markPoints)
	marks, err := reader.Read(ctx, w, r.Services, rollups.ByEnvironment)
	length := int64(w.Step) * time.Minute.Milliseconds()
	for _, m := range marks {
		labels := map[string]string{"service": m.Service, "environment": m.Environment, "version": m.Version, "attribute": m.Attribute}
		events = append(events, promeval.Event{Labels: labels, From: m.At, To: m.At + length})
	}
	return events, notes, err
}
