package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// writeBinaries writes a binary and an SBOM for each platform, packages for the Linux platforms, the
// licences, and a SHA256SUMS file for sha256sum -c.
func writeBinaries(ctx context.Context, s *source, platforms []platform, dir string) error {
	notices, err := s.notices(ctx, platforms)
	if err != nil {
		return err
	}
	licence, err := os.ReadFile(filepath.Join(s.root, "LICENSE"))
	if err != nil {
		return err
	}
	texts := map[string][]byte{noticesFile: notices, "LICENSE": licence}
	var names []string
	var at time.Time
	for _, p := range platforms {
		name := p.file("clew", "")
		info, err := s.build(ctx, p, filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if texts[name+sbomSuffix], err = sbomOf(info, s.version); err != nil {
			return err
		}
		if at, err = buildTime(info); err != nil {
			return err
		}
		names = append(names, name)
	}
	for name, text := range texts {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
		names = append(names, name)
	}
	packed, err := s.writePackages(ctx, platforms, at, dir)
	if err != nil {
		return err
	}
	names = append(names, packed...)
	slices.Sort(names)
	var sums strings.Builder
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), name)
	}
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), []byte(sums.String()), 0o644)
}

// sbomSuffix is the file name suffix of an SBOM (software bill of materials).
const sbomSuffix = ".cdx.json"
