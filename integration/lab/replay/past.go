package replay

import (
	"io"
	"path"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// dataFolder is that of the ingester, and has its store.
const dataFolder = "data"

// Past is traffic that Clew has in its blocks when the detection first starts. It is stored once, however many replays
// begin with it, and no round runs during it. It is not safe for concurrent use.
type Past struct {
	pushes []Push
	end    time.Time
	files  *vfs.Memory
}

// stored returns new files that have the blocks of the past. A nil Past has none. Call it outside lab.At.
func (p *Past) stored(t *testing.T) *vfs.Memory {
	t.Helper()
	files := vfs.NewMemory()
	if p == nil {
		return files
	}
	if p.files == nil {
		p.files = vfs.NewMemory()
		lab.At(t, p.end, p.store)
		p.pushes = nil
	}
	if err := copyFolder(files, p.files, path.Join(dataFolder, "store")); err != nil {
		t.Fatal(err)
	}
	return files
}

func (p *Past) store(t *testing.T) {
	clew := newProcess(t, limits.DefaultConfig(), p.files)
	for _, push := range p.pushes {
		clew.push(push, &Report{Dropped: map[string]int{}})
	}
	clew.must(clew.ingester.Flush(t.Context()))
}

func copyFolder(to, from vfs.FS, folder string) error {
	names, err := from.ReadDir(folder)
	if err != nil {
		return err
	}
	if err := to.MkdirAll(folder); err != nil {
		return err
	}
	for _, name := range names {
		name = path.Join(folder, name)
		info, err := from.Stat(name)
		switch {
		case err != nil:
		case info.Dir:
			err = copyFolder(to, from, name)
		default:
			err = copyFile(to, from, name, info.Size)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func copyFile(to, from vfs.FS, name string, size int64) error {
	source, err := from.Open(name)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := to.Create(name)
	if err != nil {
		return err
	}
	defer target.Close()
	_, err = io.Copy(target, io.NewSectionReader(source, 0, size))
	return err
}
