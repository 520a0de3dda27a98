package rollups

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// spanNames builds the conditions that a span names a peer as peerOf does. It is the scope of the span's
// TraceQL fields. An empty name stands for any name.
type spanNames string

const ownSpan, parentSpan spanNames = "span.", "parent.span."

func (scope spanNames) fields(list ...attribute) (out []string) {
	for _, f := range fieldsOf(list...) {
		out = append(out, string(scope)+f.Key)
	}
	return out
}

// first is the condition that the first of some attributes with a value passes a comparison.
func (scope spanNames) first(comparison string, list ...attribute) (out string) {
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
func (scope spanNames) some(comparison string, list ...attribute) string {
	terms := scope.fields(list...)
	for i := range terms {
		terms[i] += comparison
	}
	return anyOf(terms...)
}

func (scope spanNames) has(list ...attribute) string { return scope.some(` != ""`, list...) }

func (scope spanNames) named(name string, list ...attribute) string {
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
func (scope spanNames) orElse(name string, a attribute, otherwise string) string {
	return anyOf(scope.named(name, a), allOf(not(scope.has(a)), otherwise))
}

// hasPort is the condition that a span has a port, or for "" that it has none.
func (scope spanNames) hasPort(port string) string {
	if _, err := strconv.ParseUint(port, 10, 31); err != nil {
		return not(anyOf(scope.some(" >= 0", attrPort), scope.has(attrPort)))
	}
	return anyOf(scope.some(" = "+port, attrPort), scope.some(" = "+strconv.Quote(port), attrPort))
}

func (scope spanNames) namesExternal(name string) string {
	isAWS := scope.named(awsSystem, attrRPCSystem)
	if name == "" {
		return anyOf(scope.has(attrPeerService, attrAddress, attrNetworkAddress), scope.some(matches(`[^/?#]*://[^/?#].*`), attrURLHost),
			allOf(isAWS, anyOf(scope.has(attrRPCService), scope.some(matches(".+/.*"), attrRPCMethod))))
	}
	host, port := splitPort(name)
	address := func(a attribute) string { return scope.named(name, a) }
	inURL := `\[?` + regexp.QuoteMeta(name) + `\]?(:[0-9]+)?`
	if isLocal(host) {
		inURL = `\[?` + regexp.QuoteMeta(name) + `\]?`
		address = func(a attribute) string {
			if port == "" {
				return allOf(scope.named(name, a), scope.hasPort(""))
			}
			return anyOf(scope.named(name, a), allOf(scope.named(strings.Trim(host, "[]"), a), scope.hasPort(port)))
		}
	}
	hasService := allOf(isAWS, anyOf(scope.has(attrRPCService), scope.some(matches(".+/.*"), attrRPCMethod)))
	return scope.orElse(name, attrPeerService, anyOf(address(attrAddress), allOf(not(scope.has(attrAddress)), anyOf(
		allOf(isAWS, scope.orElse(name, attrRPCService, scope.some(matches(regexp.QuoteMeta(name)+"/.*"), attrRPCMethod))),
		allOf(not(hasService), anyOf(
			scope.some(matches(`(?is)[^/?#]*://([^/?#]*@)?`+inURL+`([/?#].*)?`), attrURLHost),
			allOf(not(scope.some(matches(`[^/?#]*://.*`), attrURLHost)), address(attrNetworkAddress))))))))
}

// isDatabase also holds for caches.
func (scope spanNames) isDatabase() string { return scope.has(attrDatabase, attrDatabaseSystem) }

func (scope spanNames) namesDatabase(name string) string {
	if name == "" {
		return "true"
	}
	isCache := scope.some(matchesWord(cacheSystems...), attrDatabaseSystem)
	local := anyOf(scope.some(matches(localPattern+"(:[0-9]+)?"), attrAddress),
		allOf(not(scope.has(attrAddress)), scope.some(matches(localPattern), attrNetworkAddress)))
	return scope.orElse(name, attrPeerService, anyOf(
		allOf(not(local), scope.orElse(name, attrAddress, anyOf(
			allOf(isCache, scope.some(" = "+strconv.Quote(name), attrDatabaseSystem)),
			allOf(not(isCache), scope.named(name, attrDatabase, attrDatabaseSystem))))),
		allOf(local, scope.namesLocalDatabase(name, isCache))))
}

// namesLocalDatabase takes apart a name that databaseName has composed.
func (scope spanNames) namesLocalDatabase(name, isCache string) string {
	server, database, _ := strings.Cut(name, "/")
	system, port := splitPort(server)
	if system != strings.ToLower(system) {
		return "false"
	}
	terms := []string{scope.some(matchesWord(system), attrDatabaseSystem), scope.named(database, attrDatabase)}
	if system == "localhost" {
		terms[0] = not(scope.has(attrDatabaseSystem))
	}
	if database == "" {
		terms[1] = anyOf(isCache, not(scope.has(attrDatabase)))
	}
	inAddress := scope.some(matches(localPattern+":[0-9]+"), attrAddress)
	at := func(port string) string {
		return anyOf(scope.some(matches(localPattern+":"+port), attrAddress), allOf(not(inAddress), scope.hasPort(port)))
	}
	if port != "" {
		return allOf(append(terms, at(port))...)
	}
	if usual := defaultPorts[system]; usual != "" {
		return allOf(append(terms, anyOf(at(""), at(usual)))...)
	}
	return allOf(append(terms, at(""))...)
}

func (scope spanNames) isMessaging() string {
	return anyOf(scope.has(attrTemplate, attrDestination), allOf(scope.has(attrMessagingSystem), not(scope.has(attrDatabaseSystem))))
}

func (scope spanNames) namesQueue(name string) string {
	if name == "" {
		return scope.has(slices.Concat([]attribute{attrTemplate, attrDestination, attrRoutingKey}, queueFallbacks)...)
	}
	system, isTemporary := strings.CutSuffix(name, generated)
	if !isTemporary {
		return scope.orElse(name, attrTemplate, anyOf(scope.some(" = "+strconv.Quote(name), attrDestination),
			allOf(anyOf(not(scope.has(attrDestination)), scope.fields(attrDestination)[0]+" = "+strconv.Quote(defaultExchange)),
				scope.named(name, slices.Concat([]attribute{attrRoutingKey}, queueFallbacks)...))))
	}
	ofSystem := not(scope.has(attrMessagingSystem))
	if system != "" {
		ofSystem = scope.named(strings.TrimSuffix(system, " "), attrMessagingSystem)
	}
	return scope.orElse(name, attrTemplate, allOf(ofSystem, anyOf(scope.some(" = true", attrTemporary), scope.some(matchesWord("true"), attrTemporary),
		scope.some(matches(generatedPattern), attrDestination, attrRoutingKey))))
}

// mayHaveTakenFrom matches a consumer that may link to a producer of a queue: it names no destination, or
// one that RabbitMQ has extended by the name of its queue.
func (scope spanNames) mayHaveTakenFrom(queue string) string {
	return anyOf(not(scope.has(attrTemplate, attrDestination)), scope.some(matches(regexp.QuoteMeta(queue)+":.*"), attrDestination))
}

// does is the condition that a CLIENT span receives or processes messages, or also settles them.
func (scope spanNames) does(roles ...role) string {
	var words []string
	for _, r := range roles {
		words = append(words, operationWords[r]...)
	}
	method := scope.some(matches(".*Receive.*"), attrRPCMethod)
	if slices.Contains(roles, settles) {
		method = allOf(scope.has(attrRPCMethod), not(scope.some(matches(".*Send.*"), attrRPCMethod)))
	}
	return anyOf(scope.some(matchesWord(words...), attrOperation), allOf(scope.some(matches("(?i).*sqs"), attrMessagingSystem), method))
}
