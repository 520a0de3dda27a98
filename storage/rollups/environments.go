package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
)

// MaxEnvironments is the number of environments that a block counts apart. Preview environments have no bound, so
// it counts the rare ones as derived.OtherEnvironments. A query for one of those scans the block.
const MaxEnvironments = 32

// busiestEnvironments returns the sorted environments that a block keeps, or nil if it has room for all.
func busiestEnvironments(counts *[Parts][Subjects]spilling) []string {
	spans := map[string]float64{}
	eachFoldable := func(subject Subject, yield func(Entry, []byte)) {
		for part := range counts {
			for _, p := range counts[part][subject].packed {
				for e := range p.Entries {
					if name := e.environment(); isFoldable(string(name)) {
						yield(e, name)
					}
				}
			}
		}
	}
	for subject := range Subject(Subjects) {
		eachFoldable(subject, func(_ Entry, name []byte) {
			if _, known := spans[string(name)]; !known {
				spans[string(name)] = 0
			}
		})
	}
	if len(spans) <= MaxEnvironments {
		return nil
	}
	var r Reader
	eachFoldable(Operations, func(e Entry, name []byte) {
		for p := range r.Points(e) {
			if !e.IsExtra() {
				spans[string(name)] += p.Calls
			}
		}
	})
	names := busiestFirst(spans)
	return slices.Sorted(slices.Values(names[:MaxEnvironments]))
}

func isFoldable(environment string) bool {
	return environment != derived.OtherEnvironments && environment != derived.UnknownEnvironment
}

func foldEnvironments(entries []keyedEntry, kept []string) {
	for i := range entries {
		k := &entries[i].as
		if _, isKept := slices.BinarySearch(kept, k.Environment); !isKept && isFoldable(k.Environment) {
			k.Environment = derived.OtherEnvironments
		}
	}
}

// environment returns Key.Environment without decoding the other fields.
func (e Entry) environment() []byte {
	u := unpacker{left: e.key[weightBytes:]}
	for range keyTexts {
		u.text()
	}
	for range keyNumbers {
		u.number()
	}
	return u.keyEnd().environment
}

// hasEnvironmentsOf reports whether the keys have the environments that some rules give.
func (i *Info) hasEnvironmentsOf(rules *derived.Rules) bool {
	return i.EnvironmentsID == rules.EnvironmentsID()
}

// mayHaveFolded reports whether derived.OtherEnvironments may include spans of an environment.
func (i *Info) mayHaveFolded(environment string) bool {
	return i.FoldedEnvironments && !slices.Contains(i.Environments, environment)
}

// WithEnvironments gives a rollup of a block's rows the environments that a view needs, under the rules of the
// context. Those that the keys lack come from the block's resources. ok is false if the spans must be scanned,
// because a service has several.
func (s Stored) WithEnvironments(ctx context.Context, from Block, subject Subject, v *View) (_ Stored, ok bool, err error) {
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return s, false, err
	}
	switch {
	case v.Needs()&ByEnvironment == 0:
		return s, true, nil
	case !s.Info.hasEnvironmentsOf(rules):
	case !s.Info.FoldedEnvironments, v.OneEnvironment && !s.Info.mayHaveFolded(v.Environment):
		return s, true, nil
	case !v.OneEnvironment && subject == Operations: // corrections of edges would not cancel what was folded
		s.Folded = true
		return s, true, nil
	}
	keys, byService, several := rules.EnvironmentKeys(), map[string]string{}, false
	err = from.EachResource(ctx, rules.EnvironmentFields(), func(service string, values []storage.Value) {
		name := rules.EnvironmentOf(func(key string) storage.Value { return values[slices.Index(keys, key)] })
		other, seen := byService[service]
		byService[service], several = name, several || seen && other != name
	})
	if err != nil || several {
		return s, false, err
	}
	s.Series = s.Series.rekeyed(func(k *Key) { k.Environment = byService[k.owner(subject)] })
	return s, true, nil
}

// owner returns the service whose span gives a key its environment.
func (k *Key) owner(subject Subject) string {
	switch {
	case subject == Operations:
		return k.Service
	case k.Client.Kind == Service:
		return k.Client.Name
	}
	return k.Server.Name
}

// WithKnownEnvironments is WithEnvironments for the rollup of removed spans, whose resources are gone. Where a view
// needs an environment that the keys lack, they get derived.UnknownEnvironment.
func (s Stored) WithKnownEnvironments(rules *derived.Rules, v *View) Packed {
	switch {
	case v.Needs()&ByEnvironment == 0 || len(s.Series) == 0:
	case !s.Info.hasEnvironmentsOf(rules):
		return s.Series.rekeyed(forgetEnvironment)
	case v.OneEnvironment && s.Info.mayHaveFolded(v.Environment):
		return s.Series.rekeyed(func(k *Key) {
			if k.Environment == derived.OtherEnvironments {
				forgetEnvironment(k)
			}
		})
	}
	return s.Series
}

func forgetEnvironment(k *Key) { k.Environment = derived.UnknownEnvironment }

// IsOneEnvironment reports whether a Key.Environment is that of its spans, and does not stand for rare or unknown ones.
func IsOneEnvironment(name string) bool { return isFoldable(name) }
