package dialect

var _ = cases(
	rowCase{
		row:     "PDO, the driver",
		matches: []string{"Client PDO::prepare | db.query.text=select 1", "Client PDOStatement::fetchAll"},
		misses:  []string{"Client PDOStatement::execute", "Client PDO::query | db.query.text=select 1"},
	},
)
