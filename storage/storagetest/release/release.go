// Package release names the previous release, with which the tests of compatibility compare this version.
// integration/record-release.sh rewrites the constants.
package release

import "os"

const (
	// Commit is the released commit. It names the files that were recorded from it.
	Commit = "4d53d9ba"
	// Version is what its binary and its chart call themselves.
	Version = "0.6.0-dev"
	// BlockFormat is the newest that it writes.
	BlockFormat = 7
)

// Recording reports whether tests should write the recordings of Commit, which is then checked out.
func Recording() bool { return os.Getenv("CLEW_RECORD") != "" }
