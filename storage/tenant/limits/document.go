package limits

import (
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/configfile"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// layer holds overrides for some keys of Limits. Other keys keep their values. The zero layer has none.
type layer struct {
	root   *yaml.Node
	origin origin
	forAll bool // it is the entry of allTenants
}

// origin says who has written a layer, and so how it is read.
type origin uint8

const (
	fromClient origin = iota // the body of a request
	fromStore
	fromFile // limits.file, the only origin whose variables are expanded
)

// allTenants is the name in limits.file whose entry applies to every tenant, before the tenant's own.
const allTenants tenant.ID = "*"

// parse reads one document.
func parse(doc []byte, from origin) (layer, error) {
	root, err := configfile.Parse(doc)
	return layer{root: root, origin: from}, err
}

// parseFile reads what a file says of tenants, by name.
func parseFile(text []byte) (map[tenant.ID][]layer, error) {
	var entries map[string]*yaml.Node
	if err := configfile.Decode(text, &entries, nil); err != nil && !errors.Is(err, configfile.ErrEmpty) {
		return nil, err
	}
	out := map[tenant.ID][]layer{}
	for name, root := range entries {
		id, err := tenant.Parse(name)
		if err != nil {
			return nil, err
		}
		out[id] = []layer{{root: root, origin: fromFile, forAll: id == allTenants}}
	}
	return out, nil
}

// rank is higher for a layer that overrides another, and at least 1.
func (d layer) rank() int {
	switch {
	case d.forAll:
		return 1
	case d.origin == fromFile:
		return 2
	}
	return 3
}

// read sets the keys of a layer in l, and returns them.
func (d layer) read(l *Limits) ([]configfile.Setting, error) {
	if d.origin == fromFile {
		return configfile.Reader{Variables: configfile.Environment}.Settings(d.root, l)
	}
	return configfile.Reader{Exact: true}.Settings(d.root, l)
}

// apply applies a layer to l. It reports every error, by key.
func apply(l *Limits, d layer) error {
	before := l.Ingest
	l.Ingest.DropAttributes = nil
	l.Ingest.HashAttributes = nil
	l.Ingest.KeepAttributes = nil
	settings, err := d.read(l)
	if d.origin == fromStore {
		l.misread = append(l.misread, l.Ingest.quoteRefusedNames()...)
	}
	l.addLists(&before)
	for _, s := range settings {
		if s.Key == "findings.retention" {
			l.Findings.retentionRank = d.rank()
		}
		for _, doubt := range s.Doubts {
			l.doubts = append(l.doubts, fmt.Errorf("line %d: %s: %s", s.Line, s.Key, doubt))
		}
	}
	if err != nil {
		return err
	}
	var errs []error
	for _, v := range setting.CheckAll(l) {
		if i := slices.IndexFunc(settings, func(s configfile.Setting) bool { return s.Key == v.Key }); i >= 0 {
			errs = append(errs, fmt.Errorf("line %d: %w", settings[i].Line, v))
		}
	}
	return errors.Join(errs...)
}
