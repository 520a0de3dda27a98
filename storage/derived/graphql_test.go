package derived

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// graphQLWords are the lines of addLine for the words of treeOf.
var graphQLWords = map[string]string{
	"http":      "Server POST | url.path=/graphql | http.response.status_code=200",
	"http400":   "Server POST | url.path=/graphql | http.response.status_code=400",
	"http500":   "Server POST | url.path=/graphql | http.response.status_code=500",
	"page":      "Server GET | url.path=/cart | http.request.method=GET | http.response.status_code=200",
	"page404":   "Server GET | url.path=/cart | http.request.method=GET | http.response.status_code=404",
	"op":        "Internal mutation Pay | graphql.operation.type=mutation",
	"serverOp":  "Server GraphQL Query: Pay",
	"berry":     "Server GraphQL Query: Pay | query={ pay } | scope=strawberry",
	"envelop":   "Server mutation.Pay | graphql.execute.operationType=mutation",
	"gqlgen400": "Server Pay | gql.request.query={ pay } | gql.resolver.hasError=true | http.response.status_code=400",
	"spring":    "Internal graphql mutation | graphql.outcome=REQUEST_ERROR",
	"field":     "Internal graphql.resolve pay | graphql.field.path=pay",
	"item":      "Internal graphql.resolve items.1.price | graphql.field.path=items.1.price",
	"validate":  "Internal GraphQL Validate",
	"work":      "Internal Shop.pay",
	"insert":    "Client INSERT | db.system.name=postgresql",
	"call200":   "Client POST | http.response.status_code=200",
	"call402":   "Client POST | http.response.status_code=402",
	"call503":   "Client POST | http.response.status_code=503",
}

// treeOf returns the spans of a trace. Each word is one, such as "..field!TypeError": the dots give its depth, and "!" an
// error with an optional exception. The first span's parent is missing.
func treeOf(t *testing.T, words []string) *spans {
	all := newSpans()
	above := []byte{255}
	for i, word := range words {
		word, _, _ = strings.Cut(word, "=")
		name, thrown, hasError := strings.Cut(strings.TrimLeft(word, "."), "!")
		above = above[:1+len(word)-len(strings.TrimLeft(word, "."))]
		all.addLine(t, graphQLWords[name])
		s := all.td.ResourceSpans().At(i).ScopeSpans().At(0).Spans().At(0)
		s.SetTraceID([16]byte{1})
		s.SetSpanID([8]byte{byte(i + 1)})
		s.SetParentSpanID([8]byte{above[len(above)-1]})
		s.SetStartTimestamp(pcommon.Timestamp(1e18 + i))
		above = append(above, byte(i+1))
		if hasError {
			s.Status().SetCode(ptrace.StatusCodeError)
			s.Status().SetMessage(map[string]string{"23505": "duplicate key value"}[thrown])
		}
		if thrown != "" {
			e := s.Events().AppendEmpty()
			e.SetName("exception")
			e.Attributes().PutStr("exception.type", thrown)
		}
	}
	return all
}

// judged returns the facts of the spans of one trace, and checks that all readers give the same outcomes.
func (s *spans) judged(t *testing.T) []Facts {
	t.Helper()
	b, places := s.batch(t)
	byRow, err := ReadFacts(t.Context(), b)
	ends, endsErr := ReadOutcomes(t.Context(), plainBatch{b})
	raw, rawErr := (&ptrace.ProtoMarshaler{}).MarshalTraces(s.td)
	whole, traceErr := trace.AssembleFor(t.Context(), raw)
	if err := cmp.Or(err, endsErr, rawErr, traceErr); err != nil {
		t.Fatal(err)
	}
	facts := make([]Facts, len(places))
	for row, place := range places {
		facts[place] = byRow[row]
		if got := ends.At(row).Outcome(); got != byRow[row].Outcome() {
			t.Errorf("span %d is %s by ReadOutcomes, and %s by ReadFacts", place, got, byRow[row].Outcome())
		}
	}
	endings := EndingsOf(whole)
	for i := range whole.Spans {
		for _, span := range trace.DecodeSpans(whole, []int32{int32(i)}) {
			place := span.SpanID()[0] - 1
			if got := endings.Of(i, span).Outcome(); got != facts[place].Outcome() {
				t.Errorf("span %d is %s in its trace, and %s in a batch", place, got, facts[place].Outcome())
			}
		}
	}
	return facts
}

func isStray(f Facts) bool { return f.Has(GraphQLResolver) && f.Has(Failed) && !f.Has(Step) }

func TestOutcomesOfGraphQL(t *testing.T) {
	for name, tree := range map[string]string{
		"an unhandled error":                   "http=failed .op=failed ..field!TypeError=failed",
		"at any depth, in a list":              "http .work ..op=failed ...field=ok ....item=ok ....item!RangeError=failed",
		"a callee's refusal is passed on":      "http=refused .op=refused ..field!GraphQLError=refused ...call402",
		"an unhandled error after a refusal":   "http .op=failed ..field!TypeError ...call402",
		"a callee's failure is passed on":      "http .op=failed ..field!GraphQLError=failed ...call503 ...call200",
		"an address is taken":                  "http .op=refused ..field!GraphQLError ...insert!23505=failed",
		"a conflict is not handled":            "http .op=failed ..field!23505 ...insert!23505",
		"the database is down":                 "http .op=failed ..field!GraphQLError ...insert!ECONNREFUSED",
		"a retry is refused":                   "http .op=refused ..field!GraphQLError ...call503=failed ...call402",
		"a failed call is handled":             "http .op=ok ..field=ok ...call503=failed",
		"a failed step is handled":             "http .op=ok ..field=ok ...work!TypeError=failed",
		"bad input beside a handled failure":   "http .op=refused ..field ...call503 ..field!GraphQLError",
		"errors of both sides":                 "http .op=failed ..field!GraphQLError=refused ..field!TypeError=failed",
		"a framework's span of the resolver":   "http .op=refused ..field!GraphQLError ...work!GraphQLError=refused",
		"a hook marks every error":             "http .op!=refused ..field!GraphQLError",
		"a hook records an unhandled error":    "http=failed .op!GraphQLError=failed ..field!TypeError=failed",
		"a hook records the client's error":    "http .op!GraphQLError=refused ..field!GraphQLError",
		"an error without a type":              "http .serverOp!=failed",
		"without a type, after a refusal":      "http .serverOp!=refused ..field ...call402",
		"the server calls it the client's":     "http .spring=refused ..field!CardDeclined=refused ...call402",
		"resolvers beside the operation":       "http=refused .spring=refused .field!CardDeclined=refused ..call402",
		"a failed call beside the operation":   "http=failed .spring=failed .field ..call503",
		"an invalid document":                  "http=refused .validate!=refused",
		"resolvers may leave no spans":         "http=ok .berry=ok ..validate=ok",
		"one type, after a refusal":            "http=refused .envelop!graphql.execute.error=refused ..call402",
		"one type, without a call":             "http=failed .envelop!graphql.execute.error=failed",
		"the operation is given a code":        "http=refused .gqlgen400!=refused",
		"the carrier has the code":             "http400 .op=refused",
		"the answer cannot be sent":            "http500 .op=failed ..field=ok",
		"a page runs an operation":             "page404 .op=ok",
		"a page has an invalid document":       "page=ok .validate!=refused",
		"a batch":                              "http=failed .op=failed ..field!TypeError .op=ok ..field",
		"resolvers without an operation":       "http=failed .field!TypeError",
		"a subgraph's failure that is handled": "http .op=ok ..field ...call200 ....http .....op=failed ......field!TypeError",
		"an operation within another":          "http .op=failed ..op ...field!TypeError",
	} {
		t.Run(name, func(t *testing.T) {
			words := strings.Fields(tree)
			for i, facts := range treeOf(t, words).judged(t) {
				if _, want, isGiven := strings.Cut(words[i], "="); isGiven && string(facts.Outcome()) != want || isStray(facts) {
					t.Errorf("%s is %s, and stray: %t", words[i], facts.Outcome(), isStray(facts))
				}
			}
		})
	}
}

func TestOperationWithinAnotherIsNone(t *testing.T) {
	facts := treeOf(t, []string{"serverOp", ".op", "..call200", "...serverOp"}).judged(t)
	if !facts[0].Has(GraphQLOperation) || facts[1].Has(GraphQLOperation) || !facts[3].Has(GraphQLOperation) {
		t.Errorf("got %x", facts)
	}
}

func TestResolverWithoutItsRequestIsStray(t *testing.T) {
	if facts := treeOf(t, []string{"field", ".field!TypeError"}).judged(t); isStray(facts[0]) || !isStray(facts[1]) {
		t.Errorf("got %x", facts)
	}
}

func randomGraphQL(rng *rand.Rand) (words []string) {
	names := strings.Fields("http http400 http500 page404 op op serverOp spring field field field item validate work insert call200 call402 call503")
	errors := []string{"", "", "", "", "!", "!TypeError", "!GraphQLError", "!23505"}
	for depth := 0; len(words) < 12; depth = rng.IntN(depth + 2) {
		words = append(words, strings.Repeat(".", depth)+names[rng.IntN(len(names))]+errors[rng.IntN(len(errors))])
	}
	return words
}

func TestReadersAgreeOnGraphQL(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 300 {
		words := randomGraphQL(rng)
		if treeOf(t, words).judged(t); t.Failed() {
			t.Fatal(words)
		}
	}
}

// TestGraphQLResultsAreThoseOfTheirID is TestResultsAreThoseOfTheirID for the rules that see several spans. Blocks keep
// their counts while the ID stays, so a change of these rules needs a new operationsVersion.
func TestGraphQLResultsAreThoseOfTheirID(t *testing.T) {
	t.Cleanup(useDialects(nil))
	rng, results := rand.New(rand.NewPCG(9, 10)), sha256.New()
	for range 300 {
		fmt.Fprintln(results, treeOf(t, randomGraphQL(rng)).judged(t))
	}
	if got := fmt.Sprintf("%.8x", results.Sum(nil)); got != "1ad95f597e09b585" {
		t.Errorf("the facts have the digest %s", got)
	}
}
