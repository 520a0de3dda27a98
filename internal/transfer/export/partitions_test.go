package export

import (
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/apache/arrow-go/v18/parquet/file"
)

// TestManyHours has more hours in progress than files may be open.
func TestManyHours(t *testing.T) {
	const hours, rounds = maxOpenFiles + 20, 3
	numbers := &table{"numbers", []column{{name: "n", typ: integer}}}
	p := &partitions{dir: t.TempDir(), limit: 4 << 10, buffers: map[partition]*rowGroup{}}
	for n := range int64(hours * rounds) {
		if err := p.add(partition{numbers, n % hours}, func(g *rowGroup) { g.integer(n) }); err != nil {
			t.Fatal(err)
		}
		held := 0
		for _, g := range p.buffers {
			held += g.bytes
		}
		if held > p.limit || len(p.open) > maxOpenFiles {
			t.Fatalf("%d bytes are buffered, and %d files are open", held, len(p.open))
		}
	}
	if err := p.finish(); err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(p.dir, "numbers/*/*.parquet"))
	rows := map[string]int64{}
	for _, name := range files {
		r, err := file.OpenParquetFile(name, false)
		if err != nil {
			t.Fatal(err)
		}
		rows[filepath.Base(filepath.Dir(name))] += r.NumRows()
		r.Close()
	}
	for hour, n := range rows {
		if n != rounds {
			t.Errorf("%s has %d rows", hour, n)
		}
	}
	if len(rows) != hours || len(files) == hours {
		t.Errorf("%d hours in %d files, want %d hours of which some were reopened", len(rows), len(files), hours)
	}
}

func TestOtherUsersCannotReadAnExport(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	folder := filepath.Join(t.TempDir(), "export")
	dir, err := begin(folder)
	if err != nil {
		t.Fatal(err)
	}
	p := &partitions{dir: dir, limit: 4 << 10, buffers: map[partition]*rowGroup{}}
	if err := p.add(partition{&table{"numbers", []column{{name: "n", typ: integer}}}, 0}, func(g *rowGroup) { g.integer(1) }); err != nil {
		t.Fatal(err)
	}
	if err := p.finish(); err != nil {
		t.Fatal(err)
	}
	seen := 0
	err = filepath.Walk(folder, func(name string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode()&0o007 != 0 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
		seen++
		return err
	})
	if err != nil || seen < 5 {
		t.Errorf("%d entries: %v", seen, err)
	}
}
