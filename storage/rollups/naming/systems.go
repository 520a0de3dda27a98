package naming

import (
	"slices"
	"strings"
)

// spellings has the other names of some database systems. Mappers often report the name of their dialect or their driver.
var spellings = map[string][]string{
	"postgresql": {"postgres", "pg", "pgsql"},
	"mysql":      {"mysql2"},
	"sqlite":     {"sqlite3", "better-sqlite3"},
}

// relatives has the systems that one driver may serve, and the earlier names of the conventions.
var relatives = map[string][]string{
	"postgresql":           {"cockroachdb", "redshift", "aws.redshift"},
	"mysql":                {"mariadb", "tidb"},
	"microsoft.sql_server": {"mssql", "sqlserver"},
	"oracle.db":            {"oracle", "oracledb"},
}

// Spellings returns the name of a system, and then its other spellings.
func Spellings(system string) []string { return append([]string{system}, spellings[system]...) }

// usualSpelling returns the name of a system in lower case, as the conventions spell it.
func usualSpelling(system string) string { return keyOf(spellings, strings.ToLower(system)) }

// SystemFamily returns one name for all that a mapper and its driver may call the system of one database.
func SystemFamily(system string) string { return keyOf(relatives, usualSpelling(system)) }

func keyOf(lists map[string][]string, name string) string {
	for key, list := range lists {
		if slices.Contains(list, name) {
			return key
		}
	}
	return name
}
