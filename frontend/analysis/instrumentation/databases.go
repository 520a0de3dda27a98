package instrumentation

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/semconv"
)

var (
	// hostlessSystem has the databases that usually run within their client, and those of clouds that are addressed by name.
	hostlessSystem = patternOf(`(?i:.*sqlite.*|libsql|h2|h2database|hsqldb|derby|duckdb|pglite|leveldb|rocksdb|lmdb|bbolt|boltdb|badger|pebble|realm|litedb|.*memory.*|` +
		`.*(dynamo|cosmos|spanner|firestore|datastore|bigtable|bigquery|athena).*)`)
	sqlText  = patternOf(`(?is:\s*(select\s.*\sfrom|insert\s+into|update\s.*\sset|delete\s+from)\s.*)`)
	hostText = patternOf(`[\w.-]+(:\d+)?`)
)

// The keys by which a span names the place, the system and the name of a database.
var (
	placeKeys    = conventionalKeys(naming.PeerService, naming.Address, naming.NetworkAddress, naming.URLHost, naming.DataSource)
	systemKeys   = conventionalKeys(naming.DatabaseSystem)
	databaseKeys = conventionalKeys(naming.Database)
)

var databaseFields = "span:operation, " + fields(slices.Concat(systemKeys, databaseKeys, semconv.CalledHost, semconv.CalledPort))

func isDatabase(n rollups.Node) bool { return n.Kind == rollups.Database || n.Kind == rollups.Cache }

// checkDatabases finds the calls to databases that name no host, and the statements that Clew does not recognize at all.
func (c *checker) checkDatabases(ctx context.Context) error {
	if c.totals.sum(traffic.IsOutgoing).Calls < minRequests {
		return nil
	}
	found, in, err := c.readHostless(ctx)
	if err == nil && len(found) < minRequests {
		found, in, err = c.readUnknownStatements(ctx)
	}
	if err != nil || len(found) < minRequests || c.mayLackSpans() {
		return err
	}
	examples, err := c.decode(ctx, oneOfEach(found))
	if err != nil {
		return err
	}
	examples = slices.DeleteFunc(examples, decoded.needsNoHost)
	if len(examples) == 0 {
		return nil
	}
	placed, _, err := c.newest(ctx, "", fmt.Sprintf("{ %s && kind = client && %s && %s } | select(%s)",
		c.visible, anyKey(systemKeys, hasText), anyKey(semconv.CalledHost, hasText), databaseFields))
	if err != nil {
		return err
	}
	if misleads, err := c.misleads(ctx, found, examples, placed); !misleads {
		return err
	}
	n := c.noticeOf(UnnamedDatabase, found)
	for _, s := range examples {
		n.Statements = addNew(n.Statements, mendDatabase(s, placed)...)
	}
	c.report(n, in)
	return nil
}

// nodeOf returns the name that a call without a host gives to its node.
func nodeOf(s *counted) string { return cmp.Or(s.Text(databaseKeys), s.Text(systemKeys)) }

// isAlike compares the names of nodes or systems, which libraries spell differently.
func isAlike(a, b string) bool { return naming.SystemFamily(a) == naming.SystemFamily(b) }

// readHostless returns the calls without a host that make a node on the map. Those around a driver's span make none.
func (c *checker) readHostless(ctx context.Context) ([]counted, period, error) {
	edges, err := c.edges(ctx, c.Service.Name)
	edges = slices.DeleteFunc(edges, func(e rollups.Series) bool { return !c.isOwn(e.Client) || !isDatabase(e.Server) })
	if len(edges) == 0 {
		return nil, period{}, err
	}
	found, in, err := c.newest(ctx, UnnamedDatabase, fmt.Sprintf("{ %s && kind = client && %s && !%s && !%s && %s } | select(%s)", c.own,
		anyKey(slices.Concat(systemKeys, databaseKeys), hasText), anyKey(placeKeys, hasText), anyKey(systemKeys, hostlessSystem.comparison()),
		spanfilter.NoRepeat, databaseFields))
	return slices.DeleteFunc(found, func(s counted) bool {
		return !slices.ContainsFunc(edges, func(e rollups.Series) bool { return isAlike(e.Server.Name, nodeOf(&s)) })
	}), in, err
}

// readUnknownStatements returns the calls that have SQL in an attribute of their own, and no span of a driver below them.
func (c *checker) readUnknownStatements(ctx context.Context) ([]counted, period, error) {
	keys, err := c.keysLike(ctx, func(key keyWords) bool {
		return key.has("sql", "statement", "stmt", "query") && !key.has("url", "http")
	})
	if len(keys) == 0 {
		return nil, period{}, err
	}
	isKnown := anyKey(slices.Concat(systemKeys, databaseKeys, placeKeys), hasText)
	return c.newest(ctx, UnnamedDatabase, fmt.Sprintf("({ %[2]s } !<< { %[1]s && kind = client && !%[2]s && %[3]s }) | select(%[4]s)",
		c.own, isKnown, anyKey(keys, sqlText.comparison()), databaseFields))
}

// misleads reports whether the lack of a host may make the map wrong. It does not if a call with a host gives the node the same name.
// Nor does it for the only database of a tenant, if it has one client, which does not know the host either.
func (c *checker) misleads(ctx context.Context, found []counted, examples []decoded, placed []counted) (bool, error) {
	node := nodeOf(&found[0])
	if node == "" || slices.ContainsFunc(examples, func(s decoded) bool { return s.hostKey() != "" }) {
		return true, nil
	}
	if slices.ContainsFunc(placed, func(s counted) bool {
		host, port := s.Text(semconv.CalledHost), cmp.Or(s.AsText(semconv.CalledPort[0]), s.AsText(semconv.CalledPort[1]))
		return host == node || naming.IsLocalAddress(host) && naming.LocalDatabase(s.Text(systemKeys), port, s.Text(databaseKeys)) == node
	}) {
		return false, nil
	}
	edges, err := c.edges(ctx)
	at := slices.IndexFunc(edges, func(e rollups.Series) bool { return c.isOwn(e.Client) && isAlike(e.Server.Name, node) })
	return at >= 0 && slices.ContainsFunc(edges, func(e rollups.Series) bool {
		return e.Server.Kind == edges[at].Server.Kind && (e.Server != edges[at].Server || !c.isOwn(e.Client))
	}), err
}

func (d decoded) hostKey() string {
	return d.keyOf(func(key keyWords, value string) bool {
		return key.names("host", "hostname", "server", "address", "addr") && !key.has("client", "local") && hostText.whole.MatchString(value)
	})
}

func (d decoded) systemKey() string {
	return d.keyOf(func(key keyWords, _ string) bool {
		return key.names("system", "dialect", "vendor", "engine", "driver", "provider", "adapter")
	})
}

func (d decoded) needsNoHost() bool { return hostlessSystem.whole.MatchString(d.text(d.systemKey())) }

// mendDatabase returns the statements for a call. If no attribute has the host, it is the only one that the other calls to such a
// database name, if there is one.
func mendDatabase(call decoded, placed []counted) (statements []string) {
	where := []string{inService(call.service), "span.kind == SPAN_KIND_CLIENT"}
	system := ""
	if at := slices.IndexFunc(systemKeys, func(key string) bool { return call.text(key) != "" }); at >= 0 {
		system = call.text(systemKeys[at])
		where = append(where, attribute(systemKeys[at])+" == "+literal(system))
	} else if key := call.keyOf(func(_ keyWords, value string) bool { return sqlText.whole.MatchString(value) }); key != "" {
		value := literal("other_sql")
		if own := call.systemKey(); own != "" {
			system, value = call.text(own), attribute(own)
		}
		statements = append(statements, copyTo(semconv.DBQueryText, key, where...))
		where = append(where, isPresent(key))
		statements = append(statements, set(attribute(semconv.DBSystemName), value, where...))
	} else {
		return nil
	}
	if key := call.hostKey(); key != "" {
		return append(statements, copyTo(semconv.ServerAddress, key, where...))
	}
	var hosts []string
	for _, s := range placed {
		if isAlike(s.Text(systemKeys), system) {
			hosts = addNew(hosts, s.Text(semconv.CalledHost))
		}
	}
	if len(hosts) != 1 || naming.IsLocalAddress(hosts[0]) {
		// The names of services keep their databases apart, until somebody fills in the true host.
		hosts = []string{call.service + "-" + cmp.Or(system, "database")}
	}
	for _, key := range semconv.CalledHost { // a guess must not replace the host that another client has under an earlier key
		where = append(where, isAbsent(key))
	}
	return append(statements, set(attribute(semconv.ServerAddress), literal(hosts[0]), where...))
}
