package loadgen

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// collections lists the collections of the LargeShop's API by the service that owns them.
var collections = map[string][]string{
	"billing":   {"invoices", "refunds", "statements", "vouchers"},
	"catalog":   {"products", "brands", "categories", "bundles"},
	"checkout":  {"baskets", "coupons", "quotes"},
	"identity":  {"devices", "tokens", "consents"},
	"inventory": {"warehouses", "transfers", "suppliers", "batches"},
	"orders":    {"returns", "subscriptions", "gifts", "claims"},
	"payment":   {"cards", "mandates", "payouts", "disputes"},
	"profile":   {"users", "addresses", "wishlists"},
	"shipping":  {"parcels", "lockers", "couriers"},
}

// action is an endpoint that every collection has. In its path and statement, %s is the collection.
type action struct {
	method, path string
	function     string
	statement    string
	work         uint64 // of the statement, in microseconds
	weight       float64
}

var actions = []action{
	{"GET", "/api/%s/{n:9000000}", "find", "SELECT * FROM %s WHERE id = {n:90000000} AND owner = '{user}'", 1100, 8},
	{"GET", "/api/%s", "list", "SELECT id, name FROM %s WHERE owner = '{user}' ORDER BY id LIMIT 50 OFFSET {log:900}", 4800, 4},
	{"POST", "/api/%s", "create", "INSERT INTO %s (id, owner, body) VALUES ({n:90000000}, '{user}', $1)", 2900, 2},
	{"DELETE", "/api/%s/{n:9000000}", "remove", "DELETE FROM %s WHERE id = {n:90000000}", 2100, 1},
}

// strayStatements hold what a user typed into a field. They are what people search statements for.
var strayStatements = []string{
	"SELECT id FROM %s WHERE name = '4{n:90000000}{n:9000000}'",
	"SELECT id FROM %s WHERE name = 'x''; SELECT PG_Sleep({n:30}) --'",
	"SELECT id FROM %s WHERE name = 'Größe {n:60}, İzmir'",
}

// strayShare is the share of an endpoint's calls that make each of the strayStatements.
const strayShare = 0.0002

// newLargeShop adds an API to the Shop. It brings many operations, short traces, and literals in nearly
// every statement.
func newLargeShop() *topology {
	b := &builder{topology: *newShop(), clients: make(map[[2]int32]*operation)}
	b.fleet = LargeShop
	for _, owner := range slices.Sorted(maps.Keys(collections)) {
		for rank, collection := range collections[owner] {
			for _, a := range actions {
				weight := a.weight / float64(rank+1)
				b.roots = append(b.roots, root{b.endpoint(owner, collection, a), weight, 4e9})
			}
		}
	}
	b.consumers = nil
	b.rootPick = nil
	b.finish()
	return &b.topology
}

// endpoint adds the operations of one action on a collection, and returns the one at the edge.
func (b *builder) endpoint(owner, collection string, a action) *operation {
	verb, _, _ := strings.Cut(a.statement, " ")
	query := b.sql(owner, verb, collection, fmt.Sprintf(a.statement, collection), a.work)
	steps := []step{once(query)}
	for _, statement := range strayStatements {
		stray := b.sql(owner, "SELECT", collection, fmt.Sprintf(statement, collection), a.work)
		steps = append(steps, maybe(strayShare, stray))
	}
	function := b.internal(owner, collection+"."+a.function, 300, nil, steps...)
	path := fmt.Sprintf(a.path, collection)
	server := b.http(owner, a.method, path, 900, []spec{special("user.id", userID)}, once(function))
	return b.http("edge", a.method, path, 300, nil, once(server))
}
