package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// UsualAttributes holds, for each service in a block, the most common values of some resource attributes.
// Usually all resources of a service have the same version and namespace. The service's rollups from the
// index are attributed to these values. Only spans with other values then need to be counted, and moved to
// their own values.
type UsualAttributes struct {
	fields []storage.Field
	of     map[string]*usualValues // by service
	// Others reports whether some resources of the wanted services have other values.
	Others bool
}

type usualValues struct {
	joined    string // encoded like Key.Attributes
	resources int
}

// ReadUsualAttributes finds the usual values in a source. The result is deterministic. All fields must be
// OfResource. If no services are wanted by name, all are.
func ReadUsualAttributes(ctx context.Context, from Block, fields []storage.Field, wanted []string) (*UsualAttributes, error) {
	a, texts := &UsualAttributes{fields: fields, of: map[string]*usualValues{}}, make([]string, len(fields))
	all := map[[2]string]*usualValues{} // by service and values
	return a, from.EachResource(ctx, fields, func(service string, values []storage.Value) {
		for i, v := range values {
			texts[i] = textOf(v)
		}
		k := [2]string{service, JoinAttributes(texts...)}
		if all[k] == nil {
			all[k] = &usualValues{joined: k[1]}
			a.Others = a.Others || a.of[service] != nil && (len(wanted) == 0 || slices.Contains(wanted, service))
		}
		if all[k].resources++; a.of[service] == nil || all[k].resources > a.of[service].resources {
			a.of[service] = all[k]
		}
	})
}

// forService returns the usual Key.Attributes of a service.
func (a *UsualAttributes) forService(service string) string {
	if a.of[service] == nil {
		return ""
	}
	return a.of[service].joined
}

// OtherRows returns the spans of a batch that do not have the usual values.
func (a *UsualAttributes) OtherRows(ctx context.Context, b storage.Batch) (storage.Bitmap, error) {
	ctx = storage.WithFields(ctx, append([]storage.Field{{Of: storage.OfService}}, a.fields...))
	services, err := b.Column(ctx, storage.Field{Of: storage.OfService})
	if err != nil {
		return nil, err
	}
	rows, serviceOf, valueOf := storage.NewBitmap(b.Rows()), make([]int32, b.Rows()), make([]int32, b.Rows())
	services.Numbers(serviceOf)
	for i, f := range a.fields {
		values, err := b.Column(ctx, f)
		if err != nil {
			return nil, err
		}
		values.Numbers(valueOf)
		// A value number usually belongs to one resource, and so to one service. Rows without a value are
		// cached by service.
		missing := int32(1 + values.Values())
		checked := make([]checkedValue, int(missing)+services.Values())
		for row, service := range serviceOf {
			at := valueOf[row]
			if at < 0 {
				at = missing + service
			}
			c := &checked[at]
			if c.service != 2+service {
				usual := Key{Attributes: a.forService(storage.ValueAt(services, row).Text)}
				texts := usual.AttributeValues()
				*c = checkedValue{2 + service, i >= len(texts) || texts[i] != textOf(storage.ValueAt(values, row))}
			}
			if c.other {
				rows.Set(row)
			}
		}
	}
	return rows, nil
}

// checkedValue caches whether a value is unusual for the last service that had it.
type checkedValue struct {
	service int32 // 2 + the service's value number; 0 if unset
	other   bool
}

// Apply returns counts that are grouped by service with the usual values as their attributes.
func (a *UsualAttributes) Apply(p Packed) Packed {
	return p.rekeyed(func(k *Key) { k.Attributes = a.forService(k.Service) })
}

// Correction takes a table in which OtherRows were counted. It returns the correction that moves those
// spans from the usual values to their own.
func (a *UsualAttributes) Correction(others *Table) Packed {
	out, counted := NewTable(others.view), others.Pack()
	out.Add(counted)
	out.Subtract(a.Apply(counted))
	return out.Pack()
}
