package ring

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/versions"
)

// State is the state that a member reports for itself.
type State uint8

// A member passes through these states in order. An ingester that stops for a restart stays LEAVING until
// it starts again. LEFT gives up its place in the ring. The numbers are part of the wire format.
const (
	Joining State = 1 // accepts no work yet
	Active  State = 2 // accepts work, such as spans or queries
	Leaving State = 3 // accepts no new work
	Left    State = 4 // permanently gone; the record is a tombstone
)

var stateNames = []string{Joining: "JOINING", Active: "ACTIVE", Leaving: "LEAVING", Left: "LEFT"}

// String returns the name in upper case. A state from a newer version is shown as a number, and a member
// in that state receives no spans.
func (s State) String() string {
	if int(s) < len(stateNames) && s > 0 {
		return stateNames[s]
	}
	return fmt.Sprintf("STATE %d", uint8(s))
}

// Instance is the record of one process. Only that process changes it, except that other members may write
// a tombstone once it is gone. Records are shared, so a record and its slices must never be modified.
type Instance struct {
	Name        string // unique in the ring
	Address     string // host:port where the others reach it
	Zone        string // empty means a zone of its own
	State       State
	Roles       Roles
	Registered  time.Time    // when it first joined, by its own clock, in seconds; informational
	Tokens      []uint32     // an ingester's positions on the ring, ascending
	Incarnation []byte       // identifies an ingester's data directory; opaque to this package
	Reads       versions.Set // the versions that it reads
	Topics      Topic        // the notifications that it sends and receives
	Health

	member     string // memberlist's name for this run of the process
	version    uint64 // the higher one is newer
	expires    int64  // for a tombstone, the Unix time after which it may be dropped
	heartbeats uint64 // counts up while the process runs
	unknown    []byte // fields from newer versions, forwarded unchanged
}

// Limits for records, which arrive from the network.
const (
	maxText        = 255
	maxTokens      = 4096
	maxIncarnation = 64
	maxUnknown     = 1 << 10
	maxVersion     = 1 << 62 // leaves room to count up
)

// wellFormed reports whether s is safe to use in logs and metric labels.
func wellFormed(s string) bool {
	return len(s) <= maxText && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

// check returns an error if a record is invalid.
func (i *Instance) check() error {
	switch {
	case i.Name == "":
		return fmt.Errorf("it has no name")
	case !wellFormed(i.Name) || !wellFormed(i.Address) || !wellFormed(i.Zone) || !wellFormed(i.member):
		return fmt.Errorf("%.80q: its name, address, zone or member is not printable text of at most %d bytes", i.Name, maxText)
	case len(i.Incarnation) > maxIncarnation || len(i.unknown) > maxUnknown:
		return fmt.Errorf("%s: too long", i.Name)
	case i.version > maxVersion || i.heartbeats > maxVersion:
		return fmt.Errorf("%s: version %d is too high", i.Name, i.version)
	case i.State == 0:
		return fmt.Errorf("%s: it has no state", i.Name)
	case !validTokens(i.Tokens):
		return fmt.Errorf("%s: its tokens are not ascending, or more than %d", i.Name, maxTokens)
	}
	return nil
}

func validTokens(tokens []uint32) bool {
	for i := 1; i < len(tokens); i++ {
		if tokens[i] <= tokens[i-1] {
			return false
		}
	}
	return len(tokens) <= maxTokens
}
