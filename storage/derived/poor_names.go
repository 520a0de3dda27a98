package derived

import (
	"cmp"
	"slices"
	"strings"
)

// attribute is a span attribute that can improve a poor name, or declares a part of a name constant.
type attribute uint8

// The attributes of OpenTelemetry's semantic conventions. Where a key was renamed, the older keys follow
// the current one.
const (
	httpRoute attribute = iota
	urlTemplate
	httpMethod
	oldHTTPMethod
	rpcService
	rpcMethod
	graphqlName
	graphqlType
	dbSummary
	dbOperation
	oldDBOperation
	dbCollection
	oldSQLTable
	oldMongoCollection
	oldCassandraTable
	dbProcedure
	destinationTemplate
	destinationName
	oldDestinationName
	messagingOperation
	oldMessagingOperation
	isTemporary
	oldIsTemporary
	isAnonymous

	// These declare constants, or have the selectors of a conventional route.
	responseModel
	requestModel
	openInferenceModel
	toolName
	agentName
	urlPath
	oldURLPath

	attributes
)

var attributeKeys = [attributes]string{
	httpRoute: "http.route", urlTemplate: "url.template", httpMethod: "http.request.method", oldHTTPMethod: "http.method",
	rpcService: "rpc.service", rpcMethod: "rpc.method",
	graphqlName: "graphql.operation.name", graphqlType: "graphql.operation.type",
	dbSummary: "db.query.summary", dbOperation: "db.operation.name", oldDBOperation: "db.operation",
	dbCollection: "db.collection.name", oldSQLTable: "db.sql.table", oldMongoCollection: "db.mongodb.collection",
	oldCassandraTable: "db.cassandra.table", dbProcedure: "db.stored_procedure.name",
	destinationTemplate: "messaging.destination.template", destinationName: "messaging.destination.name",
	oldDestinationName: "messaging.destination", messagingOperation: "messaging.operation.name",
	oldMessagingOperation: "messaging.operation", isTemporary: "messaging.destination.temporary",
	oldIsTemporary: "messaging.temp_destination", isAnonymous: "messaging.destination.anonymous",
	responseModel: "gen_ai.response.model", requestModel: "gen_ai.request.model", openInferenceModel: "llm.model_name",
	toolName: "gen_ai.tool.name", agentName: "gen_ai.agent.name", urlPath: "url.path", oldURLPath: "http.target",
}

// flag returns the text for a boolean value of the attribute.
func (a attribute) flag(value bool) string {
	if value && a >= isTemporary && a <= isAnonymous {
		return "true"
	}
	return ""
}

// getter returns an attribute of a span, or "" if it is missing or not a text.
type getter func(attribute) string

// first returns the first attribute in the range [from, to] that the span has.
func (get getter) first(from, to attribute) string {
	for a := from; a <= to; a++ {
		if v := get(a); v != "" {
			return v
		}
	}
	return ""
}

// nameClass says which attributes may improve a span name.
type nameClass uint8

const (
	unclassified nameClass = iota
	good
	meaningless  // "", "unknown", "HTTP"
	bareMethod   // "GET", "HTTP POST"
	bareVerb     // "SELECT", "query", "publish"
	rawPath      // "GET /users/alice"
	statement    // "SELECT * FROM users WHERE id = 7"
	destination  // "send inbox.alice", "inbox.alice receive"
	conventional // "GET {controller=Home}/{action=Index}/{id?}"
	execution    // "graphql.execute"
)

// bareNames has the poor names that say at most what kind of call a span is, in lower case.
var bareNames = func() map[string]nameClass {
	m := map[string]nameClass{"": meaningless}
	for class, list := range map[nameClass]string{
		meaningless: "unknown,<unknown>,unnamed,<unnamed>,span,request,http,https,http request,http.request,http.client,http.server,fetch,rpc,grpc",
		bareVerb: "select,insert,update,upsert,merge,call,exec,execute,find,aggregate,batch,query,db.query,sql.query,db,sql," +
			"postgresql,mysql,mariadb,mssql,sqlite,oracle,mongodb,cassandra," +
			"mutation,subscription,graphql,graphql operation,graphql request," + messagingVerbs,
	} {
		for name := range strings.SplitSeq(list, ",") {
			m[name] = class
		}
	}
	return m
}()

const (
	messagingVerbs  = "publish,send,produce,create,receive,poll,consume,deliver,process,settle,ack,nack"
	longestBareName = len("graphql operation")
)

var messagingVerbList = strings.Split(messagingVerbs, ",")

func isMessagingVerb(word string) bool { return slices.Contains(messagingVerbList, word) }

func (w *rewriter) classify(name string) nameClass {
	if isConventional(name) {
		return conventional
	}
	if isUnnamedExecution(name) {
		return execution
	}
	method, rest := cutMethod(name)
	switch {
	case method != "" && rest == "":
		return bareMethod
	case isPath(rest):
		if isTemplate(rest) {
			return good
		}
		return rawPath
	}
	if trimmed := strings.TrimSpace(name); len(trimmed) <= longestBareName {
		var lower [longestBareName]byte
		for i := range len(trimmed) {
			lower[i] = toLower(trimmed[i])
		}
		if class, ok := bareNames[string(lower[:len(trimmed)])]; ok {
			return class
		}
	}
	if isSQL(name) {
		if !w.hasLiterals(name) {
			return good
		}
		return statement
	}
	if a, b, ok := strings.Cut(name, " "); ok && !strings.Contains(b, " ") && (isMessagingVerb(a) || isMessagingVerb(b)) {
		return destination
	}
	return good
}

// isUnnamedExecution reports whether a GraphQL server gives a name to the spans of different operations.
func isUnnamedExecution(name string) bool {
	const start = "graphql "
	return executionNames.has(name) || beginsWith(name, start) && operationTypes.has(name[len(start):])
}

var httpMethods = []string{"GET", "POST", "PUT", "DELETE", "PATCH", "HEAD", "OPTIONS", "CONNECT", "TRACE"}

// cutMethod splits a name such as "HTTP GET /a" into the HTTP method, in upper case, and the rest. Without
// a method, rest is the name. Zipkin's clients send methods in lower case.
func cutMethod(name string) (method, rest string) {
	rest = strings.TrimPrefix(strings.TrimPrefix(name, "HTTP "), "HTTPS ")
	for _, m := range httpMethods {
		if n := len(m); len(rest) >= n && (len(rest) == n || rest[n] == ' ') && strings.EqualFold(rest[:n], m) {
			return m, rest[min(len(rest), n+1):]
		}
	}
	return "", name
}

func isPath(s string) bool {
	return strings.HasPrefix(s, "/") && !strings.HasPrefix(s, "/* ") || strings.HasPrefix(s, "http://") || strings.HasPrefix(s, "https://")
}

// isTemplate reports whether a text has a path with a placeholder, in the syntax of any common router.
func isTemplate(s string) bool {
	for i := strings.IndexByte(s, '/') + 1; i > 0 && i < len(s); i++ {
		if isAlnum(s[i]) { // the branches of the switch are unpredictable in a random ID
			continue
		}
		switch s[i] {
		case '{', '<':
			return true
		case ':', '[', '*', '(':
			if s[i-1] == '/' {
				return true
			}
		case '?':
			return false
		}
	}
	return false
}

// improve returns a better text than a poor name, or nil if the attributes give none. The result is valid
// until the next call.
func (w *rewriter) improve(name string, class nameClass, get getter) []byte {
	switch class {
	case meaningless, bareMethod:
		method, _ := cutMethod(name)
		if route := get.first(httpRoute, urlTemplate); route != "" {
			if better := w.ofCallBehind(route, method, get); better != nil {
				return better
			}
			return w.withRoute(method, route, get)
		}
		if better := w.ofCall(method, get); better != nil || class == bareMethod {
			return better
		}
		if method = get.first(httpMethod, oldHTTPMethod); method != "" {
			return w.join(method, " ", "")
		}
		return w.join(get.first(dbOperation, oldDBOperation), " ", "")
	case bareVerb:
		return w.ofCall(name, get)
	case rawPath:
		return w.ofPath(name, get)
	case conventional:
		return w.withSelectors(name, get)
	case execution:
		if own := get(graphqlName); own != "" {
			return w.join(get(graphqlType), " ", own)
		}
	case statement:
		return w.ofQuery("", get)
	case destination:
		return w.withDestination(name, get)
	}
	return nil
}

// ofPath returns a better text than a name with a raw path, or nil.
func (w *rewriter) ofPath(name string, get getter) []byte {
	method, path := cutMethod(name)
	route := get.first(httpRoute, urlTemplate)
	// A route without a placeholder, or one that matches every path, says less than the name.
	if !isTemplate(route) || strings.Trim(route, "/*") == "" || strings.HasSuffix(path, route) {
		return nil
	}
	if broad := w.broadRoute(route); broad != nil && !isFile(path) {
		return w.withVariables(method, path, broad)
	}
	return w.withRoute(method, route, get)
}

// ofCallBehind returns the name of the call that a broad route has served, such as an RPC, or nil.
func (w *rewriter) ofCallBehind(route, method string, get getter) []byte {
	if w.broadRoute(route) == nil {
		return nil
	}
	return w.ofCall(method, get)
}

// join returns two texts with a separator between them, unless one is empty. It returns nil if both are.
func (w *rewriter) join(a, separator, b string) []byte {
	if a == "" || b == "" {
		separator = ""
	}
	if w.improved = append(append(append(w.improved[:0], a...), separator...), b...); len(w.improved) == 0 {
		return nil
	}
	return w.improved
}

func (w *rewriter) withRoute(method, route string, get getter) []byte {
	if own, rest := cutMethod(route); own != "" { // the patterns of Go's ServeMux include the method
		return w.join(own, " ", rest)
	}
	if method == "" {
		method = get.first(httpMethod, oldHTTPMethod)
	}
	return w.join(method, " ", route)
}

// ofCall returns the name that the conventions give to an RPC, a GraphQL operation, a database call or a
// message. verb is used if no attribute names the action.
func (w *rewriter) ofCall(verb string, get getter) []byte {
	if method := get(rpcMethod); method != "" {
		if strings.Contains(method, "/") { // newer conventions include the service
			return w.join(method, "", "")
		}
		return w.join(get(rpcService), "/", method)
	}
	if name := get(graphqlName); name != "" {
		return w.join(cmp.Or(get(graphqlType), verb), " ", name)
	}
	if better := w.ofQuery(verb, get); better != nil {
		return better
	}
	if to := cmp.Or(stableDestination(get), get.first(destinationName, oldDestinationName)); to != "" {
		return w.join(cmp.Or(get.first(messagingOperation, oldMessagingOperation), verb), " ", to)
	}
	return nil
}

func (w *rewriter) ofQuery(verb string, get getter) []byte {
	if summary := get(dbSummary); summary != "" {
		return w.join(summary, "", "")
	}
	if target := get.first(dbCollection, dbProcedure); target != "" {
		if verb = cmp.Or(get.first(dbOperation, oldDBOperation), verb); verb != "" {
			return w.join(verb, " ", target)
		}
	}
	return nil
}

// withDestination replaces the destination in a name such as "send inbox.alice".
func (w *rewriter) withDestination(name string, get getter) []byte {
	stable := stableDestination(get)
	if stable == "" {
		return nil
	}
	a, b, _ := strings.Cut(name, " ")
	switch actual := get.first(destinationName, oldDestinationName); {
	case isMessagingVerb(a) && (actual == "" || actual == b):
		return w.join(a, " ", stable)
	case isMessagingVerb(b) && (actual == "" || actual == a):
		return w.join(stable, " ", b)
	}
	return nil
}

// stableDestination returns what stands for a destination whose name changes, or "".
func stableDestination(get getter) string {
	switch template := get(destinationTemplate); {
	case template != "":
		return template
	case get(isTemporary) == "true" || get(oldIsTemporary) == "true":
		return "(temporary)"
	case get(isAnonymous) == "true":
		return "(anonymous)"
	}
	return ""
}
