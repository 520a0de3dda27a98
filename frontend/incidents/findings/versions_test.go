package findings

import (
	"slices"
	"testing"
)

// inVersion returns a request to api that makes some calls.
func inVersion(isNew bool, calls ...*step) *step {
	root := server("api", 5, calls...).passing()
	root.version = pick(isNew, "2", "1")
	for _, c := range calls {
		c.version = root.version
	}
	return root
}

func TestFailedCallsOfOneVersion(t *testing.T) {
	const ofVersion = "errors api pg own -4.."
	const ofDatabase = "errors api pg dependency -4.."
	refused := func(fails bool) *step { return query(3).failing(fails, "refused") }
	canary := func(m, i int) bool { return m >= -4 && i%2 == 0 }
	for name, c := range map[string]struct {
		want    string
		request func(m, i int) *step
	}{
		"a canary":                       {ofVersion, func(m, i int) *step { return inVersion(canary(m, i), refused(canary(m, i) && i%3 == 0)) }},
		"a canary beside usual failures": {ofVersion, func(m, i int) *step { return inVersion(canary(m, i), refused(canary(m, i) || i == 1)) }},
		"a canary whose queries fail late": {ofVersion, func(m, i int) *step {
			return inVersion(canary(m, i), query(pick(canary(m, i), 400.0, 3)).failing(canary(m, i), "out of memory"))
		}},
		"a canary that cannot connect": {ofVersion, func(m, i int) *step {
			connect := named("pg.connect", refused(canary(m, i)))
			if canary(m, i) {
				return inVersion(true, connect)
			}
			return inVersion(false, pick(m < -4, connect, query(3)), query(3))
		}},
		"too few of its queries for a condition": {ofVersion, func(m, i int) *step {
			return inVersion(canary(m, i), append(slices.Repeat([]*step{query(1)}, 15), refused(canary(m, i) && i%10 == 0))...)
		}},
		"an external service": {"errors api cards.example.test own -4..", func(m, i int) *step {
			return inVersion(canary(m, i), peer("cards.example.test", 3).failing(canary(m, i), "bad key"))
		}},
		"a rollout that goes on to its end": {ofVersion, func(m, i int) *step {
			isNew := canary(m, i) || m > -4
			return inVersion(isNew, refused(isNew && i%4 == 0))
		}},
		"both versions fail":         {ofDatabase, func(m, i int) *step { return inVersion(canary(m, i), refused(m >= -4 && i%3 == 0)) }},
		"the rollout has just ended": {ofDatabase, func(m, _ int) *step { return inVersion(m >= -5, refused(m >= -4)) }},
		"the other version is rare":  {ofDatabase, func(m, i int) *step { return inVersion(i != 1, refused(m >= -4 && i%5 == 0)) }},
		"another service's calls fail": {ofDatabase, func(m, i int) *step {
			if i%4 == 1 {
				return server("stock", 5, refused(m >= -4 && i%8 == 1)).passing()
			}
			return inVersion(canary(m, i), refused(canary(m, i)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newWorld(t).run(16, 40, c.request).expect(true, c.want)[0]
			if f.Severity == Minor {
				t.Error("it pages nobody")
			}
			if c.want == ofDatabase {
				return
			}
			if causeTitle(f) != "api fails in version 2" || f.Dependency != "" || len(f.Causes) == 0 || f.Causes[0].Value != "2" {
				t.Errorf("the title is %q, the dependency %q, and the causes are %+v", f.Title, f.Dependency, f.Causes)
			}
		})
	}
	// Three calls of the old version would be too few to clear the database, if the failing version were not new.
	t.Run("a fast rollout", func(t *testing.T) {
		w := newWorld(t)
		w.isEven = true
		w.run(16, 40, func(m, i int) *step {
			isOld := m < -4 || m == -4 && slices.Contains([]int{10, 20, 30}, i)
			return inVersion(!isOld, refused(!isOld))
		}).expect(true, ofVersion)
	})
}

func TestBadVersionBesideAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		canary, from, to int
		want             string
	}{
		"after it":  {-5, -10, -6, "errors api pg own -5..; errors api pg dependency -10..-6"},
		"before it": {-25, -5, 0, "errors api pg dependency -5..; errors api pg own -25..-5"},
	} {
		t.Run(name, func(t *testing.T) {
			newWorld(t).run(20-c.canary, 40, func(m, i int) *step {
				isNew := m >= c.canary && i%2 == 0
				return inVersion(isNew, query(3).failing(isNew, "no such column").failing(between(m, c.from, c.to), "refused"))
			}).expect(true, c.want)
		})
	}
}
