package servicemap

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// versionsBefore is how long a version must be absent before a window to count as new.
const versionsBefore = 30 * time.Minute

// MarkReader finds the deployment markers of a tenant. It reads the spans of blocks without summaries.
type MarkReader struct {
	Source rollups.Source
	Tenant tenant.ID
	Rules  traffic.Rules
	// MaxRange is the longest time whose spans one query may read. 0 means no limit.
	MaxRange time.Duration
	// OnRead gets the completeness of each query.
	OnRead func(*storage.Completeness)
}

// Window returns the window for the markers of a time range, with about a number of points at most. Markers count
// nothing, and need minutes in a long range too. The window may begin early to have whole steps.
func (m *MarkReader) Window(start, end, now time.Time, points uint32) Window {
	w := WholeMinutes(start, end, now).Divided(points)
	w.From = w.To - rollups.Minute(min(uint32(w.Points()), uint32(w.To)/w.Step)*w.Step)
	return w.Newest(m.MaxRange)
}

// Read returns the markers of some services, or of all, in a result of Window. by is rollups.ByEnvironment or 0.
func (m *MarkReader) Read(ctx context.Context, w Window, services []string, by rollups.Fields) ([]Mark, error) {
	before := max(uint32(versionsBefore/time.Minute)/w.Step, 1)
	if m.MaxRange > 0 {
		before = min(before, uint32(max(m.MaxRange-w.Length(), 0)/time.Minute)/w.Step)
	}
	from := w.From - rollups.Minute(min(before, uint32(w.From)/w.Step)*w.Step)
	request := rollups.Request{From: from, To: w.To, Step: w.Step, By: rollups.ByService | by, Services: services, Attributes: ReleaseFields}
	series, err := m.readVersions(ctx, traffic.NewReader(m.Source, m.Rules, w.Before().From, w.To), request)
	if err != nil {
		return nil, err
	}
	return Marks(series, w.From), nil
}

// readVersions answers a request for the services that have several versions in one environment. Most services of
// a large fleet have one, so it first reads all versions as a single point.
func (m *MarkReader) readVersions(ctx context.Context, reader *traffic.Reader, req rollups.Request) ([]rollups.Series, error) {
	read := func(source rollups.Source, req rollups.Request) ([]rollups.Series, error) {
		got, err := source.Rollups(ctx, m.Tenant, &req)
		if err != nil {
			return nil, err
		}
		m.OnRead(&got.Completeness)
		return traffic.WithoutRoles(got.Series, req.By), nil
	}
	whole := req
	whole.Step = max(uint32(req.To-req.From), 1)
	if len(req.Services) > 0 {
		own, err := read(reader, whole)
		if err != nil || len(own) < 2 {
			return nil, err
		}
		return read(reader, req)
	}
	all, err := read(m.Source, whole)
	for _, part := range ByDeployment(all) {
		if len(part) > 1 {
			req.Services = append(req.Services, part[0].Service)
		}
	}
	if err == nil { // rollups have the revisions, so the spans are not read for their facts
		whole.Attributes = nil
		whole.By |= rollups.ByFacts
		all, err = read(m.Source, whole)
		for _, part := range ByDeployment(all) {
			if slices.ContainsFunc(part, func(s rollups.Series) bool { return s.Revision != part[0].Revision }) {
				req.Services = append(req.Services, part[0].Service)
			}
		}
	}
	if err != nil || len(req.Services) == 0 {
		return nil, err
	}
	slices.Sort(req.Services)
	req.Services = slices.Compact(req.Services)
	return read(reader, req)
}
