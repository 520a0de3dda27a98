package ingester

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/google/uuid"

	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/statefile"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/vfs"
)

// newIncarnation makes an ingester another one although it has its log: the log lacks
// acknowledged spans, because it is damaged or an outdated copy. The others treat it like one
// that has lost its disk: they answer for what it lacks, and build that (R3).
type newIncarnation struct {
	Incarnation uuid.UUID `json:"incarnation"`
	// Damage are the ranges of the log, by position, that are behind it.
	Damage [][2]wal.Position `json:"damage"`
}

const incarnationFile = "incarnation.json"

// readIncarnation returns what write has left in dir, an empty one if it was never called.
func readIncarnation(disk vfs.FS, dir string) (n newIncarnation, err error) {
	name := path.Join(dir, incarnationFile)
	raw, err := statefile.Read(disk, name)
	if errors.Is(err, fs.ErrNotExist) {
		return n, nil
	}
	if err != nil {
		return n, err
	}
	if n, err = decodeIncarnation(raw); err != nil {
		return n, fmt.Errorf("%s: %w: delete it, and the ingester is another one from then on", name, err)
	}
	return n, nil
}

func decodeIncarnation(raw []byte) (n newIncarnation, err error) {
	if raw, err = backend.Unseal(raw); err != nil {
		return n, err
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields() // the first ones had no checksum
	err = d.Decode(&n)
	return n, err
}

// write replaces the file in dir, durably.
func (n *newIncarnation) write(disk vfs.FS, dir string) error {
	raw, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return statefile.Replace(disk, path.Join(dir, incarnationFile), backend.Seal(raw))
}

// classifyDamage says what answers have to name of the damage that was found in the log. An
// ingester that is alone names all: nobody else has the spans. One of several names it until
// the next start, when it is another one.
func (i *Ingester) classifyDamage(found []wal.Damage) (named []storage.FailedSource, err error) {
	replicas := i.member.Cluster().Replicas
	for _, d := range found {
		at := [2]wal.Position{d.From, d.To}
		if replicas > 1 {
			if slices.Contains(i.renewed.Damage, at) {
				continue
			}
			i.renewed.Damage = append(i.renewed.Damage, at)
		}
		// Whose spans they were cannot be known: every tenant is told.
		if len(named) < live.MaxNamed {
			named = append(named, storage.FailedSource{Name: "log segment " + d.Segment, Reason: d.String()})
		}
	}
	if replicas == 1 || len(named) == 0 {
		return named, nil
	}
	i.renewed.Incarnation = uuid.New()
	if err := i.renewed.write(i.disk, i.dir); err != nil {
		return named, fmt.Errorf("note that the log is damaged: %w", err)
	}
	i.logger.Error("the log is damaged: start this ingester again, and others answer for what it has lost", "ranges", len(found))
	return named, nil
}
