package traffic

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	internal = iota + 1
	server
	client
	_
	consumer

	minutes = 12

	istio   = derived.Proxy | derived.MeshName
	traefik = derived.Proxy | 1<<20
)

// fleet is a rollups.Source of counted spans and calls.
type fleet struct {
	rows  []row
	reads int
}

// row is some equal spans, or calls along an edge.
type row struct {
	rollups.Key
	n      int
	minute rollups.Minute
	took   time.Duration
	// onTheWay is what a call takes longer at its client.
	onTheWay time.Duration
	version  string
}

// spansOf describes spans with a parent. service may be "namespace/name".
func spansOf(n int, service, operation string, kind int32, facts derived.Facts) row {
	node := nodeNamed(service)
	return row{Service: node.Name, Namespace: node.Namespace, Operation: operation, Kind: kind, Facts: facts, n: n, took: time.Millisecond}
}

func callsOf(n int, from, to string, facts derived.Facts) row {
	return row{Client: nodeNamed(from), Server: nodeNamed(to), Facts: facts, n: n, took: time.Millisecond}
}

func nodeNamed(name string) rollups.Node {
	if namespace, rest, ok := strings.Cut(name, "/"); ok {
		return rollups.Node{Name: rest, Namespace: namespace}
	}
	kinds := map[string]rollups.NodeKind{"user": rollups.User, "redis": rollups.Cache, "db": rollups.Database}
	return rollups.Node{Name: name, Kind: kinds[name]}
}

func (r row) failed() row {
	r.Status = storage.StatusError
	return r
}

func (r row) root() row {
	r.State = rollups.NoParent
	return r
}

func (r row) at(m rollups.Minute) row {
	r.minute = m
	return r
}

func (r row) lasting(d time.Duration) row {
	r.took = d
	return r
}

func (r row) of(version string) row {
	if r.Facts.Has(derived.Proxy) {
		r.Revision = version
	} else {
		r.version = version
	}
	return r
}

func (f *fleet) Rollups(_ context.Context, _ tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	f.reads++
	var all []rollups.Series
	for _, r := range f.rows {
		names := []string{r.Service, r.Client.Name, r.Server.Name}
		wanted := len(req.Services) == 0 || slices.ContainsFunc(names, func(name string) bool { return slices.Contains(req.Services, name) })
		if !wanted || r.minute < req.From || r.minute >= req.To || (r.Service == "") != (req.Subject == rollups.Edges) {
			continue
		}
		p := rollups.Point{Minute: r.minute - (r.minute-req.From)%rollups.Minute(req.Step), Calls: 1}
		p.Durations.Observe(int64(r.took))
		p.ClientDurations.Observe(int64(r.took + r.onTheWay))
		if r.Status == storage.StatusError {
			p.Errors = 1
		}
		if len(req.Attributes) > 0 {
			r.Attributes = rollups.JoinAttributes(r.version)
		}
		all = append(all, rollups.Series{Key: r.Key, Points: []rollups.Point{p.Times(float64(r.n))}})
	}
	return &rollups.Answer{Series: Regroup(all, req.By)}, req.Check()
}

func readerOf(rows []row, roles ...string) *Reader {
	return NewReader(&fleet{rows: rows}, Rules{Roles: (&limits.Metrics{Roles: roles}).RoleRules()}, 0, minutes)
}

// readSlices reads the halves of the time range one after the other, the newer first, as pages do.
func readSlices(t *testing.T, r *Reader, req rollups.Request) (series []rollups.Series) {
	t.Helper()
	req.Step = 1
	req.Percentiles = true
	for _, req.From = range []rollups.Minute{minutes / 2, 0} {
		req.To = req.From + minutes/2
		a, err := r.Rollups(t.Context(), tenant.Single, Request(req))
		if err != nil {
			t.Fatal(err)
		}
		series = append(series, a.Series...)
	}
	return Regroup(series, req.By)
}

// describe prints the calls of each series, and its errors after a slash.
func describe(series []rollups.Series) string {
	var lines []string
	for _, s := range series {
		words := []string{Service{Name: s.Service, Namespace: s.Namespace}.String(), s.Client.Name, s.Server.Name, s.Operation}
		total := s.Total()
		words = append(append(words, s.AttributeValues()...), string(s.Role), strings.TrimSuffix(fmt.Sprint(total.Calls, "/", total.Errors), "/0"))
		lines = append(lines, strings.Join(strings.Fields(strings.Join(words, " ")), " "))
	}
	return strings.Join(lines, ", ")
}
