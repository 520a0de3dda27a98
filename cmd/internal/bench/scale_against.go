package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// addOther prepares the server of -against. Two processes cannot share a data directory, so it gets
// hard links to the objects of the store. Neither server changes an object in place.
func (d *day) addOther() error {
	if d.l.against == "" {
		return nil
	}

	l := &lab{options: d.l.options, ctx: d.l.ctx, dir: filepath.Join(d.l.dir, "against"), binary: d.l.against, began: d.l.began, log: d.l.log}
	d.other = &day{l: l, dir: filepath.Join(l.dir, "day"), to: d.to, length: d.length, truth: d.truth}
	if err := os.RemoveAll(l.dir); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(d.dir), storeDir, func(name string, e fs.DirEntry, err error) error {
		from, to := filepath.Join(d.dir, name), filepath.Join(d.other.dir, name)
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.MkdirAll(to, 0o755)
		case strings.Contains(strings.ToLower(e.Name()), "lock"): // a shared lock file would keep the second server out
			return nil
		}
		if err := os.Link(from, to); err != nil {
			return fmt.Errorf("-against needs -data and -dir on the same file system: %w", err)
		}
		return nil
	})
}

// ratio runs a query on the server of -against, and returns text that compares cpu with its CPU time.
// t may be nil.
func (t *scaleTable) ratio(q question, in interval, cpu time.Duration) string {
	if t == nil {
		return ""
	}
	_, theirs, err := t.cell(q, in)
	switch {
	case err != nil:
		return "; the other binary: " + firstLine(err.Error())
	case max(cpu, theirs) <= measurable:
		return ""
	}
	return fmt.Sprintf(" = %.2f × %s", float64(cpu)/float64(max(theirs, time.Millisecond)), seconds(theirs))
}
