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

// What the image runs as, and where its data are.
const (
	userID  = 65532
	dataDir = "data"
	binDir  = "usr/local/bin"
	docDir  = "usr/share/doc/clew"
)

// file is a file of the image, or with fs.ModeDir a folder.
type file struct {
	name    string // path from the root, without a slash before it
	mode    fs.FileMode
	uid     int
	content []byte
}

// baseFiles are the same in every release: there is nothing below clew but what the
// Go library looks for.
func baseFiles() []file {
	var roots bytes.Buffer
	for r := range bundle.Roots() {
		_ = pem.Encode(&roots, &pem.Block{Type: "CERTIFICATE", Bytes: r.Certificate}) // to memory
	}
	return []file{
		// Group 0 may write too: OpenShift runs containers as any user of that group.
		{name: dataDir, mode: fs.ModeDir | 0o770, uid: userID},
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
	bill, err := billOf(info, s.version)
	if err != nil {
		return nil, err
	}
	at, err := madeAt(info)
	if err != nil {
		return nil, err
	}
	return &contents{sbom: bill, config: configOf(p, s.version, settingOf(info, "vcs.revision"), at), base: baseFiles(), clew: []file{
		{name: binDir + "/clew", mode: 0o755, content: binary},
		{name: docDir + "/LICENSE", mode: 0o644, content: licence},
		{name: docDir + "/" + noticesFile, mode: 0o644, content: notices},
		{name: docDir + "/clew" + billSuffix, mode: 0o644, content: bill},
	}}, nil
}

// writeTree writes the files of an image into a folder: for builds that have an engine.
// Only root can give them their owners.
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
