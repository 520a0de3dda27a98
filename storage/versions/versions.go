// Package versions defines which versions of RPC messages, the WAL, blocks and the table of dialects this process supports.
// During an upgrade, the processes of a cluster support different versions, and they write the newest that
// all can read. See rule R19 in internal/cluster/peer/doc.go.
package versions

import (
	"fmt"
	"log/slog"

	"github.com/clewtrace/clew/storage/dialect"
)

// TraceIndex is the newest version of the trace index. It is not negotiated, because a process that cannot
// read the index works without it.
const TraceIndex = 1

// DuplicateIndex is the newest version of the duplicate index. It is not negotiated either.
const DuplicateIndex = 2

// Corrections is the newest version of edge deltas, and of the envelope of summaries. It is not negotiated either.
const Corrections = 2

// Assembly is the version of the rules by which a block's spans are made into traces: which of them are copies, and which
// is a span's parent. It is 0 up to 0.6.0. Every release reads the blocks of all versions, so it is not negotiated.
const Assembly = 1

// Set holds one version for each format. A process that reads a version also reads all earlier ones.
type Set struct {
	RPC   int `json:"rpc"`   // messages between processes
	Log   int `json:"log"`   // segments of the write-ahead log
	Block int `json:"block"` // blocks
	// Dialects is the ID of the table of dialects. IDs have no order, and a process counts only by its own table. So what a
	// cluster writes has 0 while its processes have different tables, and the compactor then counts no block again.
	Dialects int `json:"dialects,omitempty"`
	// Migrations is the version of the migrations of stored data whose results a process can use. It is 0 in 0.6.0.
	Migrations int `json:"migrations,omitempty"`
}

// MayMigrate reports whether a cluster that writes these versions may migrate stored data. It may not while a process
// of 0.6.0 is a member, so that a halted upgrade can go back.
func (s Set) MayMigrate() bool { return s.Migrations >= 1 }

// Oldest is what 0.6.0 reads and writes. Clew writes nothing older, and refuses a process that reads less.
var Oldest = Set{RPC: 1, Log: 1, Block: 7, Dialects: 2}

// OldestRelease is the release whose versions are Oldest.
const OldestRelease = "0.6.0"

// migrations is the newest version of Set.Migrations.
const migrations = 1

// newest is a variable so that tests can link a program that knows other versions, as one of another release does:
// with -ldflags "-X …/storage/versions.newest=2 2 8". The numbers are those of messages, log and blocks.
var newest = "1 1 7"

var own = parse(newest)

func parse(s string) Set {
	v := Set{Dialects: dialect.Current().ID(), Migrations: migrations}
	if _, err := fmt.Sscan(s, &v.RPC, &v.Log, &v.Block); err != nil || v.TooOld() {
		panic(fmt.Sprintf("versions %q: want those of messages, log and blocks, at least %v", s, Oldest))
	}
	return v
}

// Newest returns the newest versions that this process reads.
func Newest() Set { return own }

// TooOld reports whether a process that reads these versions cannot read what Clew writes at the least.
func (s Set) TooOld() bool { return s != s.atLeastOldest() }

func (s Set) atLeastOldest() Set {
	o := Oldest
	return Set{max(s.RPC, o.RPC), max(s.Log, o.Log), max(s.Block, o.Block), max(s.Dialects, o.Dialects), max(s.Migrations, o.Migrations)}
}

// Common returns the newest versions that both sets support, but none below Oldest. Its Dialects is 0 if theirs differ.
func (s Set) Common(o Set) Set {
	c := Set{min(s.RPC, o.RPC), min(s.Log, o.Log), min(s.Block, o.Block), 0, min(s.Migrations, o.Migrations)}.atLeastOldest()
	c.Dialects = s.Dialects
	if s.Dialects != o.Dialects {
		c.Dialects = 0
	}
	return c
}

// LogValue implements slog.LogValuer.
func (s Set) LogValue() slog.Value {
	return slog.GroupValue(slog.Int("rpc", s.RPC), slog.Int("log", s.Log), slog.Int("block", s.Block), slog.Int("dialects", s.Dialects),
		slog.Int("migrations", s.Migrations))
}

// String returns a human-readable form of the set.
func (s Set) String() string {
	return fmt.Sprintf("messages %d, log %d, blocks %d, dialects %d, migrations %d", s.RPC, s.Log, s.Block, s.Dialects, s.Migrations)
}
