package portionlog

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/clewtrace/clew/ingester/wal"
)

// roles maps the position of a portion to the positions of its KindRole records.
type roles struct {
	mu sync.Mutex
	of map[wal.Position][]wal.Position
}

func (r *roles) add(portion, record wal.Position) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.of == nil {
		r.of = map[wal.Position][]wal.Position{}
	}
	r.of[portion] = append(r.of[portion], record)
}

func (r *roles) take(portion wal.Position) []wal.Position {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := r.of[portion]
	delete(r.of, portion)
	return out
}

// portions returns the positions of the portions that have a role record.
func (r *roles) portions() map[wal.Position]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := map[wal.Position]bool{}
	for pos := range r.of {
		out[pos] = true
	}
	return out
}

// AppendRole queues a record saying that this ingester builds the portion at pos. The role takes effect
// when the record is durable.
func (l *Log) AppendRole(pos wal.Position) (*wal.Commit, error) {
	at, c, err := l.WAL.AppendUnbudgeted(KindRole, binary.LittleEndian.AppendUint64(nil, uint64(pos)))
	if err == nil {
		l.roles.add(pos, at)
	}
	return c, err
}

// ReplayRole registers a KindRole record that was read during replay.
func (l *Log) ReplayRole(r wal.Record) error {
	if len(r.Data) != 8 {
		return fmt.Errorf("WAL entry at %d: a role has 8 bytes, not %d", r.Position, len(r.Data))
	}
	l.roles.add(wal.Position(binary.LittleEndian.Uint64(r.Data)), r.Position)
	return nil
}

// ReplayedRoles returns the portions that this ingester had taken over before the start. Call it after
// replay. It drops the roles of portions that no longer exist.
func (l *Log) ReplayedRoles() map[wal.Position]bool {
	portions := l.roles.portions()
	for pos := range portions {
		if !l.WAL.Has(pos) {
			for _, role := range l.roles.take(pos) {
				l.WAL.Drop(role)
			}
		}
	}
	return portions
}
