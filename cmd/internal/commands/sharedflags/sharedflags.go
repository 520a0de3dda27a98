// Package sharedflags has the flags that mean the same in every command: the server, the time range, the query and
// the output. A command takes them from here, so that they have one spelling and accept the same values.
package sharedflags
