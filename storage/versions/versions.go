// Package versions says which versions of messages between processes, of the log and of
// blocks this process knows. While a cluster is updated its processes know different
// ones, and write what all can read: rule R19 of docs/components/replication.md.
package versions

import (
	"fmt"
	"log/slog"
)

// TraceIndex is the newest version of the objects that say which blocks have which traces.
// Nobody agrees on it: who cannot read them does without.
const TraceIndex = 1

// CopiesTable is the same for the object that says which spans several blocks have.
const CopiesTable = 1

// Corrections is the same for the objects that correct the edges of blocks.
const Corrections = 1

// Set has a version of each. Whoever reads one reads all before it, too.
type Set struct {
	RPC   int `json:"rpc"`   // messages between processes
	Log   int `json:"log"`   // segments of the write-ahead log
	Block int `json:"block"` // blocks
}

// Oldest is what a process reads that does not say what it does.
var Oldest = Set{RPC: 1, Log: 1, Block: 1}

// newest is a variable so that tests can link a program that knows other versions, as one
// of another release does: with -ldflags "-X …/storage/versions.newest=1 1 1".
var newest = "1 1 3"

var own = parse(newest)

func parse(s string) (v Set) {
	if _, err := fmt.Sscan(s, &v.RPC, &v.Log, &v.Block); err != nil || v != v.known() {
		panic(fmt.Sprintf("versions %q: want those of messages, log and blocks, from 1", s))
	}
	return v
}

// Newest is what this process reads.
func Newest() Set { return own }

// known has the oldest version where none is named.
func (s Set) known() Set { return Set{max(s.RPC, 1), max(s.Log, 1), max(s.Block, 1)} }

// Common is what both read. A version that is not named is the oldest.
func (s Set) Common(o Set) Set {
	s, o = s.known(), o.known()
	return Set{min(s.RPC, o.RPC), min(s.Log, o.Log), min(s.Block, o.Block)}
}

// LogValue implements slog.LogValuer.
func (s Set) LogValue() slog.Value {
	return slog.GroupValue(slog.Int("rpc", s.RPC), slog.Int("log", s.Log), slog.Int("block", s.Block))
}

// String is for people.
func (s Set) String() string {
	return fmt.Sprintf("messages %d, log %d, blocks %d", s.RPC, s.Log, s.Block)
}
