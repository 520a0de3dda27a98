// Package conditions and those below it open and end conditions from counts. They decide neither blame nor words.
//
// There are two sets of rules, because they answer two questions:
//
//	changes  Have these calls changed? It compares any calls with their last hour, and finds the minute of the change. The
//	         result is a [Minor] condition, which wakes nobody. Package tally counts the calls for it.
//	paging   Must somebody be woken? It compares the requests at an entry with a baseline that leaves out the last hour,
//	         so that harm which creeps in pages too. It goes first and has its own deadline, so no page waits for traces.
//
// The thresholds of both rise with the number of tests, so that chance gives less than one minor incident a day.
package conditions
