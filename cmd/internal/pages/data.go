package pages

import (
	"fmt"
	"net/http"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
)

// LogStatus is the state of the WAL, as /status/log shows it.
type LogStatus struct {
	Dir       string              `json:"dir"`
	Segments  int                 `json:"segments"`
	Bytes     int64               `json:"bytes"`
	LiveBytes int64               `json:"live_bytes"` // not in a block yet
	MaxBytes  setting.Bytes       `json:"max_bytes"`
	MinFree   setting.Bytes       `json:"min_free_bytes"`
	Refusing  bool                `json:"refusing"` // a disk budget is exhausted
	Replaying bool                `json:"replaying"`
	Next      uint64              `json:"next"`   // position of the next record
	Synced    uint64              `json:"synced"` // all earlier positions are fsynced
	Fsyncs    int                 `json:"fsyncs"`
	FsyncP50  float64             `json:"fsync_p50_seconds"` // over the last 1,024 fsyncs
	FsyncP99  float64             `json:"fsync_p99_seconds"`
	Kept      []KeptStatus        `json:"kept"` // replicas held for other builders
	Damage    []inspect.WALDamage `json:"damage"`
}

// KeptStatus summarizes the portions that the WAL holds for another builder.
type KeptStatus struct {
	Builder     string `json:"builder"`
	Incarnation string `json:"incarnation"`
	State       string `json:"state"` // building, unknown, taken over
	Portions    int    `json:"portions"`
	Bytes       int64  `json:"bytes"`
}

func (p *Process) logPage(*http.Request) (*status.View, error) {
	st := p.Ingester.Stats()
	l := st.Log
	limits := p.Config.Ingester.Log
	data := LogStatus{
		Dir: l.Dir, Segments: l.Segments, Bytes: l.Bytes, LiveBytes: l.LiveBytes, MaxBytes: limits.MaxBytes, MinFree: limits.MinFreeBytes,
		Refusing: l.Full, Replaying: st.Replaying, Next: uint64(l.Next), Synced: uint64(l.Synced),
		Fsyncs: l.Fsyncs, FsyncP50: l.FsyncP50.Seconds(), FsyncP99: l.FsyncP99.Seconds(), Damage: inspect.WALDamageOf(st.Damage), Kept: []KeptStatus{},
	}
	table := &status.Table{Columns: []string{"Segment", "Offset", "Bytes", "Positions", "Reason"}, Empty: "None was found when the WAL was replayed."}
	if st.Replaying {
		table.Empty = "The WAL is still being replayed."
	}
	for _, d := range st.Damage {
		table.Rows = append(table.Rows, []status.Cell{status.Code(d.Segment), status.Count(d.Offset), status.Bytes(d.Bytes),
			status.Text(fmt.Sprintf("%d to %d", d.From, d.To)), status.Text(d.Reason).BadIf(true)})
	}
	kept := &status.Table{Columns: []string{"Builder", "State", "Portions", "Bytes"}, Empty: "There are none."}
	for _, k := range st.Kept {
		data.Kept = append(data.Kept, KeptStatus{k.Builder.Name, k.Builder.Incarnation.String(), k.State, k.Portions, k.Bytes})
		kept.Rows = append(kept.Rows, []status.Cell{status.Code(k.Builder.String()), status.Text(k.State), status.Count(k.Portions), status.Bytes(k.Bytes)})
	}
	takes := status.Text("pushes")
	if l.Full {
		takes = status.Text("nothing: a disk budget is exhausted").BadIf(true)
	}
	return &status.View{Data: data, Sections: []status.Section{
		{Facts: []status.Fact{
			{Name: "Accepts", Value: takes},
			{Name: "Segments", Value: status.Count(l.Segments)},
			{Name: "Size", Value: status.Bytes(l.Bytes)},
			{Name: "Not in a block yet", Value: status.Bytes(l.LiveBytes)},
			{Name: "Budget (ingester.log.max_bytes)", Value: status.Bytes(int64(limits.MaxBytes))},
			{Name: "Minimum free disk space (ingester.log.min_free_bytes)", Value: status.Bytes(int64(limits.MinFreeBytes))},
			{Name: "Next position", Value: status.Count(uint64(l.Next))},
			{Name: "Synced below", Value: status.Count(uint64(l.Synced))},
			{Name: "Fsync, median of the last 1,024", Value: status.Duration(l.FsyncP50)},
			{Name: "Fsync, 99th percentile", Value: status.Duration(l.FsyncP99)},
			{Name: "Folder", Value: status.Code(absolute(l.Dir))},
		}},
		{Title: "Replicas for other ingesters", Note: "Portions that this ingester keeps only in its WAL. Their builder is another ingester, or is unknown.", Table: kept},
		{Title: "Damage", Note: "Parts of the WAL that could not be read and were skipped. Acknowledged spans in them may be lost.", Table: table},
	}}, nil
}

func (p *Process) livePage(*http.Request) (*status.View, error) {
	st := p.Ingester.Stats()
	type row struct {
		Tenant tenant.ID `json:"tenant"`
		Spans  int       `json:"spans"`
		Bytes  int64     `json:"bytes"`
		Open   int       `json:"open"`
		Sealed int       `json:"sealed"`
	}
	data := struct {
		Spans    int64         `json:"spans"`
		Bytes    int64         `json:"bytes"`
		MaxBytes setting.Bytes `json:"max_bytes"`
		Waiting  int           `json:"heads_waiting"` // sealed heads that are not blocks yet
		Tenants  []row         `json:"tenants"`
	}{st.LiveSpans, st.LiveBytes, p.Config.Ingester.MaxLiveBytes, st.Waiting, []row{}}
	table := &status.Table{Columns: []string{"Tenant", "Spans", "Memory", "Open heads", "Sealed heads"}, Empty: "All spans are in blocks."}
	for _, t := range st.Tenants {
		data.Tenants = append(data.Tenants, row{t.Tenant, t.Spans, t.Bytes, t.Heads - t.Sealed, t.Sealed})
		table.Rows = append(table.Rows, []status.Cell{status.Code(record.Describe(t.Tenant)), status.Count(t.Spans), status.Bytes(t.Bytes), status.Count(t.Heads - t.Sealed), status.Count(t.Sealed)})
	}
	return &status.View{Data: data, Sections: []status.Section{
		{Facts: []status.Fact{
			{Name: "Spans", Value: status.Count(st.LiveSpans)},
			{Name: "Memory", Value: status.Bytes(st.LiveBytes)},
			{Name: "Budget (ingester.max_live_bytes)", Value: status.Bytes(int64(p.Config.Ingester.MaxLiveBytes))},
			{Name: "Sealed heads waiting to become blocks", Value: status.Count(st.Waiting)},
		}},
		{Title: "By tenant", Note: "Spans go into an open head until it is sealed; a sealed one becomes a block.", Table: table},
	}}, nil
}

func (p *Process) cachesPage(*http.Request) (*status.View, error) {
	st := p.Cache.Stats()
	table := &status.Table{Columns: []string{"Part", "Cached", "Hits", "Misses", "Hit rate"}}
	for _, part := range st.Parts {
		rate := "–"
		if n := part.Hits + part.Misses; n > 0 {
			rate = fmt.Sprintf("%.1f %%", 100*float64(part.Hits)/float64(n))
		}
		table.Rows = append(table.Rows, []status.Cell{status.Code(part.Part), status.Bytes(part.Bytes), status.Count(part.Hits), status.Count(part.Misses), {Text: rate, Number: true}})
	}
	return &status.View{Data: map[string]block.CacheStats{"blocks": st}, Sections: []status.Section{
		{Facts: []status.Fact{
			{Name: "Cached", Value: status.Bytes(st.Bytes)},
			{Name: "Budget (storage.cache_bytes)", Value: status.Bytes(st.MaxBytes)},
		}},
		{Title: "Parts of blocks", Table: table},
	}}, nil
}
