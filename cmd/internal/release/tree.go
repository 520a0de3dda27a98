package main

import (
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// The user ID and the directories of the image.
const (
	userID  = 65532
	dataDir = "data"
	binDir  = "usr/local/bin"
	docDir  = "usr/share/doc/clew"
)

// file is a file of the image, or a directory if its mode has fs.ModeDir.
type file struct {
	name    string // path from the root, without a leading slash
	mode    fs.FileMode
	uid     int
	content []byte
}

// baseFiles returns the files that are the same in every release. The image has no base distribution, only
// the files that Go's standard library looks for.
func baseFiles() []file {
	var roots bytes.Buffer
	for r := range bundle.Roots() {
		_ = pem.Encode(&roots, &pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate}) // writes to memory cannot fail
	}
	return []file{
		// Group 0 may write too: OpenShift runs containers as any user of that group.
		{name: dataDir, mode: fs.ModeDir | 0o770, uid: userID},
		{name: "tmp", mode: fs.ModeDir | 0o770, uid: userID}, // for clew demo and clew import
		{name: "etc/group", mode: 0o644, content: []byte("root:x:0:\nclew:x:65532:\n")},
		{name: "etc/passwd", mode: 0o644, content: []byte("root:x:0:0:root:/:/sbin/nologin\nclew:x:65532:65532:clew:/data:/sbin/nologin\n")},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, content: roots.Bytes()},
	}
}

// contents is what the image of one platform is made of.
type contents struct {
	base, clew []file
	sbom       []byte
	config     imageConfig
}

func (s *source) contents(ctx context.Context, p platform, notices []byte) (*contents, error) {
	if p.OS != "linux" {
		return nil, errors.New("images are for linux, not " + p.OS)
	}
	dir, err := os.MkdirTemp("", "clew-release")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	info, err := s.build(ctx, p, filepath.Join(dir, "clew"))
	if err != nil {
		return nil, err
	}
	binary, err := os.ReadFile(filepath.Join(dir, "clew"))
	if err != nil {
		return nil, err
	}
	licence, err := os.ReadFile(filepath.Join(s.root, "LICENSE"))
	if err != nil {
		return nil, err
	}
	bill, err := sbomOf(info, s.version)
	if err != nil {
		return nil, err
	}
	at, err := buildTime(info)
	if err != nil {
		return nil, err
	}
	return &contents{sbom: bill, config: configOf(p, s.version, settingOf(info, "vcs.revision"), at), base: baseFiles(), clew: []file{
		{name: binDir + "/clew", mode: 0o755, content: binary},
		{name: docDir + "/LICENSE", mode: 0o644, content: licence},
		{name: docDir + "/" + noticesFile, mode: 0o644, content: notices},
		{name: docDir + "/clew" + sbomSuffix, mode: 0o644, content: bill},
	}}, nil
}

// writeTree writes the files of an image to a directory, for builds that use a container engine. It sets
// the files' owners only when it runs as root.
func writeTree(ctx context.Context, s *source, platforms []platform, dir string) error {
	if len(platforms) != 1 {
		return errors.New("a tree is for one platform")
	}
	notices, err := s.notices(ctx, platforms)
	if err != nil {
		return err
	}
	c, err := s.contents(ctx, platforms[0], notices)
	if err != nil {
		return err
	}
	for _, f := range append(c.base, c.clew...) {
		name := filepath.Join(dir, filepath.FromSlash(f.name))
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		if f.mode.IsDir() {
			err = os.MkdirAll(name, 0o755)
		} else {
			err = os.WriteFile(name, f.content, 0o644)
		}
		if err != nil {
			return err
		}
		if os.Geteuid() == 0 {
			if err := os.Chown(name, f.uid, 0); err != nil {
				return err
			}
		}
		if err := os.Chmod(name, f.mode.Perm()); err != nil {
			return err
		}
	}
	return nil
}
