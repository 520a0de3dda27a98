package main

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/clewtrace/clew/cluster/ring"
	"github.com/clewtrace/clew/cmd/internal/conf"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/internal/setting"
)

// pages are the pages of /status, the index first.
func (o *ops) pages(started time.Time) []status.Page {
	var pages []status.Page
	for _, p := range []struct {
		of ring.Roles // shown if the process has any of these roles
		status.Page
	}{
		{everything, status.Page{Name: "config", Title: "Configuration", About: "The effective values and their sources. Secrets are hidden.", Load: o.configPage}},
		{everything, status.Page{Name: "version", Title: "Version", About: "Build information and the memory limit of this process.", Load: func(*http.Request) (*status.View, error) { return o.versionPage(started) }}},
		{everything, status.Page{Name: "doors", Title: "Ports", About: "The open ports and their configuration keys.", Load: o.portsPage}},
		{ring.Ingester, status.Page{Name: "log", Title: "WAL", About: "The write-ahead log: its size, fsync latency and any damage.", Load: o.logPage}},
		{ring.Ingester, status.Page{Name: "live", Title: "Live spans", About: "Spans that are in memory and in the WAL, but not in a block yet.", Load: o.livePage}},
		{everything, status.Page{Name: "ring", Title: "Ring", About: "The processes of the cluster, their state, and each ingester's share of the traces.", Load: o.ringPage}},
		{blockRoles, status.Page{Name: "blocks", Title: "Blocks", About: "Blocks in the store, by tenant.", Load: o.blocksPage}},
		{ring.Compactor, status.Page{Name: "compaction", Title: "Compaction", About: "Recent merges, the compaction backlog and retention.", Load: o.compactionPage}},
		{blockRoles, status.Page{Name: "caches", Title: "Caches", About: "Decoded parts of blocks that are kept in memory.", Load: o.cachesPage}},
		{blockRoles | limited, status.Page{Name: "tenants", Title: "Tenants", About: "Each tenant's stored and received data, limits and refused requests.", Load: o.tenantsPage}},
		{ring.Frontend, status.Page{Name: "queries", Title: "Queries", About: "Running queries, oldest first.", Load: o.queriesPage}},
		{everything, status.Page{Name: "metrics", Title: "Metrics", About: "Every metric that /metrics may have, also those without a value yet.", Load: o.metricsPage}},
	} {
		if o.hasRole(p.of) {
			pages = append(pages, p.Page)
		}
	}
	index := status.Page{Title: "Status", About: "An overview of this process.", Load: func(*http.Request) (*status.View, error) { return o.indexPage(started, pages) }}
	return append([]status.Page{index}, pages...)
}

// portStatus is one open port.
type portStatus struct {
	Name, Key, Address string
}

func (o *ops) openPorts() (open []portStatus) {
	for _, d := range o.listeners {
		open = append(open, portStatus{d.name, d.key, d.socket.Addr().String()})
	}
	if o.cluster != nil {
		open = append(open, portStatus{"Gossip of the ring", "ring.port", o.cluster.ring.Address()})
	}
	return open
}

func (o *ops) indexPage(started time.Time, pages []status.Page) (*status.View, error) {
	ready, ok := o.readiness()
	facts := []status.Fact{
		{Name: "State", Value: status.Text(ready).BadIf(!ok)},
		{Name: "Target", Value: status.Text(o.c.Target)},
		{Name: "Running for", Value: status.Text(time.Since(started).Round(time.Second).String())},
	}
	data := map[string]any{"version": version, "target": o.c.Target, "doors": o.openPorts()}
	if o.ingester != nil {
		ing := o.ingester.Stats()
		data["ingester"] = ing
		facts = append(facts, status.Fact{Name: "Live spans", Value: status.Count(ing.LiveSpans)}, status.Fact{Name: "Damage", Value: damage(len(ing.Damage))})
	}
	if o.blocks != nil {
		blocks, spans := o.blocks.Stats(), uint64(0)
		for _, t := range blocks {
			spans += t.Spans
		}
		data["data_dir"], data["blocks"] = o.c.DataDir, blocks
		facts = append(facts, status.Fact{Name: "Spans in blocks", Value: status.Count(spans)}, status.Fact{Name: "Data", Value: status.Code(absolute(o.c.DataDir))})
	}
	names := make([]string, len(pages))
	all := &status.Table{Columns: []string{"Page", "Shows"}}
	for i, p := range pages {
		names[i] = "/status/" + p.Name
		all.Rows = append(all.Rows, []status.Cell{status.Link(p.Title, "status/"+p.Name), status.Text(p.About)})
	}
	also := &status.Table{Columns: []string{"Method", "Path", "Does"}}
	for _, e := range o.endpoints() {
		path := status.Code(e.path)
		if e.method == http.MethodGet && !strings.HasPrefix(e.path, "/api/") { // the API routes need a tenant header
			path = status.Link(e.path, strings.TrimPrefix(e.path, "/"))
		}
		also.Rows = append(also.Rows, []status.Cell{status.Code(e.method), path, status.Text(e.about)})
	}
	data["pages"] = names
	return &status.View{
		Data: data,
		Sections: []status.Section{
			{Facts: facts},
			{Title: "Pages", Table: all},
			{Title: "Other endpoints", Table: also},
		},
	}, nil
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

func (o *ops) configPage(*http.Request) (*status.View, error) {
	d := defaultConfig()
	fields, defaults := setting.Fields(o.c), setting.Fields(&d)
	table := &status.Table{Columns: []string{"Key", "Value", "Default", "From"}}
	for i := range fields {
		f := &fields[i]
		if f.Section {
			continue
		}
		value, def, from := conf.Text(f.Value), conf.Text(defaults[i].Value), o.c.origins[f.Key]
		if from == "" {
			from, def = "default", ""
		}
		table.Rows = append(table.Rows, []status.Cell{status.Code(f.Key), status.Code(value), status.Code(def), status.Text(from)})
	}
	doc := conf.YAML(o.c, nil)
	return &status.View{Data: json.RawMessage(conf.JSON(o.c)), YAML: conf.YAML(o.c, configComments(o.c)), Sections: []status.Section{
		{Table: table},
		{Title: "As a file", Text: string(doc)},
	}}, nil
}

func (o *ops) versionPage(started time.Time) (*status.View, error) {
	b, limit := readBuildInfo(), o.memory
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
			buildInfo
			Started     time.Time     `json:"started"`
			MemoryLimit setting.Bytes `json:"memory_limit_bytes"` // 0: none
			LimitFrom   string        `json:"memory_limit_from"`
			LogLevel    string        `json:"log_level"`
		}{b, started.UTC(), limit.bytes, limit.from, levelName(o.level.Level())},
		Sections: []status.Section{{Facts: []status.Fact{
			{Name: "Version", Value: status.Code(b.Version)},
			{Name: "Revision", Value: unknown(revision)},
			{Name: "Time of the revision", Value: unknown(b.Time)},
			{Name: "Go", Value: status.Code(b.GoVersion + " " + b.Platform)},
			{Name: "Started", Value: status.Time(started)},
			{Name: "Memory limit", Value: status.Text(limit.String())},
			{Name: "Log level", Value: status.Code(levelName(o.level.Level()))},
		}}},
	}, nil
}

func (o *ops) portsPage(*http.Request) (*status.View, error) {
	type row struct {
		Name    string `json:"name"`
		Address string `json:"address"`
		Key     string `json:"key"`
	}
	rows, table := []row{}, &status.Table{Columns: []string{"Serves", "Address", "Key"}}
	for _, d := range o.openPorts() {
		rows = append(rows, row{d.Name, d.Address, d.Key})
		table.Rows = append(table.Rows, []status.Cell{status.Text(d.Name), status.Code(d.Address), status.Code(d.Key)})
	}
	return &status.View{Data: rows, Sections: []status.Section{{Table: table}}}, nil
}

func (o *ops) metricsPage(*http.Request) (*status.View, error) {
	all := o.reg.metrics()
	table := &status.Table{Columns: []string{"Name", "Type", "Labels", "Description"}}
	for _, m := range all {
		table.Rows = append(table.Rows, []status.Cell{status.Code(m.Name), status.Text(m.Type), status.Text(strings.Join(m.Labels, ", ")), status.Text(m.Help)})
	}
	return &status.View{Data: all, Sections: []status.Section{{Table: table}}}, nil
}
