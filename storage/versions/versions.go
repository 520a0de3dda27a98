// Package versions defines which versions of RPC messages, the WAL and blocks this process supports.
// During an upgrade, the processes of a cluster support different versions, and they write the newest that
// all can read. See rule R19 in docs/components/replication.md.
package versions

import (
	"fmt"
	"log/slog"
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
}

// Oldest is assumed for a process that does not announce its versions.
var Oldest = Set{RPC: 1, Log: 1, Block: 1}

// newest is a variable so that tests can link a program that knows other versions, as one
// of another release does: with -ldflags "-X …/storage/versions.newest=1 1 1".
var newest = "1 1 7"

var own = parse(newest)

func parse(s string) (v Set) {
	if _, err := fmt.Sscan(s, &v.RPC, &v.Log, &v.Block); err != nil || v != v.known() {
		panic(fmt.Sprintf("versions %q: want those of messages, log and blocks, from 1", s))
	}
	return v
}

// Newest returns the newest versions that this process reads.
func Newest() Set { return own }

// known replaces unset versions with the oldest version.
func (s Set) known() Set { return Set{max(s.RPC, 1), max(s.Log, 1), max(s.Block, 1)} }

// Common returns the newest versions that both sets support. An unset version counts as the oldest.
func (s Set) Common(o Set) Set {
	s, o = s.known(), o.known()
	return Set{min(s.RPC, o.RPC), min(s.Log, o.Log), min(s.Block, o.Block)}
}

// LogValue implements slog.LogValuer.
func (s Set) LogValue() slog.Value {
	return slog.GroupValue(slog.Int("rpc", s.RPC), slog.Int("log", s.Log), slog.Int("block", s.Block))
}

// String returns a human-readable form of the set.
func (s Set) String() string {
	return fmt.Sprintf("messages %d, log %d, blocks %d", s.RPC, s.Log, s.Block)
}
