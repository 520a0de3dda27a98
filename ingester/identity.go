package ingester

import (
	"context"
	"fmt"
	"path"
	"time"
	"uuid"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
)

// logFolder is the WAL's subdirectory in the ingester's directory.
const logFolder = "log"

// StoredName returns the name of the ingester whose data is in dir, or "" if there is none. An
// ingester keeps that name: the roster and the WALs of its replicas refer to it.
func StoredName(disk vfs.FS, dir string) (string, error) {
	h, err := wal.ReadHeader(disk, path.Join(dir, logFolder))
	return h.Name, err
}

// StoredIncarnation returns the incarnation of the ingester whose data is in dir, or uuid.Nil() if there is none.
func StoredIncarnation(disk vfs.FS, dir string) (uuid.UUID, error) {
	renewed, err := readIncarnation(disk, dir)
	if err != nil || renewed.Incarnation != uuid.Nil() {
		return renewed.Incarnation, err
	}
	h, err := wal.ReadHeader(disk, path.Join(dir, logFolder))
	return h.Incarnation, err
}

// rosterTimeout bounds how long Open waits for the roster.
const rosterTimeout = 2 * time.Second

// loadIdentity finds the name and incarnation of the data directory. r is nil outside a cluster.
//
// A copy or snapshot of a data directory has the identity of the original, but lacks what the
// original acknowledged later. If the roster shows that, the copy becomes a new incarnation, and
// the cluster treats the old one like a lost disk. If the roster cannot be read now, package
// membership checks it before the ingester takes spans.
func (i *Ingester) loadIdentity(log *wal.Log, r *roster.Roster) (err error) {
	h := log.Header()
	i.self = portion.Identity{Name: h.Name, Incarnation: h.Incarnation}
	if i.renewed, err = readIncarnation(i.disk, i.dir); err != nil {
		return err
	}
	if i.renewed.Incarnation != uuid.Nil() {
		i.self.Incarnation = i.renewed.Incarnation
	}
	if r == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), rosterTimeout)
	defer cancel()
	list, _ := r.Read(ctx, 0) // after an error the roster is empty
	e := list.Find(i.self)
	if e == nil || e.Position <= uint64(log.Next()) {
		return nil
	}
	i.renewed.Incarnation = uuid.New()
	if err := i.renewed.write(i.disk, i.dir); err != nil {
		return fmt.Errorf("give an outdated copy of a data directory a new incarnation: %w", err)
	}
	i.logger.Error("the data directory is an outdated copy: the ingester starts as a new incarnation, and the old one counts as a lost disk",
		"dir", i.dir, "ingester", i.self, "wal_position", log.Next(), "roster_position", e.Position)
	i.self.Incarnation = i.renewed.Incarnation
	return nil
}

// ReportPosition writes the current WAL position to the roster, so that older copies of the data directory
// can be detected. Run does this periodically. Call it once more during a clean shutdown.
func (i *Ingester) ReportPosition(ctx context.Context) { i.member.ReportPosition(ctx) }
