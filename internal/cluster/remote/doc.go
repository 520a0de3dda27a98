// Package remote reads span sources that are in another process. A Server keeps a query's sources open for
// the duration of the query. A Client presents them through the usual interfaces: storage.Scanner,
// storage.Namer and, if the source supports it, storage.Outliner.
//
// Columns are sent dictionary-encoded, with only the values that their rows use. The columns that
// storage.WithFields names are fetched in one request per batch.
package remote
