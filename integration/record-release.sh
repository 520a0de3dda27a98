#!/bin/sh
# Records the commit that is checked out as the previous release, and begins the version $1. The tests of compatibility
# then compare with that commit. Review and commit the result.
set -eu
cd "$(dirname "$0")/.."
fail() { echo "$*" >&2; exit 2; }
next=${1:-}
echo "$next" | grep -Eqx '[0-9]+\.[0-9]+\.[0-9]+' || fail 'Name the next version, as in: make record-release NEXT=0.8.0'
[ -z "$(git status --porcelain)" ] || fail 'Commit or remove your changes first: only the released commit may be recorded.'

# edit FILE SED-ARGUMENTS... is sed -i, whose syntax differs between systems.
edit() {
  file=$1
  shift
  sed "$@" "$file" >"$TMPDIR/edited"
  cat "$TMPDIR/edited" >"$file"
}
TMPDIR=$(mktemp -d)
export TMPDIR
trap 'rm -rf "$TMPDIR"' EXIT

constants=storage/storagetest/release/release.go
before=$(sed -n 's/.*Commit = "\(.*\)"/\1/p' $constants)
commit=$(git rev-parse --short=8 HEAD)
version=$(sed -n 's/^var version = "\(.*\)"/\1/p' cmd/clew/version.go)
number=${version%-dev}

# Names, answers and messages are promised for one release. Its data and its links into the manual stay for good.
git ls-files "*/$before.txt" "*/$before.json.zst" | xargs rm
edit $constants -e "s/Commit = .*/Commit = \"$commit\"/" -e "s/Version = .*/Version = \"$version\"/"
edit cmd/clew/recorded_intended_test.go -e '/^var intended.*{$/,/^}$/{/^var/!{/^}$/!d;};}' -e 's/^\(var unreleasedRoutes = \[\]string\).*/\1{}/'
edit cmd/clew/older_test.go -e "/^var dataOfReleases/,/^}$/s/^}$/{release: \"$number\", commit: \"$commit\", tenants: []string{\"shop\"}},}/"
gofmt -w cmd/clew/recorded_intended_test.go cmd/clew/older_test.go
packages=$(git grep -l 'storagetest/wiretest"' -- '*_test.go' | sed 's|^|./|; s|/[^/]*$||' | sort -u)
# shellcheck disable=SC2086 # a list of packages
CLEW_RECORD=1 "${GO:-go}" test -vet=off -count 1 -run '^Test(Stable|RecordAnswers|RecordData|ReleasedLinks|Kept.*)$' ./cmd/clew ./docs $packages
edit $constants -e "s/BlockFormat = .*/BlockFormat = $(sed -n 's/^format block.//p' "cmd/clew/testdata/$commit.txt")/"

for file in cmd/clew/version.go deploy/helm/clew/Chart.yaml; do
  edit "$file" -e "s/$version/$next-dev/"
done
(cd integration/chart && "${GO:-go}" test -vet=off -count 1 . -update)
edit CHANGELOG.md -e "s/^## $number (unreleased)$/## $next (unreleased)\\
\\
## $number/"
echo "Recorded $number as $commit. Now name it in docs/upgrade.md and storage/FORMAT.md."
