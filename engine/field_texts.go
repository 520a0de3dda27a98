package engine

import (
	"context"
	"math"

	"github.com/clewtrace/clew/storage"
)

// fieldTexts reads a field of few rows of a batch: by page where that is cheaper.
type fieldTexts struct {
	batch storage.Batch
	field storage.Field
	pages []textPage // that were read; a whole column is one
	err   error      // of the first read that failed
}

type textPage struct {
	column   storage.Column
	from, to int
}

// at returns the text or the bytes that a row has; after an error nothing.
func (f *fieldTexts) at(ctx context.Context, row int) string {
	for _, p := range f.pages {
		if p.from <= row && row < p.to {
			return textAt(p.column, row-p.from)
		}
	}
	if f.err != nil {
		return ""
	}
	p := textPage{to: math.MaxInt}
	if b, ok := f.batch.(storage.Paged); ok && b.ByPage(ctx, f.field) {
		p.column, p.from, p.to, f.err = b.Page(ctx, f.field, row)
	} else {
		p.column, f.err = f.batch.Column(ctx, f.field)
	}
	if f.err != nil {
		return ""
	}
	f.pages = append(f.pages, p)
	return textAt(p.column, row-p.from)
}

func textAt(c storage.Column, row int) string {
	if n := c.Number(row); n >= 0 {
		return c.Value(n).Text
	}
	return ""
}
