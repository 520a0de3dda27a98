package columns

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Seek collects the attributes that hold a sought value. It is not safe for concurrent use.
type Seek struct {
	*storage.Sought
	found map[storage.Field]struct{}
}

// NewSeek returns an empty Seek for s.
func NewSeek(s *storage.Sought) *Seek { return &Seek{s, map[storage.Field]struct{}{}} }

// Found returns the attributes, each once.
func (s *Seek) Found() []storage.Field { return slices.Collect(maps.Keys(s.found)) }

// Add records an attribute.
func (s *Seek) Add(of storage.FieldOf, key string) {
	s.found[storage.Field{Of: of, Key: key}] = struct{}{}
}

// Possible reports whether a value of the type can match.
func (s *Seek) Possible(typ ValueType) bool {
	return typ == Any || s.MayBe(ValueOf(typ, 0, nil).Type)
}

// Fits reports whether a value matches. bits and val are as for ValueOf.
func (s *Seek) Fits(typ ValueType, bits uint64, val []byte) bool {
	if typ == String {
		return s.IsText(aliasOf(val))
	}
	v := ValueOf(typ, bits, val)
	return s.In(&v) != nil
}

// attributesOnWire holds the protobuf field numbers to pass to trace.EachAttribute.
var attributesOnWire = map[storage.FieldOf][2]uint32{storage.OfResource: {1, 1}, storage.OfScope: {1, 3}, storage.OfEvent: {11, 3}, storage.OfLink: {13, 4}}

// OnWire returns a function that searches the wire form of a resource, a scope, or a span's events or
// links.
func (s *Seek) OnWire(of storage.FieldOf) func(raw []byte) {
	at := attributesOnWire[of]
	one := func(key, value []byte) bool {
		if typ, v, ok := parseAnyValue(value); ok && s.Fits(typ, v.bits, v.data) {
			s.Add(of, string(key))
		}
		return true
	}
	return func(raw []byte) { trace.EachAttribute(raw, at[0], at[1], one) }
}

var _ storage.Seeker = (*batch)(nil)

// SeekBytes implements storage.Seeker.
func (b *batch) SeekBytes(*storage.Sought) int64 { return 0 }

// AttributesWith implements storage.Seeker. It goes through the rows once.
func (b *batch) AttributesWith(ctx context.Context, sought *storage.Sought) ([]storage.Field, error) {
	s := NewSeek(sought)
	open := make([]bool, len(b.s.attrs)) // columns that can match and have not matched yet
	for i, a := range b.s.attrs {
		open[i] = s.Possible(a.Type)
	}
	resources, scopes := storage.NewBitmap(b.s.NumResources()), storage.NewBitmap(b.s.NumScopes())
	inEvents, inLinks := s.OnWire(storage.OfEvent), s.OnWire(storage.OfLink)
	for i, r := range b.r.rows {
		if i%4096 == 0 && ctx.Err() != nil {
			return nil, ctx.Err()
		}
		row := b.s.Row(r)
		resources.Set(int(row.Resource))
		scopes.Set(int(row.Scope))
		slots := b.s.SlotsOf(row)
		for _, e := range b.s.shapes[b.r.shapes[i]].Attrs {
			if !open[e.Attr] {
				continue
			}
			a := b.s.attrs[e.Attr]
			if bits, val := a.Value(slots, e.Slot); s.Fits(a.Type, bits, val) {
				open[e.Attr] = false
				s.Add(storage.OfSpan, a.Key)
			}
		}
		if row.Extra.Len() > 0 {
			events, links, _, _ := SplitExtra(b.s.ExtraOf(row))
			inEvents(events)
			inLinks(links)
		}
	}
	inResource, inScope := s.OnWire(storage.OfResource), s.OnWire(storage.OfScope)
	for n := range resources.Each {
		inResource(b.s.Resource(uint32(n)))
	}
	for n := range scopes.Each {
		inScope(b.s.Scope(uint32(n)))
	}
	return s.Found(), nil
}
