// Package pages builds the pages of /status from the components of a process. Package status renders them.
package pages

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/cmd/internal/registry"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/upgrade"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Process is what the pages show. Components that the process does not run are nil.
type Process struct {
	Config    *config.Config
	Roles     ring.Roles
	Build     buildinfo.Info
	Memory    config.MemoryLimit
	Level     *slog.LevelVar
	Registry  *registry.Registry
	Endpoints []Endpoint
	Ports     func() []Port
	// Readiness returns the text of /ready and whether the process is ready.
	Readiness func() (text string, ok bool)
	// Warnings returns what is wrong with the settings now.
	Warnings func() []string

	Ring      *ring.Ring
	Writes    *upgrade.Choice
	Limits    *limits.Source
	Cache     *block.Cache
	Blocks    *blocklist.List
	Ingester  *ingester.Ingester
	Compactor *compactor.Compactor
	Queries   *frontend.Queries
}

// Endpoint is an operational route other than a status page.
type Endpoint struct {
	Method, Path, About string
}

// Port is one open port.
type Port struct {
	Name, Key, Address string
}

// Pages returns the pages of /status, the index first.
func (p *Process) Pages(started time.Time) []status.Page {
	var pages []status.Page
	for _, page := range []struct {
		of ring.Roles // shown if the process has any of these roles
		status.Page
	}{
		{config.AllRoles, status.Page{Name: "config", Title: "Configuration", About: "The effective values and their sources. Secrets are hidden.", Load: p.configPage}},
		{config.AllRoles, status.Page{Name: "version", Title: "Version", About: "Build information and the memory limit of this process.", Load: func(*http.Request) (*status.View, error) { return p.versionPage(started) }}},
		{config.AllRoles, status.Page{Name: "doors", Title: "Ports", About: "The open ports and their configuration keys.", Load: p.portsPage}},
		{ring.Ingester, status.Page{Name: "log", Title: "WAL", About: "The write-ahead log: its size, fsync latency and any damage.", Load: p.logPage}},
		{ring.Ingester, status.Page{Name: "live", Title: "Live spans", About: "Spans that are in memory and in the WAL, but not in a block yet.", Load: p.livePage}},
		{config.AllRoles, status.Page{Name: "ring", Title: "Ring", About: "The processes of the cluster, their state, and each ingester's share of the traces.", Load: p.ringPage}},
		{config.BlockRoles, status.Page{Name: "blocks", Title: "Blocks", About: "Blocks in the store, by tenant.", Load: p.blocksPage}},
		{ring.Compactor, status.Page{Name: "compaction", Title: "Compaction", About: "Recent merges, the compaction backlog and retention.", Load: p.compactionPage}},
		{config.BlockRoles, status.Page{Name: "caches", Title: "Caches", About: "Decoded parts of blocks that are kept in memory.", Load: p.cachesPage}},
		{config.BlockRoles | config.LimitedRoles, status.Page{Name: "tenants", Title: "Tenants", About: "Each tenant's stored and received data, limits and refused requests.", Load: p.tenantsPage}},
		{ring.Frontend, status.Page{Name: "queries", Title: "Queries", About: "Running queries, oldest first.", Load: p.queriesPage}},
		{config.AllRoles, status.Page{Name: "metrics", Title: "Metrics", About: "Every metric that /metrics may have, also those without a value yet.", Load: p.metricsPage}},
	} {
		if p.Roles&page.of != 0 {
			pages = append(pages, page.Page)
		}
	}
	index := status.Page{Title: "Status", About: "An overview of this process.", Load: func(*http.Request) (*status.View, error) { return p.indexPage(started, pages) }}
	return append([]status.Page{index}, pages...)
}
