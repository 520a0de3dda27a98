package pages

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// TenantStatus is one tenant as /status/tenants shows it.
type TenantStatus struct {
	Tenant      tenant.ID `json:"tenant"`
	LiveSpans   int       `json:"live_spans"`
	LiveBytes   int64     `json:"live_bytes"`
	Blocks      int       `json:"blocks"`
	BlockSpans  uint64    `json:"block_spans"`
	BlocksBytes uint64    `json:"block_bytes"`
	OldestSpan  time.Time `json:"oldest_span,omitzero"` // in blocks, excluding out-of-window traces
	// These counters cover only this process, since it started.
	ReceivedSpans int64            `json:"received_spans"`
	ReceivedBytes int64            `json:"received_bytes"`
	Refused       map[string]int64 `json:"refused"` // requests, spans and queries, by metric and reason
	Limits        json.RawMessage  `json:"limits"`  // the limits in effect
}

// counted maps the metrics that count refusals to their units.
var counted = map[string]string{
	"clew_distributor_requests_refused_total": "pushes",
	"clew_distributor_spans_rejected_total":   "spans",
	"clew_frontend_queries_refused_total":     "queries",
	"clew_querier_queries_limited_total":      "queries",
}

// count copies the per-tenant counters of this process into the status of each tenant.
func (p *Process) count(of func(tenant.ID) *TenantStatus) error {
	families, err := p.Registry.Gather()
	if err != nil {
		return err
	}
	for _, f := range families {
		what := counted[f.GetName()]
		spans, bytes := f.GetName() == "clew_distributor_spans_total", f.GetName() == "clew_distributor_bytes_total"
		if what == "" && !spans && !bytes {
			continue
		}
		for _, m := range f.Metric {
			label := map[string]string{}
			for _, l := range m.Label {
				label[l.GetName()] = l.GetValue()
			}
			t, n := of(tenant.ID(label["tenant"])), int64(m.GetCounter().GetValue())
			switch {
			case spans:
				t.ReceivedSpans = n
			case bytes:
				t.ReceivedBytes = n
			case n > 0:
				t.Refused[what+" "+label["reason"]] += n
			}
		}
	}
	return nil
}

func (p *Process) tenantsPage(*http.Request) (*status.View, error) {
	all := map[tenant.ID]*TenantStatus{}
	of := func(id tenant.ID) *TenantStatus {
		if all[id] == nil {
			all[id] = &TenantStatus{Tenant: id, Refused: map[string]int64{}}
		}
		return all[id]
	}
	if err := p.count(of); err != nil {
		return nil, err
	}
	if p.Ingester != nil {
		for _, t := range p.Ingester.Stats().Tenants {
			of(t.Tenant).LiveSpans, of(t.Tenant).LiveBytes = t.Spans, t.Bytes
		}
	}
	if p.Blocks != nil {
		for _, t := range p.Blocks.Stats() {
			s := of(t.Tenant)
			s.Blocks, s.BlockSpans, s.BlocksBytes = t.Blocks, t.Spans, t.Bytes
		}
	}
	if p.Compactor != nil {
		for _, t := range p.Compactor.Status().Tenants {
			of(t.Tenant).OldestSpan = t.OldestSpan
		}
	}
	data := make([]*TenantStatus, 0, len(all))
	for _, t := range all {
		if !t.Tenant.IsLogs() {
			data = append(data, t)
		}
	}
	slices.SortFunc(data, func(a, b *TenantStatus) int { return cmp.Compare(a.Tenant, b.Tenant) })
	var reads errgroup.Group // each tenant may need a read from the store
	reads.SetLimit(16)
	for _, t := range data {
		reads.Go(func() error { p.Limits.Of(t.Tenant); return nil })
	}
	_ = reads.Wait()
	has := &status.Table{Columns: []string{"Tenant", "Received spans", "Received", "Live spans", "Memory", "Blocks", "Spans in blocks", "Size of blocks", "Oldest span in blocks"}, Empty: "No spans were pushed yet."}
	may := &status.Table{Columns: []string{"Tenant", "Limits", "Refused"}, Empty: has.Empty}
	for _, t := range data {
		l := p.Limits.Of(t.Tenant)
		t.Limits = l.JSON()
		name := status.Code(string(t.Tenant))
		if t.Blocks > 0 {
			name = status.Link(string(t.Tenant), "blocks?tenant="+url.QueryEscape(string(t.Tenant)))
		}
		has.Rows = append(has.Rows, []status.Cell{name, status.Count(t.ReceivedSpans), status.Bytes(t.ReceivedBytes), status.Count(t.LiveSpans), status.Bytes(t.LiveBytes),
			status.Count(t.Blocks), status.Count(t.BlockSpans), status.Bytes(t.BlocksBytes), status.Time(t.OldestSpan)})
		may.Rows = append(may.Rows, []status.Cell{status.Code(string(t.Tenant)), status.Text(limitsText(l)), status.Text(refusedText(t.Refused)).BadIf(len(t.Refused) > 0)})
	}
	sections := []status.Section{
		{Note: "Received spans and bytes are those of this process since it started.", Table: has},
		{Title: "Limits", Note: "The effective limits that are set. Refusals are counted since this process started.", Table: may},
	}
	return &status.View{Data: data, Sections: sections}, nil
}

// limitsText lists the limits that are set.
func limitsText(l *limits.Limits) string {
	var parts []string
	for _, f := range setting.Fields(l) {
		if !f.Section && !f.Value.IsZero() && f.Name() != "rate_strategy" {
			text := setting.HideInValue(fmt.Sprint(f.Value.Interface()))
			if kind := f.Value.Kind().String(); kind != "slice" && kind != "map" {
				text = setting.Text(f.Value)
			}
			parts = append(parts, f.Key+" "+text)
		}
	}
	if parts == nil {
		return "none"
	}
	return strings.Join(parts, ", ")
}

func refusedText(by map[string]int64) string {
	var parts []string
	for what, n := range by {
		kind, reason, _ := strings.Cut(what, " ")
		parts = append(parts, fmt.Sprintf("%d %s (%s)", n, kind, reason))
	}
	if parts == nil {
		return "nothing"
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}
