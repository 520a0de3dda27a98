package querygrpc

import (
	"context"

	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/storage/tenant"
)

// CountErrors implements errorcount.Source. It returns errorcount.ErrUnsupported if the querier runs an
// earlier release.
func (c *Client) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	a, err := call[errorcount.Answer](ctx, c, "CountErrors", id, r)
	if unimplemented(err) {
		return nil, errorcount.ErrUnsupported
	}
	return a, err
}

func serveErrors(ctx context.Context, q Querier, id tenant.ID, b []byte, _ func(any)) (any, error) {
	var r errorcount.Request
	if err := wire.Decoding.Unmarshal(b, &r); err != nil {
		return nil, err
	}
	return errorcount.Ask(ctx, q, id, &r)
}
