// Package health finds out whether a process reaches the bucket and its peers, and decides when it leaves its work to
// others.
//
//	requests to the bucket ─► Bucket ─┐
//	connections to peers ─► peers.go ─┴► Monitor ─► ring.Health ─► ring.View.Able ─► the owner of each piece of work
//	                                        └─► Status ─► /ready, and the notice of an outage
//
// A member publishes its faults at once, so that the others check for the same fault, and know whom not to ask again.
// Work moves only when the member itself withdraws from a role. All members thus choose the same owner from the same
// records, whatever their timers say.
//
// # Withdrawing
//
// A member withdraws from a role when a fault has hindered that for 15 s in which
//
//   - no majority of the live members had the fault;
//   - another member of the role lacked it, and had no other; and
//   - all members of the role heed withdrawals. One of 0.6.0 would still take the member for the owner.
//
// The delay lets all members notice an outage before any moves work, which no other could load from the bucket. The
// member returns after 30 to 60 s without the fault. Time with a fault counts twice as much as time without, so a
// member whose link flaps withdraws once. During an outage it neither withdraws nor returns.
//
// Two owners at once are safe, as after any change of the ring: see package duty.
package health
