package storage

import "context"

// Parentless are the spans of a batch that name no parent.
type Parentless struct {
	All Bitmap
	// Roots are those that have none in the tree either. The others share their ID with a client.
	Roots Bitmap
}

// NewParentless returns empty sets for a batch of so many rows.
func NewParentless(rows int) *Parentless { return &Parentless{NewBitmap(rows), NewBitmap(rows)} }

// Add adds a row.
func (p *Parentless) Add(row int, root bool) {
	if p.All.Set(row); root {
		p.Roots.Set(row)
	}
}

// ParentlessLister is a Batch that tells them for less than its tree and the IDs of parents take.
type ParentlessLister interface {
	Batch
	Parentless(ctx context.Context) (*Parentless, error)
}

// ParentlessOf returns those of a batch.
func ParentlessOf(ctx context.Context, b Batch) (*Parentless, error) {
	if l, ok := b.(ParentlessLister); ok {
		return l.Parentless(ctx)
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return nil, err
	}
	parents, err := b.Column(ctx, Field{Of: OfParentID})
	if err != nil {
		return nil, err
	}
	out, numbers := NewParentless(b.Rows()), make([]int32, b.Rows())
	parents.Numbers(numbers)
	for row, n := range numbers {
		if n < 0 {
			out.Add(row, tree.Parent[row] == 0)
		}
	}
	return out, nil
}
