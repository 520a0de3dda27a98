package pages

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage/record"
)

func (p *Process) compactionPage(*http.Request) (*status.View, error) {
	st := p.Compactor.Status()
	now := status.Text("nothing")
	if m := st.Running; m != nil {
		now = status.Text(fmt.Sprintf("merging %d blocks of %s into level %d, for %s", m.Inputs, record.Describe(m.Tenant), m.Level, seconds(m.Seconds).Round(time.Second)))
	} else if st.WaitingForDisk {
		now = status.Text("compaction is paused: not enough disk space").BadIf(true)
	}
	tenants := &status.Table{Columns: []string{"Tenant", "Level 0", "1", "2", "3", "4", "Blocks to merge", "Bytes to merge", "Outdated blocks", "Retention", "Oldest span"}, Empty: "There are no blocks yet."}
	for _, t := range st.Tenants {
		row := []status.Cell{status.Link(record.Describe(t.Tenant), "blocks?tenant="+url.QueryEscape(string(t.Tenant)))}
		for _, n := range t.Levels {
			row = append(row, status.Count(n))
		}
		tenants.Rows = append(tenants.Rows, append(row, status.Count(t.Debt.Blocks), status.Bytes(t.Debt.Bytes), status.Count(t.Outdated), retentionCell(&t), status.Time(t.OldestSpan)))
	}
	merges := &status.Table{Columns: []string{"Tenant", "Began", "Took", "Level", "Inputs", "Outputs", "Spans", "Size", "Failed"}, Empty: "None yet."}
	for _, m := range st.Last {
		merges.Rows = append(merges.Rows, []status.Cell{status.Code(record.Describe(m.Tenant)), status.Time(m.Began), status.Duration(seconds(m.Seconds)), status.Count(m.Level),
			status.Count(m.Inputs), status.Count(m.Outputs), status.Count(m.Spans), status.Bytes(m.Bytes), status.Text(m.Error).BadIf(m.Error != "")})
	}
	damaged := &status.Table{Columns: []string{"Tenant", "Block", "Reason"}, Empty: "None was found."}
	for _, b := range st.Damaged {
		damaged.Rows = append(damaged.Rows, []status.Cell{status.Code(record.Describe(b.Tenant)), status.Code(b.Block.String()), status.Text(b.Error).BadIf(true)})
	}
	return &status.View{Data: st, Sections: []status.Section{
		{Facts: []status.Fact{{Name: "Now", Value: now}}},
		{Title: "By tenant", Note: "Merging blocks of one level produces blocks of a higher level.", Table: tenants},
		{Title: "Last merges", Table: merges},
		{Title: "Damaged blocks", Note: "Compaction skips these blocks and leaves them unchanged.", Table: damaged},
	}}, nil
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

func retentionCell(t *compactor.Tenant) status.Cell {
	text := "for ever"
	if t.Retention > 0 {
		text = seconds(t.Retention).String()
	}
	if t.Rules > 0 {
		text += " at most, by " + plural.Of(t.Rules, "rule")
	}
	var notes []string
	if len(t.Pending) > 0 {
		notes = append(notes, "from "+t.RulesPendingUntil.UTC().Format(time.RFC3339)+", "+strings.Join(t.Pending, ", and "))
	}
	notes = append(notes, t.Held...)
	if t.UnconfirmedJump > 0 {
		notes = append(notes, fmt.Sprintf("the clock has jumped ahead by %s, which does not count: if it is right, send POST /clock/confirm", seconds(t.UnconfirmedJump).Round(time.Minute)))
	}
	return status.Text(strings.Join(append([]string{text}, notes...), "; ")).BadIf(len(notes) > 0)
}
