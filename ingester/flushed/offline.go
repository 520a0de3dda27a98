package flushed

import (
	"log/slog"
	"math"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/vfs"
)

// OpenOffline is Open for tools that do not have the WAL open. No entry expires by position.
func OpenOffline(disk vfs.FS, dir string) (*Journal, error) {
	return Open(disk, dir, unknownWAL{}, slog.New(slog.DiscardHandler))
}

// unknownWAL may have records at any position.
type unknownWAL struct{}

func (unknownWAL) Next() wal.Position   { return math.MaxInt64 }
func (unknownWAL) Oldest() wal.Position { return 0 }
