package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// packaging is the directory of the files that only the Linux packages contain.
const packaging = "deploy/package"

// Package metadata.
const (
	summary     = "Distributed tracing backend"
	description = `Clew takes the spans of OpenTelemetry, Jaeger and Zipkin, has them on disk before
it answers, and finds them at once. It has its own web UI, and the APIs of Tempo,
Jaeger and Zipkin. It needs no database.`
	homepage   = "https://github.com/clewtrace/clew"
	maintainer = "Clew <https://github.com/clewtrace/clew/issues>"
)

// linuxPackage holds the contents of a .deb or .rpm package.
type linuxPackage struct {
	version string // in the syntax of dpkg and rpm, where ~ marks a prerelease
	arch    string // a GOARCH value
	at      time.Time
	files   []file // files under etc are configuration that users edit
	scripts map[string][]byte
}

// formats lists the package formats, each with its path for zsh completions and the function that writes
// it.
var formats = []struct {
	name, zsh string
	pack      func(*linuxPackage) ([]byte, error)
}{
	{"deb", "usr/share/zsh/vendor-completions/_clew", (*linuxPackage).deb},
	{"rpm", "usr/share/zsh/site-functions/_clew", (*linuxPackage).rpm},
}

// writePackages builds a .deb and an .rpm for each Linux platform from the binary and text files that are
// already in dir. It returns their names.
func (s *source) writePackages(ctx context.Context, platforms []platform, at time.Time, dir string) (names []string, err error) {
	if !slices.ContainsFunc(platforms, func(p platform) bool { return p.OS == "linux" }) {
		return nil, nil
	}
	common, err := s.packaged(ctx, platforms, dir)
	if err != nil {
		return nil, err
	}
	for _, p := range platforms {
		if p.OS != "linux" {
			continue
		}
		program, err := os.ReadFile(filepath.Join(dir, p.file("clew", "")))
		if err != nil {
			return nil, err
		}
		bill, err := os.ReadFile(filepath.Join(dir, p.file("clew", sbomSuffix)))
		if err != nil {
			return nil, err
		}
		for _, f := range formats {
			all := &linuxPackage{version: packageVersion(s.version), arch: p.Arch, at: at}
			all.files = append(slices.Clone(common), file{name: "usr/bin/clew", mode: 0o755, content: program}, file{name: docDir + "/clew" + sbomSuffix, mode: 0o644, content: bill})
			for i := range all.files {
				if all.files[i].name == "zsh" {
					all.files[i].name = f.zsh
				}
			}
			if all.scripts, err = s.scripts(f.name); err != nil {
				return nil, err
			}
			packed, err := f.pack(all)
			if err != nil {
				return nil, fmt.Errorf(".%s for %s: %w", f.name, p, err)
			}
			name := p.file("clew", "."+f.name)
			if err := os.WriteFile(filepath.Join(dir, name), packed, 0o644); err != nil {
				return nil, err
			}
			names = append(names, name)
		}
	}
	return names, nil
}

// packaged returns the files that all packages contain. It runs the binary to generate the manual page and
// the shell completions.
func (s *source) packaged(ctx context.Context, platforms []platform, dir string) (files []file, err error) {
	here := platform{runtime.GOOS, runtime.GOARCH}
	clew := filepath.Join(dir, here.file("clew", ""))
	if !slices.Contains(platforms, here) {
		temporary, err := os.MkdirTemp("", "clew-release")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(temporary)
		clew = filepath.Join(temporary, "clew")
		if _, err := s.build(ctx, here, clew); err != nil {
			return nil, err
		}
	}
	if clew, err = filepath.Abs(clew); err != nil {
		return nil, err
	}
	for _, f := range []struct {
		name string
		args []string
	}{
		{"usr/share/man/man1/clew.1.gz", []string{"man"}},
		{"usr/share/bash-completion/completions/clew", []string{"completion", "bash"}},
		{"usr/share/fish/vendor_completions.d/clew.fish", []string{"completion", "fish"}},
		{"zsh", []string{"completion", "zsh"}},
	} {
		text, err := exec.CommandContext(ctx, clew, f.args...).Output()
		if err != nil {
			return nil, fmt.Errorf("clew %s: %w", strings.Join(f.args, " "), err)
		}
		if filepath.Ext(f.name) == ".gz" {
			text = compressed(text)
		}
		files = append(files, file{name: f.name, mode: 0o644, content: text})
	}
	for _, f := range []struct {
		name, from string
		mode       fs.FileMode
	}{
		{"etc/clew/clew.yaml", filepath.Join(s.root, packaging, "clew.yaml"), 0o644},
		{"etc/default/clew", filepath.Join(s.root, packaging, "clew.default"), 0o600}, // has secrets
		{"usr/lib/systemd/system/clew.service", filepath.Join(s.root, packaging, "clew.service"), 0o644},
		{docDir + "/copyright", filepath.Join(s.root, packaging, "copyright"), 0o644},
		{docDir + "/" + noticesFile, filepath.Join(dir, noticesFile), 0o644},
	} {
		text, err := os.ReadFile(f.from)
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: f.name, mode: f.mode, content: text})
	}
	return files, nil
}

// scripts returns the scripts that a package format runs on installation and removal.
func (s *source) scripts(format string) (map[string][]byte, error) {
	dir := filepath.Join(s.root, packaging, format)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	scripts := map[string][]byte{}
	for _, e := range entries {
		if scripts[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name())); err != nil {
			return nil, err
		}
	}
	return scripts, nil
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
