package naming

import (
	"testing"

	"github.com/clewtrace/clew/storage"
)

func TestDataSourcesGiveTheirHostAndNoSecret(t *testing.T) {
	for source, want := range map[string]string{
		"postgresql://DB.example:5432":                       "db.example",
		"jdbc:postgresql://me:p@ss@db1:5432,db2:5432/orders": "db1",
		"jdbc:mysql://db/orders?user=me&password=secret":     "db",
		"jdbc:sqlserver://db:1433;user=me;password=secret":   "db",
		"jdbc:oracle:thin:me/secret@db:1521:orcl":            "db",
		"jdbc:oracle:thin:@//db:1521/orders":                 "db",
		"redis://:secret@cache:6379/0":                       "cache",
		"Server=tcp:db,1433;User Id=me;Password=secret":      "db",
		"user=me password=secret host=db port=5432":          "db",
		"jdbc:postgresql://localhost/orders":                 "",
		"Data Source=db:1521/orders;Password=secret":         "db",
		`Data Source=C:\data\orders.db`:                      "",
		"Data Source=file:orders.db":                         "",
		"jdbc:h2:mem:test":                                   "",
		"postgresql://me:se/cret@db/orders":                  "",
		"postgresql://me:123/secret@db/orders":               "",
		"postgresql://me:a@secret/b@db/orders":               "",
		"jdbc:mysql://db/orders?password=a@secret":           "",
		"jdbc:sqlserver://db;password=a@secret":              "",
		"Password='a;Host=secret;b'":                         "",
	} {
		if got := dataSourceOf(storage.Value{Type: storage.Text, Text: source}); got != want {
			t.Errorf("the host of %s is %q, want %q", source, got, want)
		}
	}
}
