package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// Rollups whose spans no longer exist cannot be counted again, so a deletion edits their rows.

// Edit returns the changes for the row of a key, in the order in which they apply. Most rows have none. Info says
// how the row was counted.
type Edit func(*Info, Subject, Key) []Change

// Change drops the minutes [From, To) of a row, or gives them another key.
type Change struct {
	From, To Minute
	// Rename changes the key. If it is nil, the minutes are dropped.
	Rename func(*Key)
}

// RedactedName replaces the name of a peer or an operation that may have come from a redacted attribute.
const RedactedName = "<redacted>"

// Edited returns the series after an edit, which may be nil. Their points must be single minutes.
func (p Packed) Edited(info *Info, subject Subject, edit Edit) Packed {
	out, _ := p.edited(info, subject, edit)
	return out
}

// ChangedBy reports whether an edit changes any point. The points must be single minutes.
func (p Packed) ChangedBy(info *Info, subject Subject, edit Edit) bool {
	_, changed := p.edited(info, subject, edit)
	return changed
}

func (p Packed) edited(info *Info, subject Subject, edit Edit) (out Packed, changed bool) {
	if edit == nil {
		return p, false
	}
	var one pointReader
	t := Table{view: Finest}
	packed := packer{out: make([]byte, 0, len(p))}
	for e := range p.Entries {
		key := e.Key()
		changes := edit(info, subject, key)
		if len(changes) == 0 {
			packed.out = appendText(appendText(packed.out, e.key), e.points)
			continue
		}
		for _, part := range divide(changes) {
			k, kept := keyAt(key, changes, part.From)
			r := &row{table: &t, key: weightedKey{k, e.Weight()}}
			r.addEntry(e, &one, 1, func(m Minute) (Minute, bool) {
				inside := m >= part.From && m < part.To
				changed = changed || inside && (!kept || k != key)
				return m, inside && kept
			})
			packed.row(r)
		}
	}
	return packed.out, changed
}

// divide splits all time into ranges in which the same changes apply.
func divide(changes []Change) (parts []Change) {
	bounds := []Minute{0, ^Minute(0)}
	for _, c := range changes {
		bounds = append(bounds, c.From, c.To)
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	for i := range len(bounds) - 1 {
		parts = append(parts, Change{From: bounds[i], To: bounds[i+1]})
	}
	return parts
}

// keyAt applies the changes of one minute to a key.
func keyAt(k Key, changes []Change, m Minute) (_ Key, kept bool) {
	for _, c := range changes {
		switch {
		case m < c.From || m >= c.To:
		case c.Rename == nil:
			return k, false
		default:
			c.Rename(&k)
		}
	}
	return k, true
}

// Edited returns the rollups after an edit. Both may be nil.
func (b *Built) Edited(edit Edit) *Built {
	if b == nil || edit == nil {
		return b
	}
	out, services, environments := &Built{Info: b.Info}, map[string]bool{}, map[string]bool{}
	for subject := range Subject(Subjects) {
		for part, series := range b.Series[subject][FineMinutes] {
			entries := keyedEntries(series.Edited(&b.Info, subject, edit))
			for i := range entries {
				services[entries[i].as.Service] = true
				environments[entries[i].as.Environment] = true
			}
			for tier, p := range packTiers(entries) {
				out.Series[subject][tier][part] = p
			}
		}
	}
	gone := func(service string) bool { return !services[service] }
	out.WithoutNames, out.Folded = slices.DeleteFunc(slices.Clone(b.WithoutNames), gone), slices.DeleteFunc(slices.Clone(b.Folded), gone)
	out.FoldedRevisions = slices.DeleteFunc(slices.Clone(b.FoldedRevisions), gone)
	out.Environments = slices.DeleteFunc(slices.Clone(b.Environments), func(name string) bool { return !environments[name] })
	return out
}

// namingAttributes lists the attributes whose values can be part of the name of each kind of peer.
var namingAttributes = func() map[NodeKind][]naming.Attribute {
	address := []naming.Attribute{naming.PeerService, naming.Address, naming.NetworkAddress, naming.Port}
	return map[NodeKind][]naming.Attribute{
		Database: slices.Concat(address, []naming.Attribute{naming.DatabaseSystem, naming.Database, naming.DataSource, naming.URLHost}),
		Cache:    slices.Concat(address, []naming.Attribute{naming.DatabaseSystem, naming.DataSource, naming.URLHost}),
		External: slices.Concat(address, []naming.Attribute{naming.RPCService, naming.RPCMethod, naming.URLHost, naming.Upstream}),
		Queue:    slices.Concat(naming.QueueFallbacks, []naming.Attribute{naming.Template, naming.Destination, naming.RoutingKey}),
	}
}()

// PeerKindsNamedBy returns the kinds of nodes whose names can contain the value of a span attribute.
func PeerKindsNamedBy(key string) (kinds []NodeKind) {
	readsKey := func(f storage.Field) bool { return slices.Contains(derived.KeysFor(f.Key), key) }
	for kind, list := range namingAttributes {
		if slices.ContainsFunc(naming.FieldsOf(list...), readsKey) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}
