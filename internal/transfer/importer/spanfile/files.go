package spanfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/clewtrace/clew/internal/transfer/importer"
)

const (
	// partBytes is the amount of OTLP between two places at which an import can resume.
	partBytes = 64 << 20
	// firstPart is the number of a file's first part. A change of what Read finds in a file shifts the parts, so
	// it needs numbers that no release has recorded.
	firstPart = 1 << 24
)

// Files is a list of files and pipes to import.
type Files struct {
	Units []importer.Unit
	Pipes int   // how many of the units are pipes
	Bytes int64 // of the others

	seen map[string]bool
}

// List returns the given files and pipes, and all files below the given folders except for hidden ones. The path
// "-" is stdin. A path that cannot be read becomes a unit that reports why.
func List(paths []string, stdin io.Reader) *Files {
	files := &Files{seen: map[string]bool{}}
	for _, path := range paths {
		info, err := os.Stat(path)
		switch {
		case path == "-":
			files.addPipe("standard input", func() (io.ReadCloser, error) { return io.NopCloser(stdin), nil })
		case err != nil:
			files.addError(path, err)
		case info.IsDir():
			files.addFolder(path)
		case !info.Mode().IsRegular() || isDescriptor(path):
			files.addPipe(path, func() (io.ReadCloser, error) { return os.Open(path) })
		default:
			files.addFile(path)
		}
	}
	return files
}

// isDescriptor reports whether a path names an open file of the process, which is another one in each run.
func isDescriptor(path string) bool {
	return path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/self/fd/")
}

func (f *Files) addError(path string, err error) {
	f.Units = append(f.Units, importer.Unit{Name: path, Times: importer.Always,
		Read: func(context.Context, importer.Range, importer.Output) error { return err }})
}

func (f *Files) addFolder(root string) {
	// With the separator, WalkDir follows a root that is a symbolic link.
	root += string(filepath.Separator)
	_ = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error { // the units keep the errors
		switch hidden := err == nil && path != root && strings.HasPrefix(d.Name(), "."); {
		case err != nil:
			f.addError(path, err)
		case hidden && d.IsDir():
			return fs.SkipDir
		case !hidden && !d.IsDir():
			f.addFile(path)
		}
		return nil
	})
}

func (f *Files) addFile(name string) {
	info, err := os.Stat(name)
	if err == nil && !info.Mode().IsRegular() { // a pipe that nobody writes would stop the import
		err = errors.New("it is not a regular file: to read a pipe, name it in the command")
	}
	var path string
	if err == nil {
		path, err = filepath.Abs(name)
	}
	if err != nil {
		f.addError(name, err)
		return
	}
	if f.seen[path] {
		return
	}
	f.seen[path] = true
	f.Bytes += info.Size()
	f.Units = append(f.Units, importer.Unit{Name: name, Times: importer.Always,
		Key:  fmt.Sprintf("file %q %d %d", path, info.Size(), info.ModTime().UnixNano()),
		Read: func(_ context.Context, _ importer.Range, out importer.Output) error { return readFile(path, out) }})
}

// addPipe adds a unit without a key, because the next run may get other spans from the pipe.
func (f *Files) addPipe(name string, open func() (io.ReadCloser, error)) {
	if f.seen[name] {
		return
	}
	f.seen[name] = true
	f.Pipes++
	f.Units = append(f.Units, importer.Unit{Name: name, Times: importer.Always,
		Read: func(ctx context.Context, _ importer.Range, out importer.Output) error {
			return readPipe(ctx, open, out)
		}})
}

func readFile(path string, out importer.Output) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return Read(f, &inParts{Output: out})
}

// readPipe opens and reads a pipe in a goroutine, because both wait for the writer and cannot be interrupted.
func readPipe(ctx context.Context, open func() (io.ReadCloser, error), out importer.Output) error {
	r, w := io.Pipe()
	defer r.Close()
	stop := context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })
	defer stop()
	go func() {
		pipe, err := open()
		if err == nil {
			_, err = io.Copy(w, pipe)
			err = errors.Join(err, pipe.Close())
		}
		w.CloseWithError(err)
	}()
	parts := &inParts{Output: out}
	err := Read(r, parts)
	if err == nil && parts.bytes == 0 { // the program that writes it has probably failed
		out.Warning("it has no spans")
	}
	return err
}

// inParts divides a file into parts. A file cannot be entered in the middle, so parts that are done are read
// again, but not written.
type inParts struct {
	importer.Output
	bytes int64
	part  int
	done  bool
}

// Spans implements importer.Output.
func (p *inParts) Spans(otlp []byte) (err error) {
	if part := firstPart + int(p.bytes/partBytes); part != p.part {
		p.part = part
		if p.done, err = p.Part(part); err != nil {
			return err
		}
	}
	if p.bytes += int64(len(otlp)); p.done {
		return nil
	}
	return p.Output.Spans(otlp)
}
