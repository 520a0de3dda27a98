// Package replicationmodel contains only tests. They explore every state that a few ingesters can reach
// under the rules of docs/components/replication.md, and remove each rule in turn to show why it is
// needed.
package replicationmodel
