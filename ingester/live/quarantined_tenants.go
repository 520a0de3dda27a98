package live

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/statefile"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// quarantinedTenants is a file with the tenants for which this ingester has put portions into quarantine, one in each
// line. It spares a start from listing the quarantine of every tenant.
type quarantinedTenants struct {
	disk vfs.FS
	file string

	mu  sync.Mutex // guards ids and the file
	ids []string
}

func (q *quarantinedTenants) read() error {
	text, err := statefile.Read(q.disk, q.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", q.file, err)
	}
	q.ids = strings.Fields(string(text))
	return nil
}

func (q *quarantinedTenants) add(id tenant.ID) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if slices.Contains(q.ids, string(id)) {
		return nil
	}
	return q.write(append(q.ids, string(id)))
}

// keep forgets the tenants for which a function returns false.
func (q *quarantinedTenants) keep(hasAny func(tenant.ID) bool) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := slices.DeleteFunc(slices.Clone(q.ids), func(id string) bool { return !hasAny(tenant.ID(id)) })
	if len(kept) == len(q.ids) {
		return nil
	}
	return q.write(kept)
}

func (q *quarantinedTenants) write(ids []string) error {
	err := statefile.Replace(q.disk, q.file, []byte(strings.Join(ids, "\n")))
	if err == nil {
		q.ids = ids
	}
	return err
}

// listQuarantineTimeout is how long a store that is down may delay the replay.
const listQuarantineTimeout = 5 * time.Second

// NameQuarantined makes query results report the portions that earlier processes have put into quarantine, unless
// those have been removed from the store. Call it before the replay.
func (s *Spans) NameQuarantined(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, listQuarantineTimeout)
	defer cancel()
	err := s.quarantined.keep(func(id tenant.ID) bool {
		folder := quarantineFolder(id)
		portions := 0
		err := s.blocks.Store().List(ctx, folder, func(backend.Object) error { portions++; return nil })
		if err == nil && portions == 0 {
			return false
		}
		t := s.tenant(id)
		t.mu.Lock()
		defer t.mu.Unlock()
		t.nameQuarantined(storage.FailedSource{Name: "portions in " + folder, Reason: "their spans are in no block; " + acceptQuarantine})
		s.logger.Warn("results are incomplete, because spans are in quarantine; "+acceptQuarantine, "tenant", id, "folder", folder)
		return true
	})
	if err != nil {
		s.logger.Warn("cannot record that a quarantine is empty, so the next start lists it again", "err", err)
	}
}

const acceptQuarantine = "to give them up, move that folder out of the store and restart the ingester"

func quarantineFolder(id tenant.ID) string { return string(id) + "/quarantine/" }
