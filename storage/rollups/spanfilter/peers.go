package spanfilter

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
)

// spanNames builds the conditions that a span names a peer as package rollups does. An empty name stands for any name.
type spanNames struct {
	prefix string // of the span's TraceQL fields
	// isPlain leaves out the attributes from which dialects read those of the conventions.
	isPlain bool
	// kind, unless it is unspecified, leaves out those of the dialects for other kinds.
	kind ptrace.SpanKind
}

func (scope spanNames) of(kind ptrace.SpanKind) spanNames {
	scope.kind = kind
	return scope
}

var (
	ownSpan    = spanNames{prefix: "span."}
	parentSpan = spanNames{prefix: "parent.span."}
)

func (scope spanNames) fields(list ...naming.Attribute) (out []string) {
	for _, f := range naming.FieldsOf(list...) {
		for _, key := range scope.keysFor(f.Key) {
			out = append(out, scope.prefix+semconv.Quoted(key))
		}
	}
	return out
}

func (scope spanNames) keysFor(key string) []string {
	if scope.isPlain {
		return []string{key}
	}
	keys := []string{key}
	isOtherKind := func(t dialect.Test) bool {
		return t.Field.Of == storage.OfKind && slices.Contains(t.Values, strconv.Itoa(int(scope.kind))) == t.Not
	}
	for d, m := range dialect.Current().Giving(storage.Field{Of: storage.OfSpan, Key: key}) {
		mayApply := scope.kind == ptrace.SpanKindUnspecified || !slices.ContainsFunc(d.When, isOtherKind)
		if mayApply && m.Key != "" && !slices.Contains(keys, m.Key) {
			keys = append(keys, m.Key)
		}
	}
	return keys
}

// first is the condition that the first of some attributes with a value passes a comparison.
func (scope spanNames) first(comparison string, list ...naming.Attribute) (out string) {
	for _, field := range slices.Backward(scope.fields(list...)) {
		if out == "" {
			out = field + comparison
		} else {
			out = anyOf(field+comparison, allOf(not(field+` != ""`), out))
		}
	}
	return out
}

// some is the condition that any of some attributes passes a comparison.
func (scope spanNames) some(comparison string, list ...naming.Attribute) string {
	terms := scope.fields(list...)
	for i := range terms {
		terms[i] += comparison
	}
	return anyOf(terms...)
}

func (scope spanNames) has(list ...naming.Attribute) string { return scope.some(` != ""`, list...) }

func (scope spanNames) named(name string, list ...naming.Attribute) string {
	if name == "" {
		return scope.has(list...)
	}
	return scope.first(" = "+strconv.Quote(name), list...)
}

func matches(pattern string) string { return " =~ " + strconv.Quote(pattern) }

func matchesWord(words ...string) string {
	words = slices.Clone(words)
	for i := range words {
		words[i] = regexp.QuoteMeta(words[i])
	}
	return matches("(?i)" + strings.Join(words, "|"))
}

// orElse is the condition that a span is named by an attribute or, if it lacks that, passes another test.
func (scope spanNames) orElse(name string, a naming.Attribute, otherwise string) string {
	return anyOf(scope.named(name, a), allOf(not(scope.has(a)), otherwise))
}

// hasPort is the condition that a span has a port, or for "" that it has none.
func (scope spanNames) hasPort(port string) string {
	if _, err := strconv.ParseUint(port, 10, 31); err != nil {
		return not(anyOf(scope.some(" >= 0", naming.Port), scope.has(naming.Port)))
	}
	return anyOf(scope.some(" = "+port, naming.Port), scope.some(" = "+strconv.Quote(port), naming.Port))
}

func (scope spanNames) namesExternal(name string) string {
	isAWS := scope.named(naming.AWSSystem, naming.RPCSystem)
	if name == "" {
		return anyOf(scope.has(naming.PeerService, naming.Address, naming.NetworkAddress), scope.some(matches(anyHost), naming.URLHost), scope.namesUpstream(""),
			allOf(isAWS, anyOf(scope.has(naming.RPCService), scope.some(matches(".+/.*"), naming.RPCMethod))))
	}
	host, port := naming.SplitPort(name)
	address := func(a naming.Attribute) string { return scope.named(name, a) }
	inURL := `\[?` + regexp.QuoteMeta(name) + `\]?(:[0-9]+)?`
	if naming.IsLocal(host) {
		inURL = `\[?` + regexp.QuoteMeta(name) + `\]?`
		address = func(a naming.Attribute) string {
			if port == "" {
				return allOf(scope.named(name, a), scope.hasPort(""))
			}
			return anyOf(scope.named(name, a), allOf(scope.named(strings.Trim(host, "[]"), a), scope.hasPort(port)))
		}
	}
	hasService := allOf(isAWS, anyOf(scope.has(naming.RPCService), scope.some(matches(".+/.*"), naming.RPCMethod)))
	return scope.orElse(name, naming.PeerService, anyOf(address(naming.Address), allOf(not(scope.has(naming.Address)), anyOf(
		allOf(isAWS, scope.orElse(name, naming.RPCService, scope.some(matches(regexp.QuoteMeta(name)+"/.*"), naming.RPCMethod))),
		allOf(not(hasService), scope.orUpstream(name, anyOf(
			scope.some(matches(beforeHost+inURL+afterHost), naming.URLHost),
			allOf(not(scope.some(matches(anyURL), naming.URLHost)), address(naming.NetworkAddress)))))))))
}

// orUpstream adds naming.PrefersUpstream to the condition that the URL or the socket of a span has a name.
func (scope spanNames) orUpstream(name, byURL string) string {
	forms := naming.ShortForms(name)
	for i := range forms {
		forms[i] = regexp.QuoteMeta(forms[i])
	}
	byUpstream := scope.namesUpstream(name)
	if shorter := forms[:len(forms)-1]; len(shorter) > 0 {
		byUpstream = allOf(byUpstream, not(scope.hasURLHost("("+strings.Join(shorter, "|")+")")))
	}
	extendsName := scope.some(matches(dialect.CalleePattern(regexp.QuoteMeta(name)+"[._-].*")), naming.Upstream)
	return anyOf(allOf(byURL, anyOf(not(scope.namesUpstream("")), extendsName)), byUpstream)
}

// hasURLHost takes a pattern for the host, and allows any port.
func (scope spanNames) hasURLHost(host string) string {
	return scope.some(matches(beforeHost+`\[?`+host+`\]?(:[0-9]+)?`+afterHost), naming.URLHost)
}

// namesUpstream is the condition that a proxy has chosen a callee.
func (scope spanNames) namesUpstream(name string) string {
	if name == "" {
		return scope.some(" !~ "+strconv.Quote(dialect.NoCalleePattern), naming.Upstream)
	}
	return scope.some(matches(dialect.CalleePattern(regexp.QuoteMeta(name))), naming.Upstream)
}

// orDataSource is the condition that the connection string or the URL of a span has a name or, if neither has any, that the
// span passes another test.
func (scope spanNames) orDataSource(name, otherwise string) string {
	if strings.ContainsAny(name, "/ ") || naming.IsLocalAddress(name) {
		return otherwise
	}
	hasHost := func(host string) string {
		return anyOf(scope.some(matches(naming.DataSourcePattern(host)), naming.DataSource), scope.hasURLHost(host))
	}
	hasAny := anyOf(scope.some(matches(naming.DataSourcePattern(naming.AnyHostPattern)), naming.DataSource), scope.some(matches(anyHost), naming.URLHost))
	return anyOf(hasHost(regexp.QuoteMeta(name)), allOf(otherwise, anyOf(not(hasAny), hasHost(naming.LocalPattern))))
}

// isDatabase also holds for caches.
func (scope spanNames) isDatabase() string { return scope.has(naming.Database, naming.DatabaseSystem) }

func (scope spanNames) namesDatabase(name string) string {
	if name == "" {
		return "true"
	}
	isCache := scope.some(matchesWord(naming.CacheSystems...), naming.DatabaseSystem)
	local := anyOf(scope.some(matches(naming.LocalPattern+"(:[0-9]+)?"), naming.Address),
		allOf(not(scope.has(naming.Address)), scope.some(matches(naming.LocalPattern), naming.NetworkAddress)))
	return scope.orElse(name, naming.PeerService, anyOf(
		allOf(not(local), scope.orElse(name, naming.Address, anyOf(
			allOf(not(isCache), scope.named(name, naming.Database)),
			allOf(anyOf(isCache, not(scope.has(naming.Database))), scope.orDataSource(name, scope.named(name, naming.DatabaseSystem)))))),
		allOf(local, scope.namesLocalDatabase(name, isCache))))
}

// namesLocalDatabase takes apart a name that databaseName has composed.
func (scope spanNames) namesLocalDatabase(name, isCache string) string {
	server, database, _ := strings.Cut(name, "/")
	system, port := naming.SplitPort(server)
	if system != naming.LocalDatabase(system, "", "") { // no local database has this spelling
		return "false"
	}
	terms := []string{scope.some(matchesWord(naming.Spellings(system)...), naming.DatabaseSystem), scope.named(database, naming.Database)}
	if system == "localhost" {
		terms[0] = not(scope.has(naming.DatabaseSystem))
		isCache = "false" // a cache has a system
	}
	if database == "" {
		terms[1] = anyOf(isCache, not(scope.has(naming.Database)))
	}
	inAddress := scope.some(matches(naming.LocalPattern+":[0-9]+"), naming.Address)
	hasPort := scope.hasPort(port)
	if usual := naming.DefaultPorts[system]; port == "" && usual != "" {
		port, hasPort = usual, anyOf(hasPort, scope.hasPort(usual))
	}
	at := allOf(not(inAddress), hasPort)
	if port != "" {
		at = anyOf(scope.some(matches(naming.LocalPattern+":"+port), naming.Address), at)
	}
	return allOf(append(terms, at)...)
}

// isMessaging is for CLIENT spans.
func (scope spanNames) isMessaging() string {
	scope = scope.of(ptrace.SpanKindClient)
	return anyOf(scope.has(naming.Template, naming.Destination), allOf(scope.has(naming.MessagingSystem), not(scope.has(naming.DatabaseSystem))))
}

// isQueueOrStore is a shorter form of isMessaging or isDatabase.
func (scope spanNames) isQueueOrStore() string {
	return scope.of(ptrace.SpanKindClient).has(naming.Template, naming.Destination, naming.MessagingSystem, naming.Database, naming.DatabaseSystem)
}

// namesQueue knows a queue that a dialect has named only in the span itself. Its consumers all have that name too.
func (scope spanNames) namesQueue(name string) string {
	if scope.isPlain || scope.prefix != ownSpan.prefix {
		return scope.hasQueueName(name)
	}
	return anyOf(append(derived.SystemTerms(name), scope.hasQueueName(name))...)
}

func (scope spanNames) hasQueueName(name string) string {
	if name == "" {
		return scope.has(slices.Concat([]naming.Attribute{naming.Template, naming.Destination, naming.RoutingKey}, naming.QueueFallbacks)...)
	}
	system, isTemporary := strings.CutSuffix(name, naming.Generated)
	if !isTemporary {
		return scope.orElse(name, naming.Template, anyOf(scope.some(" = "+strconv.Quote(name), naming.Destination),
			allOf(anyOf(not(scope.has(naming.Destination)), scope.fields(naming.Destination)[0]+" = "+strconv.Quote(naming.DefaultExchange)),
				scope.named(name, slices.Concat([]naming.Attribute{naming.RoutingKey}, naming.QueueFallbacks)...))))
	}
	ofSystem := not(scope.has(naming.MessagingSystem))
	if system != "" {
		ofSystem = scope.named(strings.TrimSuffix(system, " "), naming.MessagingSystem)
	}
	return scope.orElse(name, naming.Template, allOf(ofSystem, anyOf(scope.some(" = true", naming.Temporary), scope.some(matchesWord("true"), naming.Temporary),
		scope.some(matches(naming.GeneratedPattern), naming.Destination, naming.RoutingKey))))
}

// mayHaveTakenFrom matches a consumer that may link to a producer of a queue: it names no destination, or
// one that RabbitMQ has extended by the name of its queue.
func (scope spanNames) mayHaveTakenFrom(queue string) string {
	plain := spanNames{prefix: scope.prefix, isPlain: true}
	return anyOf(not(scope.has(naming.Template, naming.Destination)), plain.some(matches(regexp.QuoteMeta(queue)+":.*"), naming.Destination))
}

// does is the condition that a CLIENT span receives or processes messages, or also settles them.
func (scope spanNames) does(roles ...naming.Role) string {
	var words []string
	for _, r := range roles {
		words = append(words, naming.OperationWords[r]...)
	}
	method := scope.some(matches(".*Receive.*"), naming.RPCMethod)
	if slices.Contains(roles, naming.Settles) {
		method = allOf(scope.has(naming.RPCMethod), not(scope.some(matches(".*Send.*"), naming.RPCMethod)))
	}
	return anyOf(scope.some(matchesWord(words...), naming.Operation), allOf(scope.some(matches("(?i).*sqs"), naming.MessagingSystem), method))
}
