package main

import (
	"bytes"
	"crypto/md5" // what dpkg checks with
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
)

// compressed returns b compressed with gzip, without a file name or timestamp.
func compressed(b []byte) []byte {
	var z bytes.Buffer
	w := gzip.NewWriter(&z)
	_, _ = w.Write(b) // writes to memory cannot fail
	_ = w.Close()
	return z.Bytes()
}

// deb builds the Debian package according to deb(5) and deb-control(5): an ar archive with one tar archive
// of metadata and one of files.
func (p *linuxPackage) deb() ([]byte, error) {
	var sums, changed strings.Builder
	size := 0
	for _, f := range p.files {
		fmt.Fprintf(&sums, "%x  %s\n", md5.Sum(f.content), f.name)
		if strings.HasPrefix(f.name, "etc/") {
			fmt.Fprintf(&changed, "/%s\n", f.name)
		}
		size += (len(f.content) + 1023) / 1024
	}
	control := []file{
		{name: "control", mode: 0o644, content: fmt.Appendf(nil, `Package: clew
Version: %s
Architecture: %s
Maintainer: %s
Installed-Size: %d
Depends: passwd
Suggests: bash-completion
Section: net
Priority: optional
Homepage: %s
Description: %s
 %s
`, p.version, p.arch, maintainer, size, homepage, summary, strings.ReplaceAll(description, "\n", "\n "))},
		{name: "md5sums", mode: 0o644, content: []byte(sums.String())},
		{name: "conffiles", mode: 0o644, content: []byte(changed.String())},
	}
	for _, name := range slices.Sorted(maps.Keys(p.scripts)) {
		control = append(control, file{name: name, mode: 0o755, content: p.scripts[name]})
	}
	out := bytes.NewBufferString("!<arch>\n")
	member := func(name string, content []byte) {
		fmt.Fprintf(out, "%-16s%-12d%-6d%-6d%-8o%-10d`\n%s", name, p.at.Unix(), 0, 0, 0o100644, len(content), content)
		if len(content)%2 != 0 {
			out.WriteByte('\n')
		}
	}
	member("debian-binary", []byte("2.0\n"))
	for _, part := range []struct {
		name  string
		files []file
	}{{"control.tar.gz", control}, {"data.tar.gz", p.files}} {
		var b bytes.Buffer
		if err := writeTar(&b, part.files, p.at); err != nil {
			return nil, err
		}
		member(part.name, compressed(b.Bytes()))
	}
	return out.Bytes(), nil
}
