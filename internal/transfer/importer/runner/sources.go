package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/transfer/importer"
	"github.com/clewtrace/clew/internal/transfer/importer/jaeger"
	"github.com/clewtrace/clew/internal/transfer/importer/spanfile"
	"github.com/clewtrace/clew/internal/transfer/importer/tempo"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// Tempo imports the blocks of Tempo's tenants: those in only, or all if it is empty.
func (r *Runner) Tempo(ctx context.Context, blocks backend.Store, only []string) error {
	names, err := r.chooseTenants(ctx, blocks, only)
	if err != nil {
		return err
	}
	ids := make([]tenant.ID, len(names))
	for i, name := range names {
		ids[i], err = r.tenantFor(name)
		if err != nil {
			return err
		}
	}
	return r.run(ctx, func() error {
		for i, name := range names {
			list := func(importer.Range) ([]importer.Unit, string, error) { return r.listTempo(ctx, blocks, name) }
			err := r.into(ctx, ids[i], source{name: "Tempo's tenant " + name, unit: "block", altersSpans: true, list: list})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// chooseTenants returns the tenants to read. It never mixes several into one.
func (r *Runner) chooseTenants(ctx context.Context, blocks backend.Store, only []string) ([]string, error) {
	names, err := tempo.Tenants(ctx, blocks)
	if err != nil {
		return nil, err
	}
	for _, name := range only {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("--from-tenant %s: the source has only %.500q", name, strings.Join(names, ", "))
		}
	}
	if len(only) > 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(only, name) })
	}
	if len(names) > 1 && (!r.Multitenancy || r.Tenant != "") {
		return nil, fmt.Errorf("the tenants %.500q would become one tenant: choose one with --from-tenant, or omit --tenant and %s", strings.Join(names, ", "), tenant.AdviseMultitenancy)
	}
	return names, nil
}

func (r *Runner) listTempo(ctx context.Context, blocks backend.Store, name string) (_ []importer.Unit, summary string, _ error) {
	t, err := tempo.List(ctx, blocks, name)
	if err != nil {
		return nil, "", err
	}
	summary = fmt.Sprintf("%s, %s, %s", plural.Of(len(t.Units), "block"), plural.Of(t.Traces, "trace"), sizeText(t.Bytes))
	if t.Compacted > 0 {
		summary += fmt.Sprintf(", and %s that Tempo has replaced", plural.Of(t.Compacted, "block"))
	}
	if len(t.Unfinished) > 0 {
		r.Warn("skipping %s without meta.json, which Tempo is still writing or has abandoned: %.1000s", plural.Of(len(t.Unfinished), "block"), strings.Join(t.Unfinished, ", "))
	}
	return t.Units, summary, nil
}

// Jaeger imports the traces of a running Jaeger.
func (r *Runner) Jaeger(ctx context.Context, o jaeger.Options) error {
	id, err := r.tenantFor("")
	if err != nil {
		return err
	}
	server, err := jaeger.Open(ctx, o)
	if err != nil {
		return err
	}
	from := source{name: "Jaeger at " + o.URL.Redacted(), unit: "service hour", altersSpans: true}
	if len(o.Services) == 0 {
		from.note = "Jaeger may not list services that ended days ago. Those that share no trace with another service are imported only with --service"
	}
	from.list = func(wanted importer.Range) ([]importer.Unit, string, error) {
		if wanted.From == 0 {
			return nil, "", errors.New("this tenant keeps spans forever, so give the time of Jaeger's oldest trace with --start")
		}
		units, err := server.Units(wanted)
		return units, plural.Of(len(server.Services), "service") + ". Jaeger cannot count its spans, so times that are left out have no counts", err
	}
	return r.run(ctx, func() error {
		if err := r.into(ctx, id, from); err != nil {
			return err
		}
		return server.CheckServices()
	})
}

// Files imports files, and all files below folders. The path - stands for stdin.
func (r *Runner) Files(ctx context.Context, paths []string, stdin io.Reader) error {
	id, err := r.tenantFor("")
	if err != nil {
		return err
	}
	files := spanfile.List(paths, stdin)
	if len(files.Units) == 0 {
		return fmt.Errorf("there are no files in %s", strings.Join(paths, ", "))
	}
	list := func(importer.Range) ([]importer.Unit, string, error) { return files.Units, filesSummary(files), nil }
	from := source{name: "files", unit: "file", mayBeRounded: true, list: list}
	return r.run(ctx, func() error { return r.into(ctx, id, from) })
}

func filesSummary(files *spanfile.Files) string {
	var parts []string
	if n := len(files.Units) - files.Pipes; n > 0 {
		parts = append(parts, plural.Of(n, "file"), sizeText(files.Bytes))
	}
	if files.Pipes > 0 {
		parts = append(parts, plural.Of(files.Pipes, "pipe"))
	}
	return strings.Join(parts, ", ")
}

func sizeText(bytes int64) string { return humanize.IBytes(uint64(max(bytes, 0))) }
