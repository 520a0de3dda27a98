package main

import (
	"bytes"
	"strings"

	"github.com/google/rpmpack"
)

// rpmArch maps GOARCH values to rpm's architecture names, where they differ.
var rpmArch = map[string]string{"amd64": "x86_64", "arm64": "aarch64", "386": "i686"}

// rpm builds the RPM package.
func (p *linuxPackage) rpm() ([]byte, error) {
	arch := p.arch
	if a := rpmArch[arch]; a != "" {
		arch = a
	}
	r, err := rpmpack.NewRPM(rpmpack.RPMMetaData{
		Name: "clew", Version: p.version, Release: "1", Arch: arch, OS: "linux", Summary: summary, Description: description, URL: homepage,
		Packager: maintainer, Licence: "Apache-2.0", BuildHost: "clew", BuildTime: p.at, Compressor: "gzip:6",
		Requires: rpmpack.Relations{{Name: "/usr/sbin/useradd"}},
	})
	if err != nil {
		return nil, err
	}
	r.AddPostin(string(p.scripts["post"]))
	r.AddPreun(string(p.scripts["preun"]))
	r.AddPostun(string(p.scripts["postun"]))
	for _, dir := range []string{"/etc/clew", "/" + docDir} { // listed so that they are removed with the package
		r.AddFile(rpmpack.RPMFile{Name: dir, Mode: 0o40755, Owner: "root", Group: "root", MTime: uint32(p.at.Unix())})
	}
	for _, f := range p.files {
		kind := rpmpack.GenericFile
		switch {
		case strings.HasPrefix(f.name, "etc/"):
			kind = rpmpack.ConfigFile | rpmpack.NoReplaceFile
		case strings.HasPrefix(f.name, docDir):
			kind = rpmpack.DocFile
		}
		r.AddFile(rpmpack.RPMFile{Name: "/" + f.name, Body: f.content, Mode: 0o100000 | uint(f.mode.Perm()), Owner: "root", Group: "root", MTime: uint32(p.at.Unix()), Type: kind})
	}
	var b bytes.Buffer
	err = r.Write(&b)
	return b.Bytes(), err
}
