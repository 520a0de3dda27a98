package compactor

import (
	"time"
)

// The limits of the jobs, as the tests expect them.
const (
	youngInputs, keptMerges, maxUnindexedBlocks = 16, 50, 8

	orphanAge, removedRetention, tombstoneGrace = 6 * time.Hour, day, 7 * day
	groupsInterval, correctAgain                = 10 * time.Minute, time.Hour
	stalledAfter                                = 30 * time.Minute
)
