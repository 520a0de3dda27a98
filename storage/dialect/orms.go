package dialect

// Most mappers need no row: package rollups finds their spans by those of the driver below or beside them.
var orms = []Dialect{
	{
		Library: "PDO, the driver of Doctrine and Eloquent, has spans for preparing a statement and for fetching its rows",
		Shown:   "https://github.com/open-telemetry/opentelemetry-php-contrib/blob/main/src/Instrumentation/PDO/src/PDOInstrumentation.php",
		When:    []Test{named("PDO::prepare", "PDOStatement::fetchAll")},
		Means:   []Meaning{stage("part")},
	},
}
