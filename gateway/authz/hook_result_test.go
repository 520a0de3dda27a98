package authz

import (
	"errors"
	"reflect"
	"strconv"
	"testing"
)

func TestRestrictionsOfHooks(t *testing.T) {
	const ab = `{"Type":2,"Name":"kubernetes_namespace_name","Value":"b|a"}`
	const bc = `{"name":"k8s.namespace.name","value":"b|c"}`
	for data, want := range map[string][]string{
		`null`: nil, `{}`: nil,
		`{"matchers":null}`:                                           {},
		`{"matchers":[]}`:                                             {},
		`{"matchers":[` + ab + `]}`:                                   {"a", "b"},
		`{"matchers":[` + ab + `,` + bc + `]}`:                        {"b"},
		`{"matchers":[` + ab + `,` + bc + `],"matcherOp":"or"}`:       {"a", "b", "c"},
		`{"matchers":[{"Type":0,"Name":"namespace","Value":"a"}]}`:    {"a"},
		`{"matchers":[{"Type":2,"Name":"k8s_namespace","Value":""}]}`: {},
	} {
		for _, form := range []string{data, strconv.Quote(data)} {
			got, err := parseResult([]byte(`{"allowed":true,"reason":"x","data":` + form + `}`))
			if err != nil || !reflect.DeepEqual(got, Decision{true, want}) {
				t.Errorf("%s: %+v, %v, want %q", form, got, err, want)
			}
		}
	}
	for _, rest := range []string{
		`"namespaces":["a"]`, `"data":["a"]`, `"data":"a|b"`, `"data":"{} {}"`, `"data":{"namespaces":["a"]}`,
		`"data":{"matchers":[` + ab + `],"matcherOp":"xor"}`,
		`"data":{"matchers":[` + ab + `,{"Name":"service","Value":"cart"}]}`,
		`"data":{"matchers":[{"Name":"service.namespace","Value":"a"}]}`,
		`"data":{"matchers":[{"Type":1,"Name":"namespace","Value":"a"}]}`,
		`"data":{"matchers":[{"Type":"!~","Name":"namespace","Value":"a"}]}`,
		`"data":{"matchers":[{"Type":[],"Name":"namespace","Value":"a"}]}`,
		`"data":{"matchers":[{"Type":0,"Name":"namespace","Value":"a|b"}]}`,
		`"data":{"matchers":[{"Name":"namespace","Value":"team-.*"}]}`,
		`"data":{"matchers":[{"Name":"namespace","Value":"a,b"}]}`,
	} {
		if got, err := parseResult([]byte(`{"allowed":"true",` + rest + `}`)); !errors.Is(err, ErrUnknownRestriction) || got.Allowed {
			t.Errorf("%s: %+v, %v", rest, got, err)
		}
	}
}
