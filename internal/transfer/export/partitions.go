package export

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"
)

const (
	// maxOpenFiles limits file descriptors. If an hour gets more rows after its file was closed, it gets another
	// file.
	maxOpenFiles = 96
	// maxGroups limits the footer that an open file keeps in memory.
	maxGroups = 32
)

// partition is the rows of one table whose spans start in one hour since 1970.
type partition struct {
	*table
	hour int64
}

// partitions writes rows that arrive in any order. Blocks are sorted by trace ID, so many hours can be in
// progress at once.
type partitions struct {
	dir      string
	limit    int // of buffered
	buffered int // the bytes of all buffers
	buffers  map[partition]*rowGroup
	open     []openFile // least recently written first
	files    int
}

type openFile struct {
	partition
	*parquetFile
}

// add adds the row that fill appends.
func (p *partitions) add(to partition, fill func(*rowGroup)) error {
	g := p.buffers[to]
	if g == nil {
		g = newRowGroup(to.table)
		p.buffers[to] = g
	} else {
		p.buffered -= g.bytes
	}
	fill(g)
	if p.buffered += g.bytes; p.buffered <= p.limit {
		return nil
	}
	return p.flushUntil(p.limit / 2)
}

// flushUntil writes the largest buffers until at most so many bytes are left.
func (p *partitions) flushUntil(bytes int) error {
	bySize := slices.SortedFunc(maps.Keys(p.buffers), func(a, b partition) int {
		return cmp.Or(cmp.Compare(p.buffers[b].bytes, p.buffers[a].bytes), cmp.Compare(a.hour, b.hour), cmp.Compare(a.name, b.name))
	})
	for _, to := range bySize {
		if p.buffered <= bytes {
			break
		}
		f, err := p.fileOf(to)
		if err == nil {
			err = f.write(p.buffers[to])
		}
		if err == nil && (f.bytes >= fileBytes || f.groups >= maxGroups) {
			err = p.close(len(p.open) - 1)
		}
		if err != nil {
			return err
		}
		p.buffered -= p.buffers[to].bytes
		delete(p.buffers, to)
	}
	return nil
}

// fileOf returns the open file of a partition, which becomes the last in p.open.
func (p *partitions) fileOf(to partition) (*parquetFile, error) {
	if i := slices.IndexFunc(p.open, func(f openFile) bool { return f.partition == to }); i >= 0 {
		f := p.open[i]
		p.open = append(slices.Delete(p.open, i, i+1), f)
		return f.parquetFile, nil
	}
	if len(p.open) == maxOpenFiles {
		if err := p.close(0); err != nil {
			return nil, err
		}
	}
	p.files++
	folder := "start_hour=" + time.Unix(to.hour*3600, 0).UTC().Format("2006-01-02-15")
	f, err := createParquet(filepath.Join(p.dir, to.name, folder, fmt.Sprintf("part-%06d.parquet", p.files)), to.table)
	if err == nil {
		p.open = append(p.open, openFile{to, f})
	}
	return f, err
}

func (p *partitions) close(i int) error {
	f := p.open[i]
	p.open = slices.Delete(p.open, i, i+1)
	return f.close()
}

func (p *partitions) finish() error {
	err := p.flushUntil(0)
	for len(p.open) > 0 && err == nil {
		err = p.close(0)
	}
	return err
}

func (p *partitions) abandon() {
	for _, f := range p.open {
		_ = f.file.Close() // the file is deleted next
	}
	p.open = nil
}
