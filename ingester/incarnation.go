package ingester

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"uuid"

	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/statefile"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
)

// newIncarnation gives an ingester a new incarnation although it still has its WAL. This is needed when
// the WAL lacks acknowledged spans, because it is damaged or an outdated copy. The other ingesters treat
// the old incarnation like a lost disk: they serve and build the spans that it lacks (R3).
type newIncarnation struct {
	Incarnation uuid.UUID `json:"incarnation"`
	// Damage lists the damaged ranges of WAL positions that led to this incarnation.
	Damage [][2]wal.Position `json:"damage"`
}

const incarnationFile = "incarnation.json"

// readIncarnation returns the value that write stored in dir, or a zero value if there is none.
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
		return n, fmt.Errorf("%s: %w: delete it, and the ingester starts as a new incarnation", name, err)
	}
	return n, nil
}

func decodeIncarnation(raw []byte) (n newIncarnation, err error) {
	if raw, err = backend.Unseal(raw); err != nil {
		return n, err
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields() // early files had no checksum
	err = d.Decode(&n)
	return n, err
}

// write durably replaces the file in dir.
func (n *newIncarnation) write(disk vfs.FS, dir string) error {
	raw, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return statefile.Replace(disk, path.Join(dir, incarnationFile), backend.Seal(raw))
}

// classifyDamage returns the WAL damage that query results must report. A single ingester reports all
// damage, because nobody else has the spans. An ingester with replicas reports it until its next start,
// when it becomes a new incarnation.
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
		// The tenant of the lost spans is unknown, so the damage is reported to every tenant.
		if len(named) < live.MaxNamed {
			named = append(named, storage.FailedSource{Name: "log segment " + d.Segment, Reason: d.String()})
		}
	}
	if replicas == 1 || len(named) == 0 {
		return named, nil
	}
	i.renewed.Incarnation = uuid.New()
	if err := i.renewed.write(i.disk, i.dir); err != nil {
		return named, fmt.Errorf("record that the WAL is damaged: %w", err)
	}
	i.logger.Error("the WAL is damaged; restart this ingester so that its replicas serve the spans it has lost", "ranges", len(found))
	return named, nil
}
