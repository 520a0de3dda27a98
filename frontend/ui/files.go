package ui

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
)

// assets is the directory whose file names include a content hash, so its files are immutable.
const assets = "/assets/"

// minGzip is the minimum size of a file that is compressed.
const minGzip = 1 << 10

// file is one file of the app, ready to be sent.
type file struct {
	contentType, cacheControl, etag string
	plain                           []byte
	// gzipped returns nil if compression saves too little.
	gzipped func() []byte
}

// load reads all files. Each is compressed when it is first requested, because many processes never serve the app.
func load(dist fs.FS) (map[string]*file, error) {
	files := map[string]*file{}
	err := fs.WalkDir(dist, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := fs.ReadFile(dist, name)
		if err != nil {
			return err
		}
		f := newFile(name, b)
		f.gzipped = sync.OnceValue(f.compress)
		files[name] = f
		return nil
	})
	return files, err
}

func newFile(name string, content []byte) *file {
	sum := sha256.Sum256(content)
	f := &file{
		contentType:  contentType(name),
		cacheControl: "no-cache",
		etag:         base64.RawURLEncoding.EncodeToString(sum[:12]),
		plain:        content,
		gzipped:      func() []byte { return nil },
	}
	if strings.HasPrefix("/"+name, assets) {
		f.cacheControl = "public, max-age=31536000, immutable"
	}
	return f
}

// contentType avoids the system's MIME tables for the app's file types, because those tables may map
// scripts to text/plain.
func contentType(name string) string {
	switch path.Ext(name) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".txt":
		return "text/plain; charset=utf-8"
	}
	if t := mime.TypeByExtension(path.Ext(name)); t != "" {
		return t
	}
	return "application/octet-stream"
}

func (f *file) compress() []byte {
	if len(f.plain) < minGzip {
		return nil
	}
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		panic(err) // the level is a constant
	}
	if _, err := z.Write(f.plain); err != nil {
		panic(err) // writing to a bytes.Buffer cannot fail
	}
	if err := z.Close(); err != nil {
		panic(err)
	}
	if b.Len() >= len(f.plain)*9/10 {
		return nil
	}
	return b.Bytes()
}

// serve handles GET and HEAD. Each encoding has its own ETag, because its bytes differ.
func (f *file) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	body, tag := f.plain, `"`+f.etag+`"`
	if gzipped := f.gzipped(); gzipped != nil {
		h.Set("Vary", "Accept-Encoding")
		if acceptsGzip(r.Header.Get("Accept-Encoding")) {
			body, tag = gzipped, `"`+f.etag+`-gzip"`
			h.Set("Content-Encoding", "gzip")
		}
	}
	h.Set("Content-Type", f.contentType)
	h.Set("Cache-Control", f.cacheControl)
	h.Set("ETag", tag)
	if matches(r.Header.Get("If-None-Match"), tag) {
		h.Del("Content-Encoding")
		w.WriteHeader(http.StatusNotModified)
		return
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	if r.Method == http.MethodGet {
		w.Write(body)
	}
}

// matches reports whether an If-None-Match header contains the ETag. It also accepts weak ETags, which
// compressing proxies produce.
func matches(header, tag string) bool {
	for t := range strings.SplitSeq(header, ",") {
		t = strings.TrimPrefix(strings.TrimSpace(t), "W/")
		if t == tag || t == "*" {
			return true
		}
	}
	return false
}

func acceptsGzip(header string) bool {
	for e := range strings.SplitSeq(header, ",") {
		name, params, _ := strings.Cut(strings.TrimSpace(e), ";")
		if name == "gzip" || name == "*" {
			q, ok := strings.CutPrefix(strings.TrimSpace(params), "q=")
			v, err := strconv.ParseFloat(q, 64)
			return !ok || err == nil && v > 0
		}
	}
	return false
}
