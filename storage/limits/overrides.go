package limits

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/setting"
	"github.com/clewtrace/clew/storage/tenant"
)

// Object is the name of the object of a tenant with what the API has changed. It has some
// keys of Limits, in JSON. One with none is as good as none.
const Object = "overrides.json"

// empty is what the object has once everything was taken back.
const empty = "{}"

var (
	// ErrNone reports that nothing was changed for a tenant.
	ErrNone = errors.New("no limits were set for this tenant")
	// ErrChanged reports that they are others than the caller knows.
	ErrChanged = errors.New("the limits were changed meanwhile: read them again")
	// ErrNoStore reports a Source that cannot change anything.
	ErrNoStore = errors.New("this process has no store for limits")
)

// Unusable is the error for limits that cannot be set.
type Unusable struct{ Err error }

func (e *Unusable) Error() string { return e.Err.Error() }

// Unwrap returns the reason.
func (e *Unusable) Unwrap() error { return e.Err }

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

// take puts into force what the store has, unless something newer is.
func (s *Source) take(e *entry, doc []byte, tag, known backend.Tag) error {
	d, err := s.parse(doc)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.tag == known {
		e.tag, e.stored = tag, d
		s.compute(e)
	}
	return nil
}

// parse reads what is, or is to be, in the store, and tries whether it can be used.
func (s *Source) parse(doc []byte) (document, error) {
	d, err := parse(doc)
	if err == nil {
		_, err = s.merged(d)
	}
	return d, err
}

// Stored returns what was set for a tenant, in JSON, and its state. It is ErrNone if that
// is nothing.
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

// reloadIfChanged has the limits of a tenant read if the store has others than those in force.
func (s *Source) reloadIfChanged(id tenant.ID, tag backend.Tag) {
	e := s.entry(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.tag != tag {
		e.changes.Add(1)
	}
}

// Replace sets the limits of a tenant to some keys of Limits, in JSON; nil takes back what
// was set. They replace those with the state old, or with the zero Tag none: else it is
// ErrChanged.
func (s *Source) Replace(ctx context.Context, id tenant.ID, doc []byte, old backend.Tag) (backend.Tag, error) {
	doc, err := s.normal(doc)
	if err != nil {
		return "", err
	}
	_, tag, err := s.Stored(ctx, id)
	none := errors.Is(err, ErrNone)
	switch {
	case err != nil && !none:
		return "", err
	case none && old != "", !none && old != tag:
		return "", ErrChanged
	}
	return s.swap(ctx, id, doc, tag)
}

// Patch changes some of what was set for a tenant: a JSON merge patch, in which null takes
// a key back. It returns all that is set then.
func (s *Source) Patch(ctx context.Context, id tenant.ID, patch []byte) ([]byte, backend.Tag, error) {
	var change any
	if err := decodeJSON(patch, &change); err != nil {
		return nil, "", err
	}
	for {
		doc, tag, err := s.Stored(ctx, id)
		var have any
		if errors.Is(err, ErrNone) {
			err = nil
		} else if err == nil {
			err = decodeJSON(doc, &have)
		}
		if err != nil {
			return nil, "", err
		}
		if doc, err = json.Marshal(merge(have, change)); err != nil {
			return nil, "", err
		}
		if doc, err = s.normal(doc); err != nil {
			return nil, "", err
		}
		now, err := s.swap(ctx, id, doc, tag)
		if !errors.Is(err, ErrChanged) {
			return doc, now, err
		}
	}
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
		return &Unusable{fmt.Errorf("no JSON: %w", err)}
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return &Unusable{errors.New("there is more behind the JSON")}
	}
	return nil
}

// normal checks what is to be set.
func (s *Source) normal(doc []byte) ([]byte, error) {
	if doc == nil {
		return []byte(empty), nil
	}
	var v map[string]any
	if err := decodeJSON(doc, &v); err != nil {
		return nil, err
	}
	if len(doc) > maxObject {
		return nil, &Unusable{fmt.Errorf("%d bytes, at most %d are kept", len(doc), maxObject)}
	}
	if _, err := s.parse(doc); err != nil {
		return nil, &Unusable{err}
	}
	if len(v) == 0 {
		return []byte(empty), nil
	}
	var out bytes.Buffer
	err := json.Compact(&out, doc)
	return out.Bytes(), err
}

// swap writes the object, puts it into force here, and has the other processes told.
func (s *Source) swap(ctx context.Context, id tenant.ID, doc []byte, old backend.Tag) (backend.Tag, error) {
	tag, err := s.opts.Store.Swap(ctx, objectKey(id), seal(doc), old)
	if errors.Is(err, backend.ErrNoConditions) {
		return "", fmt.Errorf("%w: say it in limits.file", err)
	}
	if err != nil { // what became of it only the object can tell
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
		case f.Type() == "integer":
			v = f.Value.Int()
		default:
			v = setting.Text(f.Value)
		}
		out[section].(map[string]any)[key] = v
	}
	b, err := json.Marshal(out)
	if err != nil {
		panic(err) // texts, numbers, lists
	}
	return b
}
