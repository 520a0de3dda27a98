package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// packaging is the directory of nfpm.yaml, which describes the Linux packages, and of the files that only they contain.
const packaging = "deploy/package"

// nfpm writes the packages. go run fetches it, so it is not in go.mod.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0"

// writePackages builds a .deb and an .rpm for each Linux platform from the binary and text files that are
// already in dir. It returns their names.
func (s *source) writePackages(ctx context.Context, platforms []platform, at time.Time, dir string) ([]string, error) {
	linux := slices.DeleteFunc(slices.Clone(platforms), func(p platform) bool { return p.OS != "linux" })
	if len(linux) == 0 {
		return nil, nil
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp("", "clew-release")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	if err := os.CopyFS(work, os.DirFS(filepath.Join(s.root, packaging))); err != nil {
		return nil, err
	}
	if err := s.writeHelp(ctx, platforms, dir, work); err != nil {
		return nil, err
	}
	var names []string
	for _, p := range linux {
		if err := s.stage(p, at, dir, work); err != nil {
			return nil, err
		}
		for _, suffix := range []string{".deb", ".rpm"} {
			name := p.file("clew", suffix)
			args := slices.Concat([]string{"-C", work, "run"}, plainFlags, []string{nfpm, "package", "--target", filepath.Join(dir, name)})
			if _, err := goCommand(ctx, platform{}, args...); err != nil {
				return nil, err
			}
			names = append(names, name)
		}
	}
	return names, nil
}

// stage copies the files of one platform from dir to nfpm's working directory, and completes its configuration.
func (s *source) stage(p platform, at time.Time, dir, work string) error {
	for to, from := range map[string]string{"clew": p.file("clew", ""), "sbom": p.file("clew", sbomSuffix), "notices": noticesFile} {
		content, err := os.ReadFile(filepath.Join(dir, from))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(work, to), content, 0o644); err != nil {
			return err
		}
	}
	config, err := os.ReadFile(filepath.Join(s.root, packaging, "nfpm.yaml"))
	if err != nil {
		return err
	}
	config = fmt.Appendf(config, "version: %q\narch: %q\nmtime: %s\n", packageVersion(s.version), p.Arch, at.Format(time.RFC3339))
	return os.WriteFile(filepath.Join(work, "nfpm.yaml"), config, 0o644)
}

// writeHelp writes the manual page and the shell completions into work. It runs this machine's
// binary, which it builds unless the platforms in dir include it.
func (s *source) writeHelp(ctx context.Context, platforms []platform, dir, work string) error {
	here := platform{runtime.GOOS, runtime.GOARCH}
	clew := filepath.Join(dir, here.file("clew", ""))
	if !slices.Contains(platforms, here) {
		clew = filepath.Join(work, "native")
		if _, err := s.build(ctx, here, clew); err != nil {
			return err
		}
	}
	for name, args := range map[string]string{"clew.1.gz": "man", "bash": "completion bash", "fish": "completion fish", "zsh": "completion zsh"} {
		text, err := exec.CommandContext(ctx, clew, strings.Fields(args)...).Output()
		if err != nil {
			return fmt.Errorf("clew %s: %w", args, err)
		}
		if filepath.Ext(name) == ".gz" {
			text = compressed(text)
		}
		if err := os.WriteFile(filepath.Join(work, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

var notInVersions = regexp.MustCompile(`[^0-9A-Za-z.+~]`)

// packageVersion converts a version to the syntax of dpkg and rpm, so that they too sort 1.2.3-rc1 before
// 1.2.3.
func packageVersion(v string) string {
	v = notInVersions.ReplaceAllString(strings.ReplaceAll(strings.TrimPrefix(v, "v"), "-", "~"), ".")
	if v == "" || v[0] < '0' || v[0] > '9' {
		v = "0~" + v
	}
	return v
}
