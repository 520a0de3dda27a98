package pages

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/usage"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// fill gives both binaries the scene's data. If an earlier run has left it, the traffic ends when that run's did.
func (s *scene) fill(r *harness.Rig, both *[2]stored) error {
	if s.folder == "" {
		return errors.Join(both[0].fill(s), both[1].fill(s))
	}
	dir := filepath.Join(s.folder, fmt.Sprintf("week-%d-%d-%s", s.traffic.Seed, s.traffic.Spans, filepath.Base(r.Against)))
	both[0].dataDir = filepath.Join(dir, "own")
	both[1].dataDir = filepath.Join(dir, "against")
	endFile := filepath.Join(dir, "end") // it is written last
	end, err := os.ReadFile(endFile)
	if err == nil {
		return s.traffic.End.UnmarshalText(end)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := errors.Join(both[0].fill(s), both[1].fill(s)); err != nil {
		return err
	}
	return os.WriteFile(endFile, []byte(s.traffic.End.Format(time.RFC3339Nano)), 0o644)
}

func (d *stored) fill(s *scene) error {
	server, err := d.rig.NewServer(d.dataDir, s.settings...)
	if err != nil {
		return err
	}
	defer server.Kill() // live spans stay in the WAL
	d.dataDir = server.DataDir
	traffic := s.traffic
	traffic.To = []*harness.Server{server}
	if _, err := d.rig.Send(d.rig.Ctx, traffic); err != nil || !s.flushed {
		return err
	}
	if err := server.Flush(d.rig.Ctx); err != nil {
		return err
	}
	_, err = server.Stop()
	return err
}

// summarize moves to a copy of the store, in which the same blocks have their summaries for Usage. A compactor would
// merge them first, or wait for hours.
func (d *stored) summarize() (err error) {
	from := filepath.Join(d.dataDir, harness.StoreDir)
	if d.dataDir, err = os.MkdirTemp(d.rig.Dir, "summarized-"); err != nil {
		return err
	}
	to := filepath.Join(d.dataDir, harness.StoreDir)
	if err := harness.CloneData(from, to); err != nil {
		return err
	}
	store, err := local.Open(vfs.OS{}, filepath.ToSlash(to))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	manifests, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		return err
	}
	state, err := manifests.Commit(d.rig.Ctx, tenant.Single, raiseLevels{})
	if err != nil {
		return err
	}
	return offline.StoreSummaries(derived.NewContext(d.rig.Ctx, nil), blocklist.New(store, manifests, blocklist.Options{}), nil, tenant.Single, usageSink{store, state})
}

// usageSink is a corrections.Sink.
type usageSink struct {
	store *local.Store
	state *manifest.State
}

func (s usageSink) Blocks() []ulid.ULID { return job.IDsOf(s.state.Blocks) }

func (usageSink) Kind() corrections.Kind { return usage.SummaryKind }

func (usageSink) Wants(e *manifest.Entry, n corrections.Name) bool {
	return n.Kind == usage.SummaryKind && n.Kind.Due(e, time.Now())
}

func (s usageSink) Put(ctx context.Context, n corrections.Name, summary []byte) error {
	return corrections.Put(ctx, s.store, tenant.Single, n, summary)
}

// raiseLevels is a manifest.Op that makes all blocks count as merged.
type raiseLevels struct{}

func (raiseLevels) Apply(s *manifest.State) (*manifest.State, error) {
	next := *s
	next.Blocks = nil
	for _, e := range s.Blocks {
		raised := *e
		raised.Level = manifest.HourLevel
		next.Blocks = append(next.Blocks, &raised)
	}
	return &next, nil
}
