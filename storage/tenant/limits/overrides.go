package limits

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// Object is the name of the per-tenant object with the overrides set through the API. It holds some keys
// of Limits as JSON. An object without keys is equivalent to a missing object.
const Object = "overrides.json"

// empty is the object's content after all overrides are removed.
const empty = "{}"

var (
	// ErrNone reports that a tenant has no stored overrides.
	ErrNone = errors.New("no limits were set for this tenant")
	// ErrChanged reports that the overrides have changed since the caller read them.
	ErrChanged = errors.New("the limits have changed since they were read: read them again")
	// ErrNoStore reports a Source that cannot change anything.
	ErrNoStore = errors.New("this process has no store for limits")
)

// InvalidError is the error for invalid overrides.
type InvalidError struct{ Err error }

func (e *InvalidError) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *InvalidError) Unwrap() error { return e.Err }

// maxObject bounds what may be set for one tenant.
const maxObject = 256 << 10

func objectKey(id tenant.ID) string { return string(id) + "/" + Object }

// fetch reads the object, without its checksum.
func (s *Source) fetch(ctx context.Context, id tenant.ID, known backend.Tag) ([]byte, backend.Tag, error) {
	raw, tag, err := s.opts.Store.Read(ctx, objectKey(id), known)
	if err != nil {
		return nil, tag, err
	}
	doc, err := unseal(raw)
	if err != nil {
		err = fmt.Errorf("%s in %s: %w: delete it, and set the limits again", objectKey(id), s.opts.Store, err)
	}
	return doc, tag, err
}

// take applies overrides read from the store, unless newer ones are already in effect.
func (s *Source) take(e *entry, doc []byte, tag, known backend.Tag) error {
	d, err := s.parse(doc)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.tag != known {
		return nil
	}
	e.storedLayer = storedLayer{tag: tag, stored: d}
	s.compute(e, time.Now())
	if err := s.hiding.update(e.id, doc, e.storedLayer); err != nil {
		s.opts.Logger.Error("cannot keep a tenant's lists of attributes for a start without the store: make data_dir writable", "tenant", e.id, "err", err)
	}
	return nil
}

// parse parses and validates overrides in their stored form.
func (s *Source) parse(doc []byte) (layer, error) {
	d, err := parse(doc, fromStore)
	if err == nil {
		_, err = s.merged(d)
	}
	return d, err
}

// checkSent refuses the doubtful values that a client has sent, and can correct. It is not for stored ones, which
// would block every other change.
func (s *Source) checkSent(doc []byte) error {
	l, err := limitsIn(doc)
	if _, bad := newRules(&l.Ingest, nil, s.cfg.HashKey); bad != nil {
		return &InvalidError{bad}
	}
	if err := errors.Join(append(l.doubts, err, l.Metrics.checkGroups())...); err != nil {
		return &InvalidError{err}
	}
	return nil
}

// limitsIn returns only the limits that a document sets.
func limitsIn(doc []byte) (l Limits, err error) {
	d, err := parse(doc, fromClient)
	if err != nil {
		return l, err
	}
	_ = apply(&l, d) // whether a value is valid may depend on others, so normal checks the whole result
	return l, nil
}

// Stored returns a tenant's stored overrides as JSON, with their version tag. It returns ErrNone if there
// are none.
func (s *Source) Stored(ctx context.Context, id tenant.ID) ([]byte, backend.Tag, error) {
	if s.opts.Store == nil {
		return nil, "", ErrNoStore
	}
	doc, tag, err := s.fetch(ctx, id, "")
	if absent := errors.Is(err, backend.ErrNotFound); absent || err == nil {
		s.reloadIfChanged(id, tag)
		if absent || string(doc) == empty {
			return nil, tag, ErrNone
		}
	}
	return doc, tag, err
}

// reloadIfChanged marks a tenant's limits as stale if tag is not the version in effect.
func (s *Source) reloadIfChanged(id tenant.ID, tag backend.Tag) {
	e := s.entry(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.tag != tag {
		e.changes.Add(1)
	}
}

// Replace sets a tenant's overrides to doc, which holds some keys of Limits as JSON. A nil doc removes
// them. old must be the current version tag, or the zero Tag if there are no overrides. Otherwise Replace
// returns ErrChanged.
func (s *Source) Replace(ctx context.Context, id tenant.ID, doc []byte, old backend.Tag) (backend.Tag, error) {
	checked, err := s.normal(doc)
	if err != nil {
		return "", err
	}
	if err := s.checkSent(checked); err != nil {
		return "", err
	}
	have, tag, err := s.Stored(ctx, id)
	none := errors.Is(err, ErrNone)
	switch {
	case err != nil && !none:
		return "", err
	case none && old != "", !none && old != tag:
		return "", ErrChanged
	}
	if doc != nil {
		if err := strict.JSONFunc(doc, new(map[string]any), strict.AbsentFrom(have)); err != nil {
			return "", &InvalidError{err}
		}
	}
	return s.swap(ctx, id, checked, tag)
}

// Patch applies a JSON merge patch to a tenant's overrides, in which null removes a key. It returns the
// resulting overrides.
func (s *Source) Patch(ctx context.Context, id tenant.ID, patch []byte) ([]byte, backend.Tag, error) {
	var change map[string]any
	if err := strict.JSON(patch, &change, strict.AnyKey); err != nil {
		return nil, "", &InvalidError{err}
	}
	sent, err := json.Marshal(merge(nil, change)) // without the nulls
	if err != nil {
		return nil, "", err
	}
	if err := s.checkSent(sent); err != nil {
		return nil, "", err
	}
	var doc []byte
	var tag backend.Tag
	err = document.Retry{}.While(ctx, ErrChanged, func() (err error) {
		doc, tag, err = s.patchOnce(ctx, id, change)
		return err
	})
	if errors.Is(err, document.ErrBusy) { // not ErrChanged, because the caller has named no version
		return nil, "", fmt.Errorf("%w to the limits: try again", document.ErrBusy)
	}
	return doc, tag, err
}

func (s *Source) patchOnce(ctx context.Context, id tenant.ID, change map[string]any) ([]byte, backend.Tag, error) {
	doc, tag, err := s.Stored(ctx, id)
	var have any
	if err == nil {
		err = decodeJSON(doc, &have)
	}
	if err != nil && !errors.Is(err, ErrNone) {
		return nil, "", err
	}
	doc, err = json.Marshal(merge(have, change))
	if err != nil {
		return nil, "", err
	}
	doc, err = s.normal(doc)
	if err != nil {
		return nil, "", err
	}
	tag, err = s.swap(ctx, id, doc, tag)
	return doc, tag, err
}

// merge is RFC 7386.
func merge(have, change any) any {
	c, ok := change.(map[string]any)
	if !ok {
		return change
	}
	out, _ := have.(map[string]any)
	if out == nil {
		out = map[string]any{}
	}
	for k, v := range c {
		if v == nil {
			delete(out, k)
		} else {
			out[k] = merge(out[k], v)
		}
	}
	return out
}

func decodeJSON(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if err := d.Decode(v); err != nil {
		return &InvalidError{fmt.Errorf("no JSON: %w", err)}
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return &InvalidError{errors.New("unexpected data after the JSON")}
	}
	return nil
}

// normal validates overrides and returns them as compact JSON.
func (s *Source) normal(doc []byte) ([]byte, error) {
	if doc == nil {
		return []byte(empty), nil
	}
	var v map[string]any
	if err := decodeJSON(doc, &v); err != nil {
		return nil, err
	}
	if len(doc) > maxObject {
		return nil, &InvalidError{fmt.Errorf("%d bytes, but at most %d can be stored", len(doc), maxObject)}
	}
	if _, err := s.parse(doc); err != nil {
		return nil, &InvalidError{err}
	}
	if len(v) == 0 {
		return []byte(empty), nil
	}
	var out bytes.Buffer
	err := json.Compact(&out, doc)
	return out.Bytes(), err
}

// swap writes the object, applies it in this process and notifies the other processes.
func (s *Source) swap(ctx context.Context, id tenant.ID, doc []byte, old backend.Tag) (backend.Tag, error) {
	s.recordRatios(ctx, id) // those that may be replaced
	tag, err := s.opts.Store.Swap(ctx, objectKey(id), seal(doc), old)
	if errors.Is(err, backend.ErrNoConditions) {
		return "", fmt.Errorf("%w: set the limits in limits.file instead", err)
	}
	if err != nil { // the write may have succeeded, so read the object back
		now, is, rerr := s.fetch(ctx, id, "")
		switch {
		case rerr == nil && bytes.Equal(now, doc):
			tag = is
		case errors.Is(err, backend.ErrConflict), rerr == nil && is != old:
			return "", ErrChanged
		default:
			return "", err
		}
	}
	e := s.entry(id)
	s.mu.Lock()
	known := e.tag
	s.mu.Unlock()
	if err := s.take(e, doc, tag, known); err != nil {
		return "", err
	}
	s.recordRatios(ctx, id) // from now on, and not from the tenant's next use
	if s.opts.Notify != nil {
		s.opts.Notify(id)
	}
	s.opts.Logger.Info("limits changed", "tenant", id, "limits", string(doc))
	return tag, nil
}

// JSON returns all limits in the form in which they can be set.
func (l *Limits) JSON() []byte {
	out := map[string]any{}
	for _, f := range setting.Fields(l) {
		if f.Section {
			continue
		}
		section, key, _ := strings.Cut(f.Key, ".")
		if out[section] == nil {
			out[section] = map[string]any{}
		}
		var v any
		switch {
		case f.Value.Kind() == reflect.Slice:
			v = append([]string{}, f.Value.Interface().([]string)...)
		case f.Value.Kind() == reflect.Map:
			m := map[string]string{} // not null, which cannot be set
			maps.Copy(m, f.Value.Interface().(map[string]string))
			v = m
		case f.Type() == "integer":
			v = f.Value.Int()
		default:
			v = f.Text(f.Value)
		}
		out[section].(map[string]any)[key] = v
	}
	b, err := json.Marshal(out)
	if err != nil {
		panic(err) // cannot happen for strings, numbers, lists and maps
	}
	return b
}
