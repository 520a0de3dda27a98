package read

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
)

// placeOf maps an attribute scope of the index to its storage.FieldOf.
var placeOf = [...]storage.FieldOf{index.ScopeSpan: storage.OfSpan, index.ScopeResource: storage.OfResource, index.ScopeInstrumentation: storage.OfScope,
	index.ScopeEvent: storage.OfEvent, index.ScopeLink: storage.OfLink}

// Names implements storage.Namer. It reads only SectionNames and does not cache it. Both parts of a block
// report the names of the whole block.
func (p *Part) Names(ctx context.Context) (out []storage.Field, err error) {
	x, _, err := p.b.DecodeSections(ctx, 1<<index.SectionNames)
	if err != nil {
		return nil, p.b.IndexError(err)
	}
	for i := range x.Names { // sorted by scope and key
		if n := &x.Names[i]; int(n.Scope) < len(placeOf) {
			if f := (storage.Field{Of: placeOf[n.Scope], Key: n.Key}); len(out) == 0 || out[len(out)-1] != f {
				out = append(out, f)
			}
		}
	}
	return out, nil
}
