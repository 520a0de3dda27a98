package valuefilter

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

// Wanted says which values a span must have in order to match a query. It is an expression of values,
// All and Any. A nil *Wanted means that no value is required. A Wanted is immutable.
type Wanted struct {
	hashes []Hash    // all that the expression names, sorted and distinct
	parts  []*Wanted // nil for a single value
	any    bool      // one of parts is enough
	inMaps bool      // a value inside a map may count
}

// MaxValues is the most values that a Wanted names. Each can cost one read per block, and with more
// alternatives, false positives would leave little to skip.
const MaxValues = 64

func one(h Hash) *Wanted { return &Wanted{hashes: []Hash{h}} }

// Text requires a string, or an ID that is written as this string.
func Text(s string) *Wanted {
	// Some queries treat a missing value as empty. One U+FFFD may stand for several bytes.
	if s == "" || validtext.MayBeRepaired(s) {
		return nil
	}
	return one(new(Hasher).Text(s))
}

// Number requires an int or a double.
func Number(f float64) *Wanted { return one(HashNumber(f)) }

// typed requires a value of any type that is written as s.
func typed(s string) *Wanted {
	if f, err := strconv.ParseFloat(s, 64); err == nil {
		return Any(Text(s), Number(f))
	}
	return Text(s)
}

// Sought requires what storage.NewSought(s) matches.
func Sought(s string) *Wanted {
	if !foldsAlike(s) {
		return nil
	}
	w := typed(s)
	if w != nil {
		w.inMaps = true
	}
	return w
}

// Tag requires what a tag of a Jaeger search matches.
func Tag(t storage.Tag) *Wanted {
	m := columns.CompileTag(t)
	builtIn := m.Kind >= 0 || m.Status >= 0 || m.ScopeName || m.ScopeVer
	if builtIn || m.Possible(columns.Bool) || strings.HasPrefix(t.Value, "[") || !Covers(storage.Field{Of: storage.OfResource, Key: t.Key}) {
		return nil // "[" may begin the JSON text of an array
	}
	return typed(t.Value)
}

// Search requires the tags of a Jaeger search.
func Search(q *storage.Query) *Wanted {
	tags := make([]*Wanted, len(q.Tags))
	for i, t := range q.Tags {
		tags[i] = Tag(t)
	}
	return All(tags...)
}

// Covers reports whether queries should look up the values of a field in filters. Filters also contain
// service names, but those are in nearly every block, so looking them up would only add a read.
func Covers(f storage.Field) bool {
	switch f.Of {
	case storage.OfSpan, storage.OfScope, storage.OfEvent, storage.OfLink, storage.OfName, storage.OfStatusMessage, storage.OfSpanID:
		return true
	}
	return f.Of == storage.OfResource && f.Key != "service.name"
}

// All requires each of parts. It ignores parts that would bring it above MaxValues.
func All(parts ...*Wanted) *Wanted {
	w := new(Wanted)
	for _, p := range parts {
		w.add(p)
	}
	return w.simplified()
}

// Any requires one of parts. It returns nil if they name more than MaxValues.
func Any(parts ...*Wanted) *Wanted {
	w := &Wanted{any: true}
	for _, p := range parts {
		if !w.add(p) {
			return nil
		}
	}
	return w.simplified()
}

func (w *Wanted) add(part *Wanted) (added bool) {
	if part == nil {
		return false
	}
	hashes := slices.Concat(w.hashes, part.hashes)
	slices.Sort(hashes)
	if hashes = slices.Compact(hashes); len(hashes) > MaxValues {
		return false
	}
	w.hashes, w.parts = hashes, append(w.parts, part)
	w.inMaps = w.inMaps || part.inMaps
	return true
}

func (w *Wanted) simplified() *Wanted {
	switch {
	case len(w.parts) == 0:
		return nil
	case len(w.parts) == 1:
		return w.parts[0]
	case len(w.hashes) == 1:
		return &Wanted{hashes: w.hashes, inMaps: w.inMaps}
	}
	return w
}

// Hashes returns the values that w names, sorted. The caller must not modify them.
func (w *Wanted) Hashes() []Hash { return w.hashes }

// AnyValue returns an expression that requires only one of the values of w, which may be nil.
func (w *Wanted) AnyValue() *Wanted {
	if w == nil {
		return nil
	}
	parts := make([]*Wanted, len(w.hashes))
	for i, h := range w.hashes {
		parts[i] = &Wanted{hashes: []Hash{h}, inMaps: w.inMaps}
	}
	return Any(parts...)
}

// InMaps reports whether Match also needs the filter of the values inside maps.
func (w *Wanted) InMaps() bool { return w.inMaps }

// Equal reports whether two expressions are the same.
func (w *Wanted) Equal(o *Wanted) bool {
	return w == o || w.any == o.any && w.inMaps == o.inMaps && slices.Equal(w.hashes, o.hashes) && slices.EqualFunc(w.parts, o.parts, (*Wanted).Equal)
}

// holds evaluates w for a set of spans whose values are given by has.
func (w *Wanted) holds(has func(Hash) bool) bool {
	if w.parts == nil {
		return has(w.hashes[0])
	}
	for _, p := range w.parts {
		if p.holds(has) == w.any {
			return w.any
		}
	}
	return !w.any
}

// Batch is a storage.Batch that may have a value filter.
type Batch interface {
	storage.Batch
	// Lacks reports whether the filter shows that no row has the wanted values. It may read from storage.
	Lacks(ctx context.Context, w *Wanted) (bool, error)
	// LacksBytes estimates the most bytes that Lacks would read from files.
	LacksBytes(w *Wanted) int64
}
