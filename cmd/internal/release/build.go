package main

import (
	"bytes"
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"
)

const program = "github.com/clewtrace/clew/cmd/clew"

// platform is a GOOS and GOARCH pair. The OCI image format uses the same names.
type platform struct{ OS, Arch string }

func (p platform) String() string { return p.OS + "/" + p.Arch }

// file returns the name of an artifact for this platform.
func (p platform) file(prefix, suffix string) string {
	return prefix + "-" + p.OS + "-" + p.Arch + suffix
}

func parsePlatforms(list string) (all []platform, err error) {
	for s := range strings.SplitSeq(list, ",") {
		system, arch, ok := strings.Cut(s, "/")
		if !ok || system == "" || arch == "" {
			return nil, fmt.Errorf("-platforms: %q: want system/architecture, as in linux/amd64", s)
		}
		all = append(all, platform{system, arch})
	}
	return all, nil
}

// source is the module that is built.
type source struct {
	root    string // its directory
	version string
}

var versionInSource = regexp.MustCompile(`(?m)^var version = "([^"]+)"$`)

func findSource(ctx context.Context, version string) (*source, error) {
	root, err := goCommand(ctx, platform{}, "list", "-m", "-f", "{{.Dir}}")
	if err != nil {
		return nil, err
	}
	s := &source{root: strings.TrimSpace(string(root)), version: version}
	if version != "" {
		return s, nil
	}
	text, err := os.ReadFile(filepath.Join(s.root, "cmd/clew/version.go"))
	if err != nil {
		return nil, err
	}
	m := versionInSource.FindSubmatch(text)
	if m == nil {
		return nil, fmt.Errorf("cmd/clew/version.go has no version: want %s", versionInSource)
	}
	s.version = string(m[1])
	return s, nil
}

// goCommand runs the go command for a platform and returns its output. It clears the Go settings of the
// environment, so that the build does not depend on the machine.
func goCommand(ctx context.Context, p platform, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), "GOFLAGS=", "GOWORK=off", "CGO_ENABLED=0", "GOOS="+p.OS, "GOARCH="+p.Arch, "GOAMD64=", "GOARM64=", "GOEXPERIMENT=", "GOFIPS140=")
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s for %s: %w\n%s", strings.Join(args, " "), p, err, bytes.TrimSpace(said.Bytes()))
	}
	return out, nil
}

// plainFlags are the Makefile's flags for all packages, so that a release shares its build cache.
var plainFlags = []string{"-trimpath", "-gcflags=all=-dwarf=false"}

// unusedKernels compiles a part of arrow-go that Clew never runs without inlining, as the Makefile does.
const unusedKernels = "-gcflags=github.com/apache/arrow-go/v18/arrow/compute/...=-l -dwarf=false"

// build compiles a static binary that contains no paths of this machine.
func (s *source) build(ctx context.Context, p platform, file string) (*debug.BuildInfo, error) {
	file, err := filepath.Abs(file)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(os.Stderr, "building for", p)
	args := slices.Concat([]string{"build"}, plainFlags, []string{unusedKernels, "-buildvcs=auto"})
	args = append(args, "-ldflags", "-s -w -X main.version="+s.version, "-o", file, program)
	if _, err := goCommand(ctx, p, args...); err != nil {
		return nil, err
	}
	return buildinfo.ReadFile(file)
}

// settingOf returns the value of a build setting, or "".
func settingOf(b *debug.BuildInfo, key string) string {
	for _, s := range b.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}

// buildTime returns the timestamp for the artifacts of a build. It is the commit time rather than the current
// time, so that builds are reproducible. SOURCE_DATE_EPOCH overrides it.
func buildTime(b *debug.BuildInfo) (time.Time, error) {
	if v := os.Getenv("SOURCE_DATE_EPOCH"); v != "" {
		seconds, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH: %w", err)
		}
		return time.Unix(seconds, 0).UTC(), nil
	}
	if t, err := time.Parse(time.RFC3339, settingOf(b, "vcs.time")); err == nil {
		return t.UTC(), nil
	}
	return time.Unix(0, 0).UTC(), nil // the source is not in a repository
}
