package pages

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sort"
	"strconv"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
)

// blocksPage summarizes the blocks of each tenant, or lists the blocks of one tenant.
func (p *Process) blocksPage(r *http.Request) (*status.View, error) {
	if r.URL.Query().Has("tenant") {
		return p.tenantBlocksPage(r.Context(), r.URL.Query())
	}
	data := p.Blocks.Stats()
	sort.Slice(data, func(i, j int) bool { return data[i].Tenant < data[j].Tenant })
	table := &status.Table{Columns: []string{"Tenant", "Blocks", "Spans", "Size"}, Empty: "There are no blocks yet."}
	for _, t := range data {
		table.Rows = append(table.Rows, []status.Cell{status.Link(record.Describe(t.Tenant), "blocks?tenant="+url.QueryEscape(string(t.Tenant))),
			status.Count(t.Blocks), status.Count(t.Spans), status.Bytes(t.Bytes)})
	}
	return &status.View{Data: data, Sections: []status.Section{{Table: table}}}, nil
}

// BlockStatus is one block as /status/blocks?tenant= shows it.
type BlockStatus struct {
	Block       ulid.ULID `json:"block"`
	Committed   time.Time `json:"committed"` // when its newest data were stored
	Spans       uint64    `json:"spans"`
	Traces      uint64    `json:"traces"`
	OutOfWindow uint64    `json:"wild_traces"`    // counted in Traces, but not in Start and End
	Start       time.Time `json:"start,omitzero"` // the earliest span start
	End         time.Time `json:"end,omitzero"`   // the latest span end
	Bytes       uint64    `json:"bytes"`
	Level       int       `json:"level"` // 0: written by an ingester
}

// The default and the maximum number of blocks on a page.
const (
	defaultBlocks = 100
	maxBlocks     = 1000
)

// tenantBlocksPage lists a tenant's blocks, newest first. The parameters limit and before (a block ID)
// select the page.
func (p *Process) tenantBlocksPage(ctx context.Context, q url.Values) (*status.View, error) {
	id, err := tenant.ParseStored(q.Get("tenant"))
	if err != nil {
		return nil, badParameter("tenant", err)
	}
	limit := defaultBlocks
	if s := q.Get("limit"); s != "" {
		if limit, err = strconv.Atoi(s); err != nil || limit < 1 || limit > maxBlocks {
			return nil, badParameter("limit", fmt.Errorf("%.40q is not a number from 1 to %d", s, maxBlocks))
		}
	}
	var before *ulid.ULID
	if s := q.Get("before"); s != "" {
		b, err := ulid.ParseStrict(s)
		if err != nil {
			return nil, badParameter("before", fmt.Errorf("%.40q is not the ID of a block", s))
		}
		before = &b
	}
	v, err := p.Blocks.View(ctx, id, 0)
	if err != nil {
		return nil, &status.Error{Code: http.StatusServiceUnavailable, Msg: err.Error()}
	}
	if len(v.Blocks) == 0 {
		return nil, &status.Error{Code: http.StatusNotFound, Msg: fmt.Sprintf("tenant %s has no blocks", id)}
	}
	entries := make([]*manifest.Entry, 0, len(v.Blocks))
	for _, e := range slices.Backward(v.Blocks) {
		if before == nil || e.ID.Compare(*before) < 0 {
			entries = append(entries, e)
		}
	}
	more := len(entries) > limit
	entries = entries[:min(limit, len(entries))]
	data := struct {
		Tenant tenant.ID     `json:"tenant"`
		Total  int           `json:"total"`
		Blocks []BlockStatus `json:"blocks"`
		Before string        `json:"next_before,omitempty"` // set if there is another page
	}{Tenant: id, Total: len(v.Blocks), Blocks: []BlockStatus{}}
	table := &status.Table{Columns: []string{"Block", "Spans", "Traces", "From", "To", "Size", "Level"}, Empty: "There are none."}
	for _, e := range entries {
		b := newBlockStatus(e)
		data.Blocks = append(data.Blocks, b)
		table.Rows = append(table.Rows, []status.Cell{status.Code(b.Block.String()), status.Count(b.Spans), status.Count(b.Traces), status.Time(b.Start), status.Time(b.End),
			status.Bytes(b.Bytes), status.Count(b.Level)})
	}
	sections := []status.Section{{Title: "Blocks of " + string(id), Note: fmt.Sprintf("%d of %d, newest first.", len(entries), len(v.Blocks)), Table: table}}
	if more {
		data.Before = entries[len(entries)-1].ID.String()
		next := url.Values{"tenant": {string(id)}, "limit": {strconv.Itoa(limit)}, "before": {data.Before}}
		sections = append(sections, status.Section{Facts: []status.Fact{{Name: "There are more", Value: status.Link("older blocks", "blocks?"+next.Encode())}}})
	}
	return &status.View{Data: data, Sections: sections}, nil
}

func newBlockStatus(e *manifest.Entry) BlockStatus {
	b := BlockStatus{Block: e.ID, Committed: time.Unix(0, e.Committed).UTC(), Spans: e.Rows(), Traces: e.Traces(), OutOfWindow: e.OutOfWindow.Traces, Bytes: e.Bytes(), Level: int(e.Level)}
	if e.Normal.Rows > 0 {
		b.Start, b.End = time.Unix(0, int64(e.Normal.MinStart)).UTC(), time.Unix(0, int64(e.Normal.MaxEnd)).UTC()
	}
	return b
}

func badParameter(name string, err error) error {
	return &status.Error{Code: http.StatusBadRequest, Msg: fmt.Sprintf("parameter %s: %v", name, err)}
}
