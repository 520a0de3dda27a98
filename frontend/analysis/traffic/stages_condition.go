package traffic

import (
	"maps"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
)

// StageCondition returns the TraceQL condition that selects some stages among the spans of a service, or "" if none
// is wanted. It can be an operand of &&. keys must have all operations of the service in a time range, grouped by
// StageFields, and the condition is exact for that range.
//
// People read the condition, so it names only the operations, unless other spans have had the same ones.
func StageCondition(keys []*rollups.Key, wanted func(*rollups.Key) bool) string {
	chosen, others := map[string][]*rollups.Key{}, map[string][]*rollups.Key{}
	for _, k := range keys {
		if k.Stage != derived.NoStage && wanted(k) {
			chosen[k.Operation] = append(chosen[k.Operation], k)
		} else {
			others[k.Operation] = append(others[k.Operation], k)
		}
	}
	var alternatives []string
	for _, operation := range slices.Sorted(maps.Keys(chosen)) {
		for _, k := range chosen[operation] {
			alternatives = append(alternatives, conditionAmong(k, others[operation]))
		}
	}
	slices.Sort(alternatives)
	alternatives = slices.Compact(alternatives)
	if len(alternatives) > 1 {
		return "(" + strings.Join(alternatives, " || ") + ")"
	}
	return strings.Join(alternatives, "")
}

// conditionAmong tells the spans of a key from others of its operation.
func conditionAmong(k *rollups.Key, others []*rollups.Key) string {
	terms := []string{OfOperation(k.Operation)}
	if k.Operation == rollups.OtherOperations || slices.ContainsFunc(others, func(o *rollups.Key) bool { return o.Stage != k.Stage }) {
		terms = append(terms, derived.StageCondition(k.Stage))
	}
	if slices.ContainsFunc(others, func(o *rollups.Key) bool { return o.Stage == k.Stage }) {
		terms = append(terms, spanfilter.StageNames(k.Server))
	}
	if len(terms) == 1 {
		return terms[0]
	}
	return "(" + strings.Join(terms, " && ") + ")"
}

// ClientCalls returns the TraceQL condition for the CLIENT spans of a service that have no stage. keys is as for
// StageCondition, and must also be grouped by kind.
func ClientCalls(keys []*rollups.Key) string {
	clients := slices.DeleteFunc(slices.Clone(keys), func(k *rollups.Key) bool { return k.Kind != int32(ptrace.SpanKindClient) })
	stages := StageCondition(clients, func(*rollups.Key) bool { return true })
	switch {
	case stages == "":
		return AnyClient
	case stages[0] != '(':
		stages = "(" + stages + ")"
	}
	return AnyClient + " && !" + stages
}

// AnyClient is the result of ClientCalls for a service whose CLIENT spans are all calls.
const AnyClient = "kind = client"

// KeysByService returns the keys of some series of operations by their services.
func (n Namespaces) KeysByService(lists ...[]rollups.Series) map[Service][]*rollups.Key {
	keys := map[Service][]*rollups.Key{}
	for _, list := range lists {
		for i := range list {
			service := n.Service(list[i].Service, list[i].Namespace)
			keys[service] = append(keys[service], &list[i].Key)
		}
	}
	return keys
}
