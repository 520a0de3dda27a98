package recipes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

func TestMain(m *testing.M) { harness.Main(m) }

const (
	recipesPage   = "frameworks.md"
	pythonHeading = "Python" // its commands precede each recipe for Python
)

// A recipe pairs a section of the manual with a program. The section's last command starts the program.
type recipe struct {
	page    string // if it is not recipesPage. Such a page sets all variables itself
	heading string
	program string // a folder of testdata
	version string // of the framework, for pom.xml
	worker  bool   // it takes tasks, and no HTTP requests
	logs    bool   // the manual says that it sends log records
	noRetry bool   // the manual says that it loses refused spans
	ctrlC   bool   // SIGTERM does not end it
	lint    string // a command that checks the program once the recipe has built it
	// drive, if set, sends more requests to the running program, and checks Clew's counts.
	drive func(address string)
}

var (
	javaRecipes = []recipe{
		{heading: "Java with the agent", program: "spring", version: "4.2.1", logs: true},
		{heading: "Spring Boot 4.2", program: "spring", version: "4.2.1"},
		{heading: "Spring Boot 3.5", program: "spring", version: "3.5.16"},
		{heading: "Quarkus 3.40", program: "quarkus", version: "3.40.2.1", logs: true, noRetry: true},
	}
	pythonRecipes = []recipe{
		{heading: "Django 6.1", program: "django", logs: true},
		{heading: "Flask 3.1", program: "flask", logs: true},
		{heading: "FastAPI 0.171", program: "fastapi"},
		{heading: "Celery 5.7", program: "celery", worker: true},
	}
	rustRecipe = recipe{heading: "Rust with axum 0.8", program: "rust"}
	nodeRecipe = recipe{heading: "Node with NestJS 12", program: "nestjs", lint: "npm run lint"}
	goRecipe   = recipe{heading: "Go with net/http and pgx", program: "go", lint: `gofmt -d . && go vet`}
)

func TestJava(t *testing.T) {
	effort.RequireSuite(t, effort.Recipes)
	t.Parallel()
	for _, r := range javaRecipes { // one at a time, because Maven does not lock its local repository
		t.Run(r.heading, func(t *testing.T) {
			s := sectionOf(t, recipesPage, r.heading)
			p := newProject(t, r.program, t.TempDir())
			clew := startClew(t, r)
			fill := strings.NewReplacer("FRAMEWORK_VERSION", r.version, "<!-- the manual's dependencies -->", s.fenced["xml"])
			p.write(t, "pom.xml", fill.Replace(p.read(t, "pom.xml")))
			p.write(t, "src/main/resources/application.properties", clew.readdress(s.fenced["properties"]))

			// These JVMs are short-lived, so the optimizing compiler would only cost time.
			p.export("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
			p.export("QUARKUS_ANALYTICS_DISABLED", "true")
			for _, cloud := range []string{"AWS", "AZURE", "GCP"} {
				p.export("OTEL_RESOURCE_PROVIDERS_"+cloud+"_ENABLED", "false")
			}
			p.run(t, "mvn --batch-mode --quiet -Dmaven.test.skip package") // pom.xml makes each warning of -Xlint an error
			follow(t, r, p, clew)
		})
	}
}

func TestPython(t *testing.T) {
	effort.RequireSuite(t, effort.Recipes)
	t.Parallel()
	common := sectionOf(t, recipesPage, pythonHeading)
	tools := installPython(t, common)
	tools.run(t, "ruff check --no-cache --target-version py315 --select E,F,W,I,B,UP,ANN .", "ruff format --no-cache --diff .")
	tools.export("MYPY_CACHE_DIR", cached(t, "mypy"))
	for _, r := range pythonRecipes {
		tools.run(t, "cd "+r.program+" && mypy --strict .")
		t.Run(r.heading, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, r.program, t.TempDir())
			p.exports = append(p.exports, tools.exports...)
			p.exports = append(p.exports, common.exports...)
			follow(t, r, p, startClew(t, r))
		})
	}
}

// installPython returns a copy of all programs, and a virtual environment with their packages and the manual's.
// The environment is made anew if its commands or versions change, so that no leftover hides a missing package.
func installPython(t *testing.T, manual section) *project {
	p := newProject(t, ".", t.TempDir())
	venv := cached(t, "python")
	p.export("PATH", filepath.Join(venv, "bin")+":"+os.Getenv("PATH"))
	p.export("PIP_CONSTRAINT", filepath.Join(p.dir, "constraints.txt"))

	commands := []string{"pip install celery celery-types django django-stubs fastapi flask gunicorn mypy ruff uvicorn"}
	commands = append(commands, manual.commands...)
	wanted := strings.Join(commands, "\n") + "\n" + p.read(t, "constraints.txt")
	installed, _ := os.ReadFile(filepath.Join(venv, "installed.txt"))
	if string(installed) == wanted {
		return p
	}
	if err := os.RemoveAll(venv); err != nil {
		t.Fatal(err)
	}
	p.export("VIRTUAL_ENV", venv)
	p.run(t, `python3 -m venv "$VIRTUAL_ENV"`)
	p.run(t, commands...)
	if err := os.WriteFile(filepath.Join(venv, "installed.txt"), []byte(wanted), 0o644); err != nil {
		t.Fatal(err)
	}
	return p
}

// TestGetStarted takes the program from the page too.
func TestGetStarted(t *testing.T) {
	effort.RequireSuite(t, effort.Recipes)
	t.Parallel()
	r := recipe{page: "get-started.md", heading: "Trace a program", ctrlC: true}
	p := &project{dir: t.TempDir()}
	p.write(t, "shop.js", sectionOf(t, r.page, r.heading).fenced["js"])
	follow(t, r, p, startClew(t, r))
}

func TestRust(t *testing.T) {
	effort.RequireSuite(t, effort.Recipes)
	t.Parallel()
	s := sectionOf(t, recipesPage, rustRecipe.heading)
	p := newProject(t, rustRecipe.program, cached(t, "rust")) // Cargo would keep one build for each path
	p.write(t, "Cargo.toml", p.read(t, "Cargo.toml")+s.fenced["toml"])
	p.write(t, "src/telemetry.rs", s.fenced["rust"])
	p.export("CARGO_TARGET_DIR", cached(t, "cargo"))
	// Clippy runs within the build, because cargo clippy would compile the dependencies a second time.
	p.export("RUSTC_WORKSPACE_WRAPPER", "clippy-driver")
	p.run(t, "cargo fmt --check", "cargo build --locked")
	follow(t, rustRecipe, p, startClew(t, rustRecipe))
}

func TestNode(t *testing.T) {
	effort.RequireSuite(t, effort.Recipes)
	t.Parallel()
	r := nodeRecipe
	p := newProject(t, r.program, t.TempDir())
	p.write(t, "src/modules.ts", sectionOf(t, recipesPage, r.heading).fenced["ts"])
	p.export("DO_NOT_TRACK", "1") // Prisma's command reports its use otherwise
	p.export("NO_UPDATE_NOTIFIER", "1")
	p.run(t, "npm install")
	startRedis(t, p)
	db := startPostgres(t, p)
	defer db.stop(t, true)
	clew := startClew(t, r)

	r.drive = func(address string) {
		d := newDriver(address, "GET /split/:people")
		d.call(t, "GET /admin", "/admin", refused)
		add := func(id, people int, want counts) {
			d.graphQL(t, "mutation AddBill", fmt.Sprintf("{ addBill(id: %d, people: %d) { id } }", id, people), want)
		}
		const shares = "{ bills { id share } }"
		add(1, 2, succeeded)
		add(2, 3, succeeded)
		add(2, 3, failed)
		add(3, -1, refused)
		d.graphQL(t, "query Bills", shares, succeeded)
		add(3, 0, succeeded) // its job fails, and so does its share within the list
		d.graphQL(t, "query Bills", shares, failed)
		d.requests.add("process receipts", counts{Calls: 3, Errors: 1})
		clew.awaitCounts(t, d.requests, tally{"database": db.statements(t), "queue": {Calls: 3}})
	}
	follow(t, r, p, clew)
}

func TestGo(t *testing.T) {
	effort.RequireSuite(t, effort.Recipes)
	t.Parallel()
	r := goRecipe
	p := newProject(t, r.program, t.TempDir())
	p.write(t, "telemetry.go", sectionOf(t, recipesPage, r.heading).fenced["go"])
	db := startPostgres(t, p)
	defer db.stop(t, true)
	clew := startClew(t, r)

	r.drive = func(address string) {
		d := newDriver(address, "GET /split/{people}")
		d.call(t, "GET /admin", "/admin", refused)
		d.call(t, "POST /bills/{id}", "/bills/1", succeeded)
		d.call(t, "POST /bills/{id}", "/bills/2", succeeded)
		d.call(t, "POST /bills/{id}", "/bills/2", failed)
		clew.awaitCounts(t, d.requests, tally{"database": db.statements(t)})
	}
	follow(t, r, p, clew)
}
