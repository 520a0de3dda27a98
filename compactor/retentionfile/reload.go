package retentionfile

import (
	"bytes"
	"log/slog"
	"sync"
	"time"

	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxAge is how long rules are used before the file is checked for changes.
const maxAge = 10 * time.Second

// Reloader has the last valid version of a file. The nil Reloader has no rules. It is safe for concurrent
// use.
type Reloader struct {
	path string
	log  *slog.Logger

	mu      sync.Mutex
	checked time.Time
	text    []byte // of file
	file    *File
	err     error // why the file is not in use
}

// Open reads a file, which must be valid except for doubtful rules. Those keep their traces forever, and Err
// names them. Open returns nil if the path is empty.
func Open(path string, log *slog.Logger) (*Reloader, error) {
	if path == "" {
		return nil, nil
	}
	f, err := read(path, parseDoubtful)
	if err != nil {
		return nil, err
	}
	return &Reloader{path: path, log: log, file: f}, nil
}

// Of returns the rules of a tenant. The caller must not modify them.
func (r *Reloader) Of(id tenant.ID) []retention.Rule {
	f, _ := r.current()
	return f.Of(id)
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
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.checked) >= maxAge {
		err := r.reload()
		if err != nil && (r.err == nil || r.err.Error() != err.Error()) {
			r.logInvalid(err)
		}
		r.checked, r.err = time.Now(), err
	}
	return r.file, r.err
}

func (r *Reloader) logInvalid(err error) {
	effect := "the previous rules still apply"
	if len(r.file.doubts) > 0 {
		effect = "the traces that its mistakes concern are kept until it is corrected"
	}
	r.log.Error("the file of retention rules is invalid; "+effect, "file", r.path, "err", err)
}

func (r *Reloader) reload() error {
	text, err := readFile(r.path)
	if err != nil || r.text != nil && bytes.Equal(text, r.text) {
		return err
	}
	f, err := Parse(text)
	if err == nil {
		r.text, r.file = text, f
	}
	return err
}
