package view

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

// Find returns those of some ascending traces that the source has, and that count in the view.
func (v View) Find(ctx context.Context, ids []trace.ID) (found []trace.ID, err error) {
	places, err := v.source().Handle.Locate(ctx, ids)
	if err != nil {
		return nil, err
	}
	for n, at := range places {
		if at.Found {
			found = append(found, ids[n])
		}
	}
	return withoutHidden(ctx, v, found, func(id *trace.ID) trace.ID { return *id })
}
