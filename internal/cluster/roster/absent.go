package roster

import (
	"context"
	"slices"
)

// maxAbsent limits the length of List.Absent. The oldest are dropped first.
const maxAbsent = 1000

// absentAfter returns the value of Absent after the entries have changed to next. drop may be nil.
func (l *List) absentAfter(next []Entry, drop func(name string) bool) []string {
	out, present := slices.Clone(l.Absent), map[string]bool{}
	for i := range next {
		e := &next[i]
		if e.State != Lost {
			present[e.Name] = true
		} else if old := l.Find(e.Identity); old != nil && old.State != Lost && !e.Forgotten {
			out = append(out, e.Name)
		}
	}
	out = slices.DeleteFunc(out, func(name string) bool { return present[name] || drop != nil && drop(name) })
	return out[max(0, len(out)-maxAbsent):]
}

// Forget records that an operator does not expect a dead ingester to return, so that deletions do not wait for
// it. Queries are not affected. waited reports whether deletions would have waited for it.
func (r *Roster) Forget(ctx context.Context, name string) (waited bool, err error) {
	mark := func(list []Entry) []Entry {
		for i := range list {
			if e := &list[i]; e.Name == name && e.State != Lost {
				waited, e.Forgotten = waited || !e.Forgotten, true
			}
		}
		return list
	}
	_, err = r.changeWithout(ctx, "forget "+name+" in", mark, func(absent string) bool {
		waited = waited || absent == name
		return absent == name
	})
	return waited, err
}
