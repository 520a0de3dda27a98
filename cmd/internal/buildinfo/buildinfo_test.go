package buildinfo

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestVCS(t *testing.T) {
	var b Info
	b.addVCS([]debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.time", Value: "2026-01-02T03:04:05Z"}, {Key: "vcs.modified", Value: "true"}, {Key: "other", Value: "x"}})
	if b.Revision != "0123456789abcdef" || b.Time != "2026-01-02T03:04:05Z" || !b.Modified || !strings.Contains(b.String(), "revision 0123456789ab of 2026-01-02T03:04:05Z with changes") {
		t.Errorf("%+v: %s", b, b)
	}
}
