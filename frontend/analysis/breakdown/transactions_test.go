package breakdown

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestTransactionsAreNotSequential(t *testing.T) {
	call := func(system, name, parent string, begin, end int64, statement string) row {
		with := []option{client, attr("db.system.name", system)}
		if statement != "" {
			with = append(with, attr("db.query.text", statement))
		}
		return at(name, parent, begin, end, with...)
	}
	sql := func(name, parent string, begin, end int64) row {
		_, statement := (&row{Name: name}).label()
		return call("postgresql", name, parent, begin, end, statement)
	}
	// around returns two statements between two others, which are too short to be among the sequential calls themselves.
	around := func(system, first, last string) []row {
		return []row{call(system, "first", "root", 0, 1, first), call(system, "a", "root", 1, 50, "INSERT INTO a VALUES (1)"),
			call(system, "b", "root", 50, 99, "UPDATE b SET c = 1"), call(system, "last", "root", 99, 100, last)}
	}
	// named is like around, for a driver that only names its first and last call.
	named := func(first, last string, with ...option) []row {
		return []row{at(first, "root", 0, 1, with...), sql("INSERT a", "root", 1, 50), sql("UPDATE b", "root", 50, 99), at(last, "root", 99, 100, with...)}
	}
	driver := []option{client, attr("db.system.name", "postgresql")}
	const other = "SELECT 1"

	l := newLab(t)
	for name, c := range map[string]struct {
		rows []row
		want string // the calls that could overlap, in each pattern
	}{
		"no transaction":      {around("postgresql", other, other), "2"},
		"three long calls":    {[]row{sql("BEGIN", "root", 0, 30), sql("INSERT", "root", 30, 60), sql("COMMIT", "root", 60, 100)}, ""},
		"no span for begin":   {around("postgresql", other, "commit"), ""},
		"no span for the end": {around("postgresql", "begin;", other), ""},
		"a rollback":          {around("mysql", other, "ROLLBACK"), ""},
		"END":                 {around("postgresql", other, "END;"), ""},
		"an isolation level":  {around("postgresql", "BEGIN ISOLATION LEVEL SERIALIZABLE", other), ""},
		"MySQL":               {around("mysql", "START TRANSACTION READ WRITE", other), ""},
		"autocommit":          {around("mysql", "SET autocommit=0", other), ""},
		"SQL Server":          {around("microsoft.sql_server", "BEGIN TRAN", other), ""},
		"SQLite":              {around("sqlite", "begin immediate transaction", other), ""},
		"comments":            {around("postgresql", "/* app='shop' */\n BEGIN /*traceparent='00'*/", other), ""},
		"a savepoint":         {around("postgresql", other, "RELEASE SAVEPOINT s1"), ""},
		"Redis":               {around("redis", "MULTI", "EXEC"), ""},
		"MongoDB":             {around("mongodb", other, `{"commitTransaction":"?"}`), ""},
		"a PL/SQL block":      {around("oracle.db", "BEGIN pay(1); END;", other), "2"},
		"a procedure":         {around("microsoft.sql_server", other, "EXEC pay 1"), "2"},
		"all in one call":     {around("postgresql", "BEGIN; DELETE FROM a; COMMIT;", other), "2"},
		"a table of commits":  {around("postgresql", other, "SELECT * FROM commit"), "2"},

		"database/sql":       {named("sql.conn.begin_tx", "sql.conn.exec", driver...), ""},
		"PDO":                {named("PDO::query", "PDO::commit", driver...), ""},
		"node-postgres":      {named("pg.query:BEGIN shop", "pg.query:SELECT shop", driver...), ""},
		"Prisma":             {named("prisma:engine:start_transaction", "done"), ""},
		"no transaction yet": {named("sql.conn.exec", "sql.conn.query", driver...), "2"},
		"another commit":     {named("prepare", "order.commit"), "2"},

		"a mapper flushes in its commit": {[]row{sql("SELECT a", "root", 0, 40), at("Transaction.commit", "root", 40, 100),
			sql("INSERT a", "Transaction.commit", 40, 70), sql("UPDATE b", "Transaction.commit", 70, 100)}, ""},
		"statements in steps": {[]row{sql("BEGIN", "root", 0, 1), at("save", "root", 1, 60), sql("INSERT a", "save", 1, 30), sql("INSERT b", "save", 30, 60),
			at("book", "root", 60, 99), sql("UPDATE c", "book", 60, 99), sql("COMMIT", "root", 99, 100)}, ""},
		"queries before and after": {[]row{sql("SELECT a", "root", 0, 25), sql("BEGIN", "root", 25, 35), sql("INSERT", "root", 35, 65), sql("COMMIT", "root", 65, 75),
			sql("SELECT b", "root", 75, 100)}, "2"},
		"other calls meanwhile": {[]row{sql("BEGIN", "root", 0, 10), call("redis", "GET", "root", 10, 35, "GET a"), at("tax/get", "root", 35, 60, server),
			sql("tax/SELECT", "tax/get", 35, 60), sql("INSERT", "root", 60, 90), sql("COMMIT", "root", 90, 100)}, "2"},
		"two whole transactions": {[]row{at("one", "root", 0, 50), sql("BEGIN#1", "one", 0, 10), sql("INSERT a", "one", 10, 40), sql("COMMIT#1", "one", 40, 50),
			at("two", "root", 50, 100), sql("BEGIN#2", "two", 50, 60), sql("INSERT b", "two", 60, 90), sql("COMMIT#2", "two", 90, 100)}, "2"},
		"the commit of a callee": {[]row{sql("SELECT a", "root", 0, 40), sql("SELECT b", "root", 40, 98), at("tax/get", "root", 98, 100, server),
			sql("tax/COMMIT", "tax/get", 98, 100)}, "2"},
	} {
		id := l.trace(0, append(c.rows, at("root", "", 0, 100))...)
		l.Push("a", false)
		var got []string
		for _, p := range l.compute(l.request(fmt.Sprintf("{ trace:id = %q }", id))).Patterns {
			if p.Kind == Sequential {
				got = append(got, fmt.Sprint(p.Selection.Calls))
			}
		}
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%s: %q calls could overlap, want %q", name, got, c.want)
		}
	}
}
