package notify

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// openNoticeFile is the name of a file in the data directory. It exists from before the notice of an outage is sent until
// that is resolved, and holds the start of the outage. A disk that fails holds back no notice.
const openNoticeFile = "open-outage"

func (n *Notifier) openNoticePath() string { return filepath.Join(n.o.DataDir, openNoticeFile) }

func (n *Notifier) readOpenNotice() (began time.Time, found bool) {
	text, err := os.ReadFile(n.openNoticePath())
	if err != nil {
		return time.Time{}, false
	}
	if began.UnmarshalText(text) != nil { // a crash has cut it short
		began = time.Now()
	}
	return began, true
}

func (n *Notifier) saveOpenNotice(began time.Time) {
	err := os.MkdirAll(n.o.DataDir, 0o700) // a process that is only a frontend has no other use for it
	if err == nil {
		err = os.WriteFile(n.openNoticePath(), []byte(began.UTC().Format(time.RFC3339)), 0o600)
	}
	if err != nil {
		n.o.Logger.Warn("cannot record the notice of the outage, so it stays open if this process restarts", "err", err)
	}
}

func (n *Notifier) removeOpenNotice() {
	if err := os.Remove(n.openNoticePath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.o.Logger.Warn("cannot record the end of the outage, so the next start resolves its notice again", "err", err)
	}
}
