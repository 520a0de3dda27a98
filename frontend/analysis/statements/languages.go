package statements

import "strings"

// A language says how the texts of a database system are read. The zero value is standard SQL.
type language struct {
	// commands is set if each text is a command with a key, and pipelines if it may be several.
	commands, pipelines bool
	// documents is set if a text may be JSON, or a request with a method and a path.
	documents bool
	// search is set if a text may also be what a user has typed, which has no quotes.
	search bool

	doubleQuotes quoting
	backslash    escaping
	// comments begin a comment that ends with the line, as -- does.
	comments []string
	// parameters has the symbols that begin a parameter, besides ?, $ and %.
	parameters string
	features   feature

	// isInString is set for a statement in a string. Those within it are values, which limits the time.
	isInString bool
}

// quoting says what double quotes enclose.
type quoting uint8

const (
	aName quoting = iota
	aString
	nameOrString // a string where a value is possible
	likelyName   // a string where a value is likely
)

// escaping says whether a backslash in a string escapes the next character.
type escaping uint8

const (
	never escaping = iota
	always
	perhaps // judging by what follows
)

type feature uint16

const (
	nestedComments  feature = 1 << iota
	spacedDashes            // -- begins a comment only before white space
	arrows                  // -- begins no comment
	bracketNames            // [order details]
	ansiMode                // a session can choose that double quotes enclose a name
	dollarQuotes            // $tag$it's$tag$
	chosenQuotes            // q'[it's]'
	tripleQuotes            // '''it's'''
	typedParameters         // {id:UInt32}
	inlineData              // INSERT INTO t FORMAT CSV 1,it's
	properties              // c["name"] is c.name
	slashPatterns           // =~ /pattern/
)

// unknownLanguage guesses, and hides a text in case of doubt.
var unknownLanguage = &language{
	documents: true, doubleQuotes: nameOrString, backslash: perhaps, parameters: ":@", features: dollarQuotes | chosenQuotes | slashPatterns,
}

// languages is keyed by db.system.name, by the older db.system, and by the names of drivers that some
// instrumentations put there.
var languages = byName(map[string]*language{
	"db2 ibm.db2 derby firebird firebirdsql h2 h2database hanadb sap.hana hsqldb presto trino athena teradata vertica": {
		parameters: ":@",
	},
	"postgresql postgres pg pgx pgsql postgis timescaledb cockroachdb yugabytedb duckdb": {
		parameters: ":@", features: nestedComments | dollarQuotes,
	},
	"redshift aws.redshift": {
		backslash: perhaps, parameters: ":@", features: dollarQuotes,
	},
	"mysql mysql2 mariadb tidb singlestore oceanbase starrocks doris": {
		doubleQuotes: aString, backslash: always, comments: []string{"#"}, parameters: ":@", features: spacedDashes | ansiMode,
	},
	"microsoft.sql_server mssql mssqlcompact sqlserver sqlsrv sybase": {
		parameters: ":@", features: nestedComments | bracketNames,
	},
	"oracle oracle.db oracledb": {
		parameters: ":", features: chosenQuotes,
	},
	"sqlite sqlite3 better-sqlite3 libsql": {
		doubleQuotes: nameOrString, parameters: ":@", features: bracketNames,
	},
	"clickhouse": {
		backslash: always, comments: []string{"#", "//"}, parameters: ":@", features: nestedComments | dollarQuotes | typedParameters | inlineData,
	},
	"cassandra scylladb": {
		comments: []string{"//"}, parameters: ":", features: dollarQuotes,
	},
	"snowflake": {
		backslash: always, comments: []string{"//"}, parameters: ":", features: dollarQuotes,
	},
	"spanner gcp.spanner bigquery gcp.bigquery": {
		doubleQuotes: aString, backslash: always, comments: []string{"#"}, parameters: "@", features: tripleQuotes | ansiMode,
	},
	"cosmosdb azure.cosmosdb couchbase hive spark databricks": {
		doubleQuotes: aString, backslash: always, parameters: ":@", features: properties,
	},
	"neo4j memgraph neptune gremlin": {
		doubleQuotes: aString, backslash: always, comments: []string{"//"}, features: arrows,
	},
	"mongodb": {
		documents: true, doubleQuotes: aString, backslash: always,
	},
	"elasticsearch opensearch solr": {
		documents: true, search: true, doubleQuotes: aString, backslash: perhaps, features: tripleQuotes | ansiMode,
	},
	"redis ioredis valkey keydb dragonfly": {
		commands: true, pipelines: true,
	},
	"memcached": {
		commands: true,
	},
})

func byName(table map[string]*language) map[string]*language {
	named := map[string]*language{}
	for names, l := range table {
		for name := range strings.FieldsSeq(names) {
			named[name] = l
		}
	}
	return named
}

func (l *language) has(f feature) bool { return l.features&f != 0 }

// set holds keywords in upper case, and symbols.
type set map[string]bool

// setOf takes a list with spaces between the members, and _ between the words of a phrase.
func setOf(list string) set {
	s := set{}
	for member := range strings.FieldsSeq(list) {
		s[strings.ReplaceAll(member, "_", " ")] = true
	}
	return s
}
