package dialect

import "slices"

// The values of Blame.
const (
	// Unhandled is an error of the server, whatever has led to it.
	Unhandled = "unhandled"
	// Deliberate is an error that the application has made for its client, or one in the client's document.
	Deliberate = "deliberate"
	// Unclear is an error that may be either.
	Unclear = "unclear"
	// Conflict is the error of a call whose data exists already. It is no sign of an outage.
	Conflict = "conflict"
)

const (
	apollo       = "apollo-traefik"
	envelop      = "https://github.com/graphql-hive/envelop/tree/main/packages/plugins/opentelemetry"
	graphGophers = "https://github.com/graph-gophers/graphql-go/tree/main/trace/otel"
	graphQLAgent = "spring-graphql-agent"
	hiveGateway  = "https://github.com/graphql-hive/gateway/tree/main/packages/plugins/opentelemetry"
	hotChocolate = "https://github.com/ChilliCream/graphql-platform/tree/main/src/HotChocolate/Diagnostics"

	fieldPath     = "graphql.field.path"
	operationName = "graphql.operation.name"
	springOutcome = "graphql.outcome"
)

var graphQL = slices.Concat(graphQLSpans, graphQLErrors)

// graphQLSpans say which spans are operations and resolvers, and which of them have an error.
var graphQLSpans = []Dialect{
	{
		Library: "Envelop has its own attributes for a GraphQL operation", Shown: envelop,
		When:  []Test{has("graphql.execute.operationType")},
		Means: []Meaning{is(Executes)},
	},
	{
		Library: "SmallRye has its own attributes for a GraphQL operation",
		Shown:   "https://github.com/smallrye/smallrye-graphql",
		When:    []Test{has("graphql.executionId"), named("GraphQL", "GraphQL:*")},
		Means:   []Meaning{is(Executes)},
	},
	{
		Library: "graph-gophers gives all GraphQL operations one name", Shown: graphGophers,
		When:  []Test{has("graphql.query"), named("GraphQL Request")},
		Means: []Meaning{is(Executes), reads(operationName, "graphql.operationName")},
	},
	{
		Library: "graph-gophers has only the name of a resolver's field", Shown: graphGophers,
		When:  []Test{has("graphql.field"), has("graphql.type")},
		Means: []Meaning{reads(fieldPath, "graphql.field")},
	},
	{
		Library: "Ariadne records the error of an asynchronous resolver below the span of its field",
		Shown:   "https://github.com/mirumee/ariadne/blob/main/ariadne/contrib/tracing/opentelemetry.py",
		When:    []Test{named("await result"), scope("ariadne"), isError},
		Means:   []Meaning{sets(fieldPath, "result")},
	},
	{
		Library: "Pothos records a resolver's error without a status",
		Shown:   "https://github.com/hayes/pothos/tree/main/packages/tracing-opentelemetry",
		When:    []Test{named("graphql.resolve"), not(libraryScopes), event("exception")},
		Means:   []Meaning{asError},
	},
	{
		Library: "The GraphQL instrumentations of Node and Ruby give no status to a document that is rejected", Shown: apollo,
		When:  []Test{named("graphql.parse", "graphql.validate"), event("exception", "graphql.validation.error")},
		Means: []Meaning{asError},
	},
	{
		Library: "Spring for GraphQL has the errors of an operation in an attribute", Shown: "spring-graphql",
		When:  []Test{has(springOutcome, "INTERNAL_ERROR", "REQUEST_ERROR")},
		Means: []Meaning{asError},
	},
	{
		Library: "Spring for GraphQL has a placeholder for an operation without a name", Shown: "spring-graphql",
		When:  []Test{has(springOutcome), named("graphql *"), has(operationName, "query")},
		Means: []Meaning{sets(operationName, "")},
	},
}

// graphQLErrors give Blame. The first row that matches decides, so a library's errors of the server come before its others.
var graphQLErrors = []Dialect{
	{
		Library: "Drivers mark a statement that violates a unique key like any other error", Shown: "prisma-pg",
		When:  []Test{isClient, message("*duplicate key*", "*Duplicate entry*", "*UNIQUE constraint failed*")},
		Means: []Meaning{blames(Conflict)},
	},
	{
		Library: "Spring for GraphQL names an unhandled error", Shown: "spring-graphql",
		When:  []Test{has(springOutcome, "INTERNAL_ERROR")},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "Spring for GraphQL calls a null in a non-null field the request's error", Shown: "spring-graphql",
		When:  []Test{has(springOutcome, "REQUEST_ERROR"), event("*was declared as a non null type*")},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "Spring for GraphQL calls every handled error the request's", Shown: "spring-graphql",
		When:  []Test{has(springOutcome, "REQUEST_ERROR")},
		Means: []Meaning{blames(Deliberate)},
	},
	{
		Library: "The Java agent has the classification of a GraphQL error as its type: that of the server", Shown: graphQLAgent,
		When: []Test{scope("io.opentelemetry.graphql-java*"), thrown(
			"DataFetchingException", "NullValueInNonNullableField", "ExecutionAborted", "INTERNAL*", "UNAVAILABLE", "UNKNOWN",
		)},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "The Java agent has the classification of a GraphQL error as its type: any other", Shown: graphQLAgent,
		When:  []Test{scope("io.opentelemetry.graphql-java*"), not(has(fieldPath)), thrown("*")},
		Means: []Meaning{blames(Deliberate)},
	},
	{
		Library: "gqlgen has a message of its own for a panic and for a null in a non-null field", Shown: "gqlgen",
		When:  []Test{has("gql.resolver.hasError"), message("*internal system error*", "*which the schema does not allow*", "*null for non-null field*")},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "gqlgen gives all other errors one type", Shown: "gqlgen",
		When:  []Test{has("gql.resolver.hasError")},
		Means: []Meaning{blames(Unclear)},
	},
	{
		Library: "graph-gophers has a message of its own for a panic and for a null in a non-null field", Shown: graphGophers,
		When:  []Test{scope("graphql-go"), message("*panic occurred*", "*got nil for non-null*")},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "Envelop has the errors of a result as JSON: a code of the server", Shown: envelop,
		When:  []Test{has("graphql.execute.operationType"), thrownWith(`*"code":"INTERNAL_SERVER_ERROR"*`)},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "Envelop has the errors of a result as JSON: the words of the executor, of JavaScript or of a masked error", Shown: envelop,
		When: []Test{has("graphql.execute.operationType"), thrownWith(
			"*Cannot return null for non-nullable*", "*Cannot read properties of *", "*Cannot set properties of *", "*Cannot destructure *",
			`* is not a function"*`, `* is not defined"*`, `* is not iterable*`, `*"Unexpected error."*`,
		)},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "Envelop has the errors of a result as JSON: any other code, or a variable that does not fit", Shown: envelop,
		When:  []Test{has("graphql.execute.operationType"), thrownWith(`*"code":*`, `[{"message":"Variable \"$*`)},
		Means: []Meaning{blames(Deliberate)},
	},
	{
		Library: "Envelop gives all other errors one type", Shown: envelop,
		When:  []Test{has("graphql.execute.operationType"), thrown("graphql.execute.error")},
		Means: []Meaning{blames(Unclear)},
	},
	{
		Library: "Hive Gateway lists the codes of the errors: one of the server", Shown: hiveGateway,
		When:  []Test{has("hive.graphql.error.codes", "INTERNAL_SERVER_ERROR", "DOWNSTREAM_SERVICE_ERROR")},
		Means: []Meaning{blames(Unhandled)},
	},
	{
		Library: "Hive Gateway lists the codes of the errors: any other", Shown: hiveGateway,
		When:  []Test{has("hive.graphql.error.codes", "*")},
		Means: []Meaning{blames(Deliberate)},
	},
	{
		Library: "Hive Gateway records every error as a GraphQLError", Shown: hiveGateway,
		When:  []Test{has("hive.graphql.error.count")},
		Means: []Meaning{blames(Unclear)},
	},
	{
		Library: "Hot Chocolate records an exception only for an unhandled error, except for a null in a non-null field", Shown: hotChocolate,
		When:  []Test{scope("HotChocolate.Diagnostics"), has(errorType), not(has(errorType, "HC0018")), not(thrown("*"))},
		Means: []Meaning{blames(Deliberate)},
	},
	{
		Library: "GraphQL.NET marks an operation only for an unhandled error",
		Shown:   "https://github.com/graphql-dotnet/graphql-dotnet/tree/master/src/GraphQL/Telemetry",
		When:    []Test{scope("GraphQL"), isError},
		Means:   []Meaning{blames(Unhandled)},
	},
	{
		// A hook that records the errors of a result would otherwise turn every outage into a refusal.
		Library: "The result of an operation wraps every error in a GraphQLError",
		Shown:   "https://github.com/graphql/graphql-js/blob/16.x.x/src/error/locatedError.ts",
		When:    []Test{has("graphql.operation.type"), not(has(fieldPath)), thrown("*GraphQLError")},
		Means:   []Meaning{blames(Unclear)},
	},
	{
		Library: "A resolver raises the GraphQL library's own error for its client", Shown: apollo,
		When:  []Test{thrown("*GraphQLError", "*GraphQLException", "GraphQL::ExecutionError", "UserInputError", "AuthenticationError", "ForbiddenError")},
		Means: []Meaning{blames(Deliberate)},
	},
	{
		Library: "A resolver of NestJS raises an HTTP exception for its client",
		Shown:   "https://github.com/nestjs/nest/tree/master/packages/common/exceptions",
		When: []Test{language("nodejs"), thrown(
			"HttpException", "BadRequestException", "UnauthorizedException", "ForbiddenException", "NotFoundException",
			"ConflictException", "GoneException", "UnprocessableEntityException", "ThrottlerException",
		)},
		Means: []Meaning{blames(Deliberate)},
	},
	{
		Library: "Any other exception that leaves a resolver is unhandled", Shown: apollo,
		When:  []Test{thrown("*")},
		Means: []Meaning{blames(Unhandled)},
	},
}

func blames(whom string) Meaning { return Meaning{Field: Blame, Value: text(whom)} }
