// Package buildinfo describes the build of the program.
package buildinfo

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// Info describes the build. Fields that the build did not record are empty.
type Info struct {
	Version   string `json:"version"`
	Revision  string `json:"revision"`
	Time      string `json:"revision_time"` // the commit time, in RFC 3339 format
	Modified  bool   `json:"modified"`      // the working tree had uncommitted changes
	GoVersion string `json:"go_version"`
	Platform  string `json:"platform"`
}

// Read describes this build, which has the given version.
func Read(version string) Info {
	b := Info{Version: version, GoVersion: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok {
		b.GoVersion = info.GoVersion
		b.addVCS(info.Settings)
	}
	return b
}

func (b *Info) addVCS(settings []debug.BuildSetting) {
	for _, s := range settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.time":
			b.Time = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
}

// String returns a one-line summary.
func (b Info) String() string {
	s := fmt.Sprintf("clew %s (%s, %s", b.Version, b.GoVersion, b.Platform)
	if b.Revision != "" {
		s += fmt.Sprintf(", revision %.12s of %s", b.Revision, b.Time)
		if b.Modified {
			s += " with changes"
		}
	}
	return s + ")"
}
