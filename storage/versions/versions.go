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
const DuplicateIndex = 1

// Corrections is the newest version of edge deltas, and of the envelope of summaries. It is not negotiated either.
const Corrections = 2

// Set holds one version for each format. A process that reads a version also reads all earlier ones.
type Set struct {
	RPC   int `json:"rpc"`   // messages between processes
	Log   int `json:"log"`   // segments of the write-ahead log
	Block int `json:"block"` // blocks
	// Dialects is the version of the table of dialects. It is 0 in releases that have none. A process reads blocks that
	// were counted by any version, but can count only by its own and the earlier ones.
	Dialects int `json:"dialects,omitempty"`
	// Migrations is the version of the migrations of stored data whose results a process can use. It is 0 in 0.6.0.
	Migrations int `json:"migrations,omitempty"`
}

// MayMigrate reports whether a cluster that writes these versions may migrate stored data. It may not while a process
// of 0.6.0 is a member, so that a halted upgrade can go back.
func (s Set) MayMigrate() bool { return s.Migrations >= 1 }

// Oldest is assumed for a process that does not announce its versions.
var Oldest = Set{RPC: 1, Log: 1, Block: 1}

// newest is a variable so that tests can link a program that knows other versions, as one
// of another release does: with -ldflags "-X …/storage/versions.newest=1 1 1". A fourth number is the version of the dialects.
var newest = "1 1 7"

var own = parse(newest)

// firstFormatWithDialects is the first block format whose rollups depend on the table of dialects.
const firstFormatWithDialects = 7

func parse(s string) (v Set) {
	n, _ := fmt.Sscan(s, &v.RPC, &v.Log, &v.Block, &v.Dialects) // a missing number stays 0
	if v != v.known() {
		panic(fmt.Sprintf("versions %q: want those of messages, log and blocks, from 1", s))
	}
	if n == 3 && v.Block >= firstFormatWithDialects {
		v.Dialects = dialect.Newest
		v.Migrations = 1
	}
	return v
}

// Newest returns the newest versions that this process reads.
func Newest() Set { return own }

// known replaces unset versions with the oldest version.
func (s Set) known() Set {
	return Set{max(s.RPC, 1), max(s.Log, 1), max(s.Block, 1), max(s.Dialects, 0), max(s.Migrations, 0)}
}

// Common returns the newest versions that both sets support. An unset version counts as the oldest.
func (s Set) Common(o Set) Set {
	s, o = s.known(), o.known()
	return Set{min(s.RPC, o.RPC), min(s.Log, o.Log), min(s.Block, o.Block), min(s.Dialects, o.Dialects), min(s.Migrations, o.Migrations)}
}

// LogValue implements slog.LogValuer.
func (s Set) LogValue() slog.Value {
	return slog.GroupValue(slog.Int("rpc", s.RPC), slog.Int("log", s.Log), slog.Int("block", s.Block), slog.Int("dialects", s.Dialects))
}

// String returns a human-readable form of the set.
func (s Set) String() string {
	text := fmt.Sprintf("messages %d, log %d, blocks %d", s.RPC, s.Log, s.Block)
	if s.Dialects > 0 {
		text += fmt.Sprintf(", dialects %d", s.Dialects)
	}
	return text
}
