package recipes

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// startRedis sets REDIS_URL in a project.
func startRedis(t *testing.T, p *project) {
	address := freeAddress(t)
	host, port, _ := net.SplitHostPort(address)
	start(t, p, fmt.Sprintf("redis-server --bind %s --port %s --save ''", host, port)).awaitListening(t, address)
	p.export("REDIS_URL", "redis://"+address)
}

// A postgres is a server that logs each statement. Stop it before the test ends, because a kill leaks its shared memory.
type postgres struct{ *running }

// startPostgres sets DATABASE_URL in a project. The database has the table Bill.
func startPostgres(t *testing.T, p *project) postgres {
	dir, err := os.MkdirTemp("", "postgres") // other users cannot reach t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	own := &project{dir: dir, exports: []string{`for bin in /usr/lib/postgresql/*/bin; do PATH="$PATH:$bin"; done`}}
	var asUser string
	if os.Getuid() == 0 { // PostgreSQL refuses to run as root
		own.run(t, "chown postgres .")
		asUser = "setpriv --reuid postgres --regid postgres --clear-groups "
	}
	address := freeAddress(t)
	host, port, _ := net.SplitHostPort(address)
	own.run(t, asUser+"initdb --no-sync --no-locale --auth trust --username shop data")
	server := start(t, own, fmt.Sprintf("%spostgres -D data -h %s -p %s -k '' -F -c log_statement=all", asUser, host, port))

	url := "postgres://shop@" + address + "/postgres?sslmode=disable"
	p.export("DATABASE_URL", url)
	create := fmt.Sprintf(`PGOPTIONS='-c log_statement=none' psql '%s' -c 'CREATE TABLE "Bill" (id int PRIMARY KEY, people int NOT NULL)'`, url)
	testwait.NoError(t, "PostgreSQL has the table", func() error {
		if server.hasExited() {
			t.Fatal("PostgreSQL does not start")
		}
		return own.command(t, create).Run()
	})
	return postgres{server}
}

var (
	// A driver's ping is only a comment.
	loggedStatement = regexp.MustCompile(`LOG:  (statement|execute [^:]*): \w`)
	loggedError     = regexp.MustCompile(`ERROR:  `)
)

// statements returns what the server has run, by its log.
func (db postgres) statements(t *testing.T) counts {
	log := readFile(t, db.output)
	return counts{Calls: len(loggedStatement.FindAllString(log, -1)), Errors: len(loggedError.FindAllString(log, -1))}
}
