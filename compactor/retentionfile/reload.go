package retentionfile

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/clewtrace/clew/internal/reload"
)

// maxAge is how long rules are used before the file is checked for changes.
const maxAge = 10 * time.Second

// Reloader has the last valid version of a file. The nil Reloader has no rules. It is safe for concurrent
// use.
type Reloader struct {
	path    string
	log     *slog.Logger
	watcher reload.Watcher
	file    reload.Value[File]
}

// Open reads a file, which must be valid except for doubtful rules. Those keep their traces forever, and Err
// names them. Open returns nil if the path is empty. log may be nil.
func Open(path string, log *slog.Logger) (*Reloader, error) {
	if path == "" {
		return nil, nil
	}
	f, err := read(path, parseDoubtful)
	if err != nil {
		return nil, err
	}
	r := &Reloader{path: path, log: cmp.Or(log, slog.New(slog.DiscardHandler))}
	r.watcher = reload.Watcher{Interval: maxAge, Load: r.reload, Failed: r.logInvalid}
	r.file.Store(f)
	return r, nil
}

// File returns the version that is in use.
func (r *Reloader) File() *File {
	f, _ := r.current()
	return f
}

// Err returns why the file is not in use, or nil.
func (r *Reloader) Err() error {
	_, err := r.current()
	return err
}

func (r *Reloader) current() (*File, error) {
	if r == nil {
		return nil, nil
	}
	err := r.watcher.ReloadIfDue()
	return r.file.Load(), err
}

func (r *Reloader) logInvalid(err error) {
	effect := "the previous rules still apply"
	if len(r.file.Load().doubts) > 0 {
		effect = "the traces that its mistakes concern are kept until it is corrected"
	}
	r.log.Error("the file of retention rules is invalid; "+effect, "file", r.path, "err", err)
}

func (r *Reloader) reload() error {
	text, err := readFile(r.path)
	if err != nil {
		return err
	}
	_, err = r.file.Update(func() (*File, error) { return Parse(text) }, text)
	return err
}
