package jaegerapi

import (
	"net/http"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// searchCapabilities are the boolean fields of the message SearchCapabilities. All are true.
var searchCapabilities = []struct {
	number protowire.Number
	json   string
}{{1, "withoutServiceName"}, {2, "sameSpanConjunction"}, {4, "paginated"}, {5, "spanSearch"}, {6, "spanSorting"}}

func asStrings[T ~string](list []T) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}

func (a *api) v3Capabilities(w http.ResponseWriter, _ *http.Request) error {
	e := beginV3(w, nil, "search")
	e.Object()
	for _, c := range searchCapabilities {
		e.Key(c.json)
		e.Bool(true)
	}
	e.Key("filter")
	e.Object()
	e.Key("levels")
	e.strings(asStrings(expression.Levels()))
	e.Key("operators")
	e.strings(asStrings(expression.Operators()))
	e.EndObject()
	e.EndObject()
	e.endV3()
	return nil
}

// capabilities serves GetCapabilities of api_v3 and of the storage API, which have the same messages. It
// requires no tenant, because a Jaeger may ask once for all of its tenants.
func (a *api) capabilities(_ any, s grpc.ServerStream) error {
	if _, err := a.fe.ReceiveRequest(s); err != nil {
		return err
	}
	var search, filter []byte
	for _, c := range searchCapabilities {
		search = appendCounts(search, c.number, 1)
	}
	for _, level := range expression.Levels() {
		filter = appendField(filter, 1, []byte(level))
	}
	for _, op := range expression.Operators() {
		filter = appendField(filter, 2, []byte(op))
	}
	return s.SendMsg(appendField(nil, 1, appendField(search, 3, filter)))
}
