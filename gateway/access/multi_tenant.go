package access

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// authorizeMany authorizes a multi-tenant query, whose tenant names are separated by |. The caller must be
// allowed to read every tenant, with the same namespaces.
func (c *Control) authorizeMany(ctx context.Context, a *Request) (*Grant, error) {
	names, err := tenant.ParseMany(a.Tenant)
	if err == nil && a.Permission != authz.Read {
		return nil, c.Refuse("", a, &Refusal{Code: http.StatusBadRequest, Reason: reasons.GatewayTenant, Msg: "only queries may name several tenants"})
	}
	if err != nil {
		return nil, c.Refuse("", a, &Refusal{Code: http.StatusBadRequest, Reason: reasons.GatewayTenant, Msg: err.Error()})
	}
	var all *Grant
	var ids []string
	var renewed []*http.Cookie // of all logins that were used
	for _, name := range names.Each() {
		one := *a
		one.Tenant = string(name)
		if all != nil {
			one.Account = "" // a page names the user of its first tenant
		}
		p, err := c.Authorize(ctx, &one)
		if refusal, ok := errors.AsType[*Refusal](err); ok {
			refusal.Login, refusal.Denied = nil, nil // no redirect: logging in at one tenant would only lead to the next tenant's login
			refusal.Renewed = authn.AddRenewed(renewed, refusal.Renewed)
		}
		if err != nil {
			return nil, err
		}
		ids = append(ids, string(p.Tenant.ID))
		renewed = authn.AddRenewed(renewed, p.Caller.Renewed)
		if all == nil {
			all = p
		} else if (all.Namespaces == nil) != (p.Namespaces == nil) || !slices.Equal(all.Namespaces, p.Namespaces) {
			return nil, c.Refuse("", a, &Refusal{Code: http.StatusForbidden, Reason: reasons.GatewayDenied, Msg: "you have different namespace restrictions in these tenants: query them one by one"})
		}
	}
	joined, err := tenant.ParseMany(strings.Join(ids, "|"))
	if err != nil { // IDs were checked by tenants.Parse
		return nil, err
	}
	t := *all.Tenant
	t.Name, t.ID, t.Logins = string(names), joined, nil
	all.Tenant, all.Caller.Renewed = &t, renewed
	return all, nil
}
