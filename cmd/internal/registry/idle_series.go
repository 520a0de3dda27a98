package registry

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/clewtrace/clew/internal/wait"
)

// Each tenant has about 15 series of the storage metrics, which would make up most of the memory of an idle one.
// They are deleted once none of them has changed for a while. The series for billing and limits, such as received
// and stored bytes, belong to other components and stay.
const (
	expiringPrefix = "clew_storage_"
	// seriesIdleAfter leaves a scraper time to see the last values. seriesCheckInterval is its resolution.
	seriesIdleAfter, seriesCheckInterval = 10 * time.Minute, 2 * time.Minute
	// keptTenants is how many of the most recently active tenants keep their series in any case.
	keptTenants = 100
)

// vector is a metric with labels.
type vector interface {
	prometheus.Collector
	Delete(prometheus.Labels) bool
}

// idleSeries deletes the storage series of idle tenants.
type idleSeries struct {
	vectors []vector
	tenants map[string]seriesState
}

// seriesState is the sum of a tenant's series, and when it last changed.
type seriesState struct {
	sum     uint64
	changed time.Time
}

// ExpireIdleSeries runs until ctx ends.
func (r *Registry) ExpireIdleSeries(ctx context.Context) error {
	s := r.idleSeries()
	for now := range wait.Every(ctx, seriesCheckInterval) {
		s.expire(now)
	}
	return nil
}

func (r *Registry) idleSeries() *idleSeries {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &idleSeries{}
	for _, c := range r.collectors {
		if v, ok := c.(vector); ok {
			descs := make(chan *prometheus.Desc, 1) // a vector has one
			v.Describe(descs)
			if m := parseDesc((<-descs).String()); strings.HasPrefix(m.Name, expiringPrefix) && slices.Contains(m.Labels, "tenant") {
				s.vectors = append(s.vectors, v)
			}
		}
	}
	return s
}

func (s *idleSeries) expire(now time.Time) {
	next := map[string]seriesState{}
	s.each(func(_ vector, id string, m *dto.Metric) {
		next[id] = seriesState{next[id].sum + uint64(m.GetCounter().GetValue()+m.GetGauge().GetValue()), now}
	})
	for id, t := range next {
		if old, ok := s.tenants[id]; ok && old.sum == t.sum {
			next[id] = old
		}
	}
	s.tenants = next
	newestFirst := slices.SortedFunc(maps.Keys(next), func(a, b string) int { return next[b].changed.Compare(next[a].changed) })
	expired := map[string]bool{}
	for _, id := range newestFirst[min(keptTenants, len(newestFirst)):] {
		if now.Sub(next[id].changed) >= seriesIdleAfter {
			expired[id] = true
			delete(next, id)
		}
	}
	if len(expired) == 0 {
		return
	}
	s.each(func(v vector, id string, m *dto.Metric) {
		if expired[id] {
			labels := prometheus.Labels{}
			for _, l := range m.Label {
				labels[l.GetName()] = l.GetValue()
			}
			v.Delete(labels)
		}
	})
}

// each calls fn for every series that belongs to a tenant. fn may delete the series.
func (s *idleSeries) each(fn func(v vector, id string, m *dto.Metric)) {
	for _, v := range s.vectors {
		var all []prometheus.Metric
		series := make(chan prometheus.Metric, 256)
		go func() { v.Collect(series); close(series) }()
		for one := range series {
			all = append(all, one)
		}
		for _, one := range all {
			var m dto.Metric
			if one.Write(&m) != nil {
				continue
			}
			if i := slices.IndexFunc(m.Label, func(l *dto.LabelPair) bool { return l.GetName() == "tenant" }); i >= 0 && m.Label[i].GetValue() != "" {
				fn(v, m.Label[i].GetValue(), &m)
			}
		}
	}
}
