package pages

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/loglevel"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/setting"
)

func (p *Process) indexPage(started time.Time, pages []status.Page) (*status.View, error) {
	ready, ok := p.Readiness()
	facts := []status.Fact{
		{Name: "State", Value: status.Text(ready).BadIf(!ok)},
		{Name: "Target", Value: status.Text(p.Config.Target)},
		{Name: "Running for", Value: status.Text(time.Since(started).Round(time.Second).String())},
	}
	data := map[string]any{"version": p.Build.Version, "target": p.Config.Target, "doors": p.Ports()}
	if p.Ingester != nil {
		ing := p.Ingester.Stats()
		data["ingester"] = ing
		facts = append(facts, status.Fact{Name: "Live spans", Value: status.Count(ing.LiveSpans)}, status.Fact{Name: "Damage", Value: damage(len(ing.Damage))})
	}
	if p.Blocks != nil {
		blocks, spans := p.Blocks.Stats(), uint64(0)
		for _, t := range blocks {
			spans += t.Spans
		}
		data["data_dir"], data["blocks"] = p.Config.DataDir, blocks
		facts = append(facts, status.Fact{Name: "Spans in blocks", Value: status.Count(spans)}, status.Fact{Name: "Data", Value: status.Code(absolute(p.Config.DataDir))})
	}
	names := make([]string, len(pages))
	all := &status.Table{Columns: []string{"Page", "Shows"}}
	for i, page := range pages {
		names[i] = "/status/" + page.Name
		all.Rows = append(all.Rows, []status.Cell{status.Link(page.Title, "status/"+page.Name), status.Text(page.About)})
	}
	also := &status.Table{Columns: []string{"Method", "Path", "Does"}}
	for _, e := range p.Endpoints {
		path := status.Code(e.Path)
		if e.Method == http.MethodGet && !strings.HasPrefix(e.Path, "/api/") { // the API routes need a tenant header
			path = status.Link(e.Path, strings.TrimPrefix(e.Path, "/"))
		}
		also.Rows = append(also.Rows, []status.Cell{status.Code(e.Method), path, status.Text(e.About)})
	}
	data["pages"] = names
	sections := []status.Section{{Facts: facts}}
	if warnings := p.Warnings(); len(warnings) > 0 {
		data["warnings"] = warnings
		table := &status.Table{Columns: []string{"Problem and remedy"}}
		for _, w := range warnings {
			table.Rows = append(table.Rows, []status.Cell{status.Text(w).BadIf(true)})
		}
		sections = append(sections, status.Section{Title: "Warnings", Table: table})
	}
	sections = append(sections, status.Section{Title: "Pages", Table: all}, status.Section{Title: "Other endpoints", Table: also})
	return &status.View{Data: data, Sections: sections}, nil
}

// damage summarizes whether the WAL is damaged.
func damage(ranges int) status.Cell {
	if ranges == 0 {
		return status.Text("none")
	}
	return status.Text("in the WAL").BadIf(true)
}

// absolute returns the absolute form of path, or path itself on an error.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

func (p *Process) configPage(*http.Request) (*status.View, error) {
	d := config.Default()
	fields, defaults := setting.Fields(p.Config), setting.Fields(&d)
	table := &status.Table{Columns: []string{"Key", "Value", "Default", "From"}}
	for i := range fields {
		f := &fields[i]
		if f.Section {
			continue
		}
		value, def, from := conf.Text(f.Value), conf.Text(defaults[i].Value), p.Config.Origin(f.Key)
		if from == "" {
			from, def = "default", ""
		}
		table.Rows = append(table.Rows, []status.Cell{status.Code(f.Key), status.Code(value), status.Code(def), status.Text(from)})
	}
	doc := conf.YAML(p.Config, nil)
	return &status.View{Data: json.RawMessage(conf.JSON(p.Config)), YAML: conf.YAML(p.Config, config.Comments(p.Config)), Sections: []status.Section{
		{Table: table},
		{Title: "As a file", Text: string(doc)},
	}}, nil
}

func (p *Process) versionPage(started time.Time) (*status.View, error) {
	b, limit := p.Build, p.Memory
	revision := b.Revision
	if b.Modified {
		revision += " with changes"
	}
	unknown := func(s string) status.Cell {
		if s == "" {
			return status.Text("not recorded")
		}
		return status.Code(s)
	}
	return &status.View{
		Data: struct {
			buildinfo.Info
			Started     time.Time     `json:"started"`
			MemoryLimit setting.Bytes `json:"memory_limit_bytes"` // 0: none
			LimitFrom   string        `json:"memory_limit_from"`
			LogLevel    string        `json:"log_level"`
		}{b, started.UTC(), limit.Bytes, limit.From, loglevel.Name(p.Level.Level())},
		Sections: []status.Section{{Facts: []status.Fact{
			{Name: "Version", Value: status.Code(b.Version)},
			{Name: "Revision", Value: unknown(revision)},
			{Name: "Time of the revision", Value: unknown(b.Time)},
			{Name: "Go", Value: status.Code(b.GoVersion + " " + b.Platform)},
			{Name: "Started", Value: status.Time(started)},
			{Name: "Memory limit", Value: status.Text(limit.String())},
			{Name: "Log level", Value: status.Code(loglevel.Name(p.Level.Level()))},
		}}},
	}, nil
}

func (p *Process) portsPage(*http.Request) (*status.View, error) {
	type row struct {
		Name    string `json:"name"`
		Address string `json:"address"`
		Key     string `json:"key"`
	}
	rows, table := []row{}, &status.Table{Columns: []string{"Serves", "Address", "Key"}}
	for _, d := range p.Ports() {
		rows = append(rows, row{d.Name, d.Address, d.Key})
		table.Rows = append(table.Rows, []status.Cell{status.Text(d.Name), status.Code(d.Address), status.Code(d.Key)})
	}
	return &status.View{Data: rows, Sections: []status.Section{{Table: table}}}, nil
}

func (p *Process) metricsPage(*http.Request) (*status.View, error) {
	all := p.Registry.Metrics()
	table := &status.Table{Columns: []string{"Name", "Type", "Labels", "Description"}}
	for _, m := range all {
		table.Rows = append(table.Rows, []status.Cell{status.Code(m.Name), status.Text(m.Type), status.Text(strings.Join(m.Labels, ", ")), status.Text(m.Help)})
	}
	return &status.View{Data: all, Sections: []status.Section{{Table: table}}}, nil
}
