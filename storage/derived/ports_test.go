package derived

import "testing"

func TestPortsAreNoIDs(t *testing.T) {
	check(t, nil, examplesOf(`
reviews.shop.svc.cluster.local:9080/*
reviews:9080/*
egress reviews:9080
router outbound|9080||reviews.shop.svc.cluster.local; egress
GET api.example.com:8443
GET reviews.shop:9080/ratings
GET http://cart:8080/carts/4711 → GET http://cart:8080/carts/{id}
GET http://10.0.0.1:8080/ → GET http://{id}/
user:4711 → user:{id}
GET cart:12345 → GET cart:{id}
GET cart.items:12345 → GET cart.items:{id}
GET cart:12345/items → GET cart:{id}/items
GET visits:example.com:4711 → GET visits:example.com:{id}
example.com:70000 → example.com:{id}`))
}

func TestExecutionsHaveTheNameOfTheirOperation(t *testing.T) {
	cart := attrs{"graphql.operation.type": "query", "graphql.operation.name": "Cart"}
	for _, name := range []string{"graphql.execute", "graphql.execute_query", "graphql query"} {
		check(t, nil, []example{{name: name, attributes: cart, want: "query Cart"}, {name: name, want: name}})
		if !MayShow(name, "graphql.operation.name") {
			t.Errorf("the operation of %q is said not to depend on attributes", name)
		}
	}
}
