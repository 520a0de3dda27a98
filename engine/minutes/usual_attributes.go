package minutes

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

// UsualAttributes are, for some attributes of resources, the values that most resources of each service have
// in a block: mostly all have one version and one namespace. What the index has counted of a service is taken
// to have these. Then only the other spans are counted, and moved to the values that they have.
type UsualAttributes struct {
	fields []storage.Field
	of     map[string]*usualValues // by service
	// Others reports whether some resources have other values.
	Others bool
}

type usualValues struct {
	joined    string // as Key.Attributes
	resources int
}

// ReadUsualAttributes returns those of a source: the same each time. All fields are OfResource.
func ReadUsualAttributes(ctx context.Context, from storage.MinuteCounter, fields []storage.Field) (*UsualAttributes, error) {
	a, texts := &UsualAttributes{fields: fields, of: map[string]*usualValues{}}, make([]string, len(fields))
	all := map[[2]string]*usualValues{} // by service and values
	return a, from.EachResource(ctx, fields, func(service string, values []storage.Value) {
		for i, v := range values {
			texts[i] = textOf(v)
		}
		k := [2]string{service, JoinAttributes(texts...)}
		if all[k] == nil {
			all[k] = &usualValues{joined: k[1]}
			a.Others = a.Others || a.of[service] != nil
		}
		if all[k].resources++; a.of[service] == nil || all[k].resources > a.of[service].resources {
			a.of[service] = all[k]
		}
	})
}

// forService returns Key.Attributes. a may be nil: there are none.
func (a *UsualAttributes) forService(service string) string {
	if a == nil || a.of[service] == nil {
		return ""
	}
	return a.of[service].joined
}

// OtherRows returns the spans of a batch that have other values.
func (a *UsualAttributes) OtherRows(ctx context.Context, b storage.Batch) (storage.Bitmap, error) {
	ctx = storage.WithFields(ctx, OperationFields(a.fields))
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
		// Values are mostly numbered by resource, and so are of one service. Rows without one go by their service.
		missing := int32(1 + values.Values())
		checked := make([]checkedValue, int(missing)+services.Values())
		for row, service := range serviceOf {
			at := valueOf[row]
			if at < 0 {
				at = missing + service
			}
			c := &checked[at]
			if c.service != 2+service {
				usual := Key{Attributes: a.forService(valueAt(services, row).Text)}
				texts := usual.AttributeValues()
				*c = checkedValue{2 + service, i >= len(texts) || texts[i] != textOf(valueAt(values, row))}
			}
			if c.other {
				rows.Set(row)
			}
		}
	}
	return rows, nil
}

// checkedValue says whether a value is an unusual one for the service that had it last.
type checkedValue struct {
	service int32 // 2 + its number; 0: none yet
	other   bool
}

// Correction takes the table in which OtherRows were counted, and returns what moves them from the usual
// values to their own.
func (a *UsualAttributes) Correction(others *Table) Packed {
	out, usual := NewTable(others.view), NewTable(others.view)
	for _, s := range others.Series() {
		out.addSeries(&s)
		s.Attributes = a.forService(s.Service)
		usual.addSeries(&s)
	}
	out.Subtract(usual.Pack())
	return out.Pack()
}
