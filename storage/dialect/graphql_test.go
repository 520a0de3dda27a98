package dialect

const (
	envelopOperation = "Server mutation.Pay | graphql.execute.operationType=mutation | error:"
	gophersOperation = "Internal GraphQL Request | scope: graphql-go | graphql.query={a}"
	springOperation  = "Internal graphql mutation | graphql.outcome=REQUEST_ERROR"
	agentOperation   = "Internal mutation | scope: io.opentelemetry.graphql-java-20.0 | error:"
	gqlgenOperation  = "Server Pay | gql.request.query={a} | gql.resolver.hasError=true"
	hiveExecution    = "Internal graphql.execute | hive.graphql.error.count=1 | event.exception.type=GraphQLError"
	chocolateRequest = "Internal mutation | scope: HotChocolate.Diagnostics | error.type=CARD_DECLINED"
	failedResolver   = "Internal graphql.resolve pay | language: nodejs | graphql.field.path=pay | error:"
)

var _ = cases(
	rowCase{
		row:     "Envelop has its own",
		matches: []string{envelopOperation},
		misses:  []string{"Internal Mutation.pay | graphql.resolver.fieldName=pay"},
	},
	rowCase{
		row:     "SmallRye",
		matches: []string{"Internal GraphQL:Pay | graphql.executionId=1", "Internal GraphQL | graphql.executionId=1"},
		misses:  []string{"Internal Shop.pay | graphql.executionId=1"},
	},
	rowCase{
		row:     "graph-gophers gives all",
		matches: []string{gophersOperation + " | graphql.operationName=Pay"},
		misses:  []string{gophersOperation + " | name: GraphQL Validate"},
	},
	rowCase{
		row:     "graph-gophers has only",
		matches: []string{"Internal Field: GraphQL field: Query.cart | graphql.type=Query | graphql.field=cart"},
		misses:  []string{"Internal authorize | graphql.field=cart"},
	},
	rowCase{
		row:     "Ariadne",
		matches: []string{"Internal await result | scope: ariadne | error: TypeError"},
		misses:  []string{"Internal await result | scope: ariadne"},
	},
	rowCase{
		row:     "Pothos",
		matches: []string{"Internal graphql.resolve | scope: shop | event: exception"},
		misses:  []string{"Internal graphql.resolve | scope: @opentelemetry/instrumentation-graphql | event: exception"},
	},
	rowCase{
		row:     "The GraphQL instrumentations of Node and Ruby",
		matches: []string{"Internal graphql.parse | event: exception", "Internal graphql.validate | event: graphql.validation.error"},
		misses:  []string{"Internal graphql.validate | event: the query costs 12", "Internal graphql.validateSchema | event: exception"},
	},
	rowCase{
		row:     "Spring for GraphQL has the errors",
		matches: []string{springOperation},
		misses:  []string{springOperation + " | graphql.outcome=SUCCESS"},
	},
	rowCase{
		row:     "Spring for GraphQL has a placeholder",
		matches: []string{springOperation + " | graphql.operation.name=query"},
		misses:  []string{springOperation + " | graphql.operation.name=Pay"},
	},
	rowCase{
		row:     "Drivers mark",
		matches: []string{`Client INSERT | error: duplicate key value violates unique constraint "users_email_key"`},
		misses:  []string{"Client INSERT | error: connection refused", failedResolver + " duplicate key value"},
	},
	rowCase{
		row:     "Spring for GraphQL names",
		matches: []string{springOperation + " | graphql.outcome=INTERNAL_ERROR"},
		misses:  []string{springOperation},
	},
	rowCase{
		row:     "Spring for GraphQL calls a null",
		matches: []string{springOperation + " | event: The field at path '/cart/id' was declared as a non null type, but"},
		misses:  []string{springOperation + " | event: card declined"},
	},
	rowCase{
		row:     "Spring for GraphQL calls every",
		matches: []string{springOperation + " | event: card declined"},
		misses:  []string{"Internal graphql field pay | graphql.outcome=ERROR"},
	},
	rowCase{
		row: "The Java agent has the classification of a GraphQL error as its type: that",
		matches: []string{
			agentOperation + " | event.exception.type=DataFetchingException",
			agentOperation + " | event.exception.type=BAD_REQUEST | event.exception.type=INTERNAL_ERROR",
		},
		misses: []string{agentOperation + " | event.exception.type=ValidationError"},
	},
	rowCase{
		row:     "The Java agent has the classification of a GraphQL error as its type: any",
		matches: []string{agentOperation + " | event.exception.type=NOT_FOUND"},
		misses:  []string{agentOperation + " | graphql.field.path=/pay | event.exception.type=java.lang.IllegalStateException"},
	},
	rowCase{
		row:     "gqlgen has a message",
		matches: []string{gqlgenOperation + " | error: input: pay internal system error"},
		misses:  []string{gqlgenOperation + " | error: input: pay card declined"},
	},
	rowCase{
		row:     "gqlgen gives",
		matches: []string{gqlgenOperation + " | event.exception.type=*errors.errorString"},
		misses:  []string{"Server Pay | gql.request.query={a}"},
	},
	rowCase{
		row:     "graph-gophers has a message",
		matches: []string{gophersOperation + " | error: graphql: panic occurred: index out of range"},
		misses:  []string{gophersOperation + " | error: graphql: card declined"},
	},
	rowCase{
		row:     "Envelop has the errors of a result as JSON: a code",
		matches: []string{envelopOperation + ` | event.exception.message=[{"message":"a","extensions":{"code":"INTERNAL_SERVER_ERROR"}}]`},
		misses:  []string{envelopOperation + ` | event.exception.message=[{"message":"INTERNAL_SERVER_ERROR"}]`},
	},
	rowCase{
		row:     "Envelop has the errors of a result as JSON: the words",
		matches: []string{envelopOperation + ` | event.exception.message=[{"message":"Cannot read properties of undefined (reading 'id')","path":["pay"]}]`},
		misses:  []string{envelopOperation + ` | event.exception.message=[{"message":"card declined","path":["pay"]}]`},
	},
	rowCase{
		row: "Envelop has the errors of a result as JSON: any",
		matches: []string{
			envelopOperation + ` | event.exception.message=[{"message":"a","extensions":{"code":"DECLINED"}}]`,
			envelopOperation + ` | event.exception.message=[{"message":"Variable \"$n\" got invalid value \"x\""}]`,
		},
		misses: []string{envelopOperation + ` | event.exception.message=[{"message":"no \"code\": a"}]`},
	},
	rowCase{
		row:     "Envelop gives",
		matches: []string{envelopOperation + ` | event.exception.type=graphql.execute.error | event.exception.message=[{"message":"card declined"}]`},
		misses:  []string{envelopOperation + " | event.exception.type=TypeError"},
	},
	rowCase{
		row:     "Hive Gateway lists the codes of the errors: one",
		matches: []string{hiveExecution + " | hive.graphql.error.codes=DOWNSTREAM_SERVICE_ERROR"},
		misses:  []string{hiveExecution + " | hive.graphql.error.codes=BAD_USER_INPUT"},
	},
	rowCase{
		row:     "Hive Gateway lists the codes of the errors: any",
		matches: []string{hiveExecution + " | hive.graphql.error.codes=BAD_USER_INPUT"},
		misses:  []string{hiveExecution},
	},
	rowCase{
		row:     "Hive Gateway records",
		matches: []string{hiveExecution},
		misses:  []string{failedResolver + " | event.exception.type=GraphQLError"},
	},
	rowCase{
		row:     "Hot Chocolate",
		matches: []string{chocolateRequest},
		misses:  []string{chocolateRequest + " | error.type=HC0018", chocolateRequest + " | event.exception.type=System.IO.IOException"},
	},
	rowCase{
		row:     "GraphQL.NET",
		matches: []string{"Internal query Cart | scope: GraphQL | error:"},
		misses:  []string{"Internal query Cart | scope: graphql | error:"},
	},
	rowCase{
		row:     "The result of an operation",
		matches: []string{"Internal mutation Pay | graphql.operation.type=mutation | error: | event.exception.type=GraphQLError"},
		misses:  []string{failedResolver + " | graphql.operation.type=mutation | event.exception.type=GraphQLError"},
	},
	rowCase{
		row: "A resolver raises",
		matches: []string{
			failedResolver + " | event.exception.type=GraphQLError",
			failedResolver + " | event.exception.type=strawberry.exceptions.StrawberryGraphQLError",
		},
		misses: []string{failedResolver + " | event.exception.type=openai.AuthenticationError"},
	},
	rowCase{
		row:     "A resolver of NestJS",
		matches: []string{failedResolver + " | event.exception.type=UnauthorizedException"},
		misses:  []string{failedResolver + " | event.exception.type=InternalServerErrorException"},
	},
	rowCase{
		row:     "Any other exception",
		matches: []string{failedResolver + " | event.exception.type=TypeError"},
		misses:  []string{failedResolver},
	},
)
