package tenant

// Aliases returns the names that stand for Single in settings: its name in the gateway, and then the names that it
// had earlier in this process. They can change at any time. The nil Aliases has none.
//
// Releases up to 0.5.0 ignored a setting under such a name. So it never replaces one under the ID, and never
// removes stored data sooner.
type Aliases func() []ID

// Of returns the other names of a tenant. The caller must not modify them.
func (a Aliases) Of(id ID) []ID {
	if a == nil || id != Single {
		return nil
	}
	return a()
}

// AdviseMultitenancy is for every error that multitenancy would cure. Without its second half, the advice would
// hide the stored data.
const AdviseMultitenancy = "set multitenancy=true. Data that was stored without it stays in the tenant single-tenant: " +
	"to keep reaching it, give its tenant in the gateway id: single-tenant, or else send X-Scope-OrgID: single-tenant"
