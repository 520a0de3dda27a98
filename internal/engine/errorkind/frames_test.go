package errorkind

import (
	"strings"
	"testing"
)

// No list has the packages org.newdb and dev.puddle.
func TestLocationIsOutsideOfPoolsAndDrivers(t *testing.T) {
	for want, stacks := range map[string][]string{
		"com.acme.Orders.place": {
			"org.postgresql.core.Executor.run io.agroal.pool.Handler.run com.acme.Orders.place",
			"org.newdb.net.Wire.read org.newdb.NewStatement.executeQuery dev.puddle.PooledPreparedStatement.executeQuery com.acme.Orders.place",
			"org.newdb.net.Wire.read com.zaxxer.hikari.pool.HikariProxyPreparedStatement.execute com.acme.Orders.place com.acme.Api.post",
			"dev.puddle.Queue.take dev.puddle.PuddleDataSource.getConnection org.hibernate.Session.find com.acme.Orders.place",
			"dev.puddle.Logic.run jdk.proxy2.$Proxy9.executeUpdate com.acme.Orders.place",
			"com.acme.Orders.place | org.newdb.net.Wire.open org.newdb.Driver.connect",
			"com.acme.SeatsGrpc$SeatsBlockingStub.hold com.acme.Orders.place",
			// These only look like a driver.
			"com.acme.Orders.place com.acme.ReportStatement.executeQuery com.acme.Api.post",
			"com.acme.Orders.place com.acme.bank.StatementService.execute",
			"com.acme.Orders.place jdk.proxy2.$Proxy9.execute",
			"com.acme.Api.post | com.acme.Orders.place com.zaxxer.hikari.HikariDataSource.getConnection",
		},
		"Shop.Orders.Place": {"NewDb.Wire.Read NewDb.NewCommand.ExecuteReaderAsync Shop.Orders.Place"},
		"":                  {"org.newdb.net.Wire.open org.newdb.Driver.connect java.lang.Thread.run"},
	} {
		for _, functions := range stacks {
			stack := "a.Failure: no\n"
			for function := range strings.FieldsSeq(functions) {
				if function == "|" {
					stack += "Caused by: a.Cause: no\n"
				} else {
					stack += "\tat " + function + "(Some.java:1)\n"
				}
			}
			if got := OfException(new(Span), &Exception{Type: "a.Failure", Stack: stack}).Place.Function; got != want {
				t.Errorf("%s: the location is %q, want %q", functions, got, want)
			}
		}
	}
}

func TestLocationIsNotThatOfAnInstrumentation(t *testing.T) {
	for _, code := range [][len(CodeKeys)]string{
		{oldNamespace: "io.agroal.pool.DataSource", oldFunction: "getConnection"},
		{filePath: "/usr/local/cargo/registry/src/index/reqwest-tracing-0.7.1/src/builder.rs"},
	} {
		s := &Span{Code: code, StatusMessage: "no"}
		if k := OfFailure(s); k.Place != (Place{}) {
			t.Errorf("%q: the location is %+v", code, k.Place)
		}
	}
}
