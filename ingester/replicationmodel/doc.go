// Package replicationmodel contains only tests. They explore every state that a few ingesters can reach
// under the rules of internal/cluster/peer/doc.go, and remove each rule in turn to show why it is
// needed.
//
// The model leaves out R8, R19, R21 and the limit of R6. It does not need R10 and R18, which only avoid redundant
// work.
package replicationmodel
