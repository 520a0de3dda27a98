package derived

import "testing"

func TestStringsOfDialects(t *testing.T) {
	check(t, nil, examplesOf(`
SELECT * FROM u WHERE n = $$ann$$ AND m = $1 → SELECT * FROM u WHERE n = ? AND m = $1
SELECT * FROM u WHERE n IN ($a$it's $$$a$, $$bob$$) → SELECT * FROM u WHERE n IN (?)
SELECT * FROM u WHERE n = $$an → SELECT * FROM u WHERE n = ?
SELECT q'[it's ann]', Nq'!bob!', qty FROM dual → SELECT ?, ?, qty FROM dual
SELECT a FROM v$session, sys$a$b
DO $$ BEGIN UPDATE u SET n = $n$ann$n$; END $$ → DO $$ BEGIN UPDATE u SET n = ?; END $$
`))
}

func TestSavepoints(t *testing.T) {
	check(t, nil, examplesOf(`
SAVEPOINT s1403_x7 → SAVEPOINT ?
RELEASE SAVEPOINT "s1403_x8"; → RELEASE SAVEPOINT ?
rollback to savepoint active_record_1 → rollback to savepoint ?
ROLLBACK TO sp_a → ROLLBACK TO ?
savepoint created
SAVEPOINT
`))
}
