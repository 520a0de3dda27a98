package frontend

import (
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/tenant"
)

// Links returns those by which the traces of a tenant lead to other tools. Do not write to them.
func (f *Frontend) Links(id tenant.ID) *limits.Links { return &f.opts.Limits.Of(id).Links }
