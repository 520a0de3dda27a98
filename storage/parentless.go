package storage

import "context"

// Parentless holds the rows of a batch whose spans have no parent ID.
type Parentless struct {
	All Bitmap
	// Roots are the rows of All that have no parent in the tree either. The other rows share their span ID
	// with a client span.
	Roots Bitmap
}

// NewParentless returns empty sets for a batch with the given number of rows.
func NewParentless(rows int) *Parentless { return &Parentless{NewBitmap(rows), NewBitmap(rows)} }

// Add adds a row.
func (p *Parentless) Add(row int, root bool) {
	if p.All.Set(row); root {
		p.Roots.Set(row)
	}
}

// ParentlessLister is a Batch that can find its parentless spans more cheaply than by reading its tree and
// its parent IDs.
type ParentlessLister interface {
	Batch
	Parentless(ctx context.Context) (*Parentless, error)
}

// ParentlessOf returns the parentless spans of a batch.
func ParentlessOf(ctx context.Context, b Batch) (*Parentless, error) {
	if l, ok := b.(ParentlessLister); ok {
		return l.Parentless(ctx)
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := ParentlessRows(ctx, b)
	if err != nil {
		return nil, err
	}
	out := NewParentless(b.Rows())
	for row := range rows.Each {
		out.Add(row, tree.Parent[row] == 0)
	}
	return out, nil
}

// ParentlessRows returns Parentless.All, for which no tree is needed.
func ParentlessRows(ctx context.Context, b Batch) (Bitmap, error) {
	if l, ok := b.(ParentlessLister); ok {
		p, err := l.Parentless(ctx)
		if err != nil {
			return nil, err
		}
		return p.All, nil
	}
	parents, err := b.Column(ctx, Field{Of: OfParentID})
	if err != nil {
		return nil, err
	}
	numbers := make([]int32, b.Rows())
	parents.Numbers(numbers)
	out := NewBitmap(b.Rows())
	for row, n := range numbers {
		if n < 0 {
			out.Set(row)
		}
	}
	return out, nil
}
