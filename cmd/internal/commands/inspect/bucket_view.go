package inspect

import (
	"fmt"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage/record"
)

func (r *StoreReport) sections() []status.Section {
	facts := []status.Fact{
		{Name: "Store", Value: status.Text(r.Store)},
		{Name: "Cluster", Value: status.Text(r.Cluster)},
		{Name: "Size", Value: status.Text(fmt.Sprintf("%s in %s", status.Bytes(r.Bytes).Text, plural.Of(r.Objects, "object")))},
	}
	tenants := &status.Table{Columns: []string{"Tenant", "Blocks", "Spans", "Size", "Removed", "Not in manifest", "Oldest span"}, Empty: "No tenants."}
	for _, t := range r.Tenants {
		tenants.Rows = append(tenants.Rows, []status.Cell{status.Code(record.Describe(t.Tenant)), status.Count(t.Live.Blocks), status.Count(t.Spans), status.Bytes(t.Live.Bytes),
			t.Removed.cell(), t.Unlisted.cell(), status.Time(t.OldestSpan)})
	}
	out := []status.Section{{Facts: facts}, {Table: tenants}}
	if len(r.Unlisted) > 0 {
		t := &status.Table{Columns: []string{"Not in manifest", "Tenant", "Size", "Written", "State"}}
		for _, b := range r.Unlisted {
			state := "unfinished"
			if b.Whole {
				state = "whole"
			}
			t.Rows = append(t.Rows, []status.Cell{status.Code(b.Block.String()), status.Code(record.Describe(b.Tenant)), status.Bytes(b.Bytes), status.Time(b.Modified), status.Text(state)})
		}
		out = append(out, status.Section{Table: t})
	}
	if len(r.Unknown) > 0 {
		t := &status.Table{Columns: []string{"Unknown object"}}
		for _, key := range r.Unknown {
			t.Rows = append(t.Rows, []status.Cell{status.Code(key)})
		}
		out = append(out, status.Section{Table: t})
	}
	return append(out, status.Section{Table: damageTable(r.Damage)})
}

// cell formats the number of blocks and their size.
func (s *share) cell() status.Cell {
	if s.Blocks == 0 {
		return status.Cell{Text: "–", Number: true}
	}
	return status.Cell{Text: fmt.Sprintf("%s, %s", status.Count(s.Blocks).Text, status.Bytes(s.Bytes).Text), Number: true}
}
