# A thin front: each target is one command that also stands in CONTRIBUTING.md.
.PHONY: all check test lint fmt run sim sim-shrink sim-mutants sim-corpus sim-ledger chaos chaos-mutants chaos-ledger
.PHONY: clean help tools
all: ## the debug build
	cmake --preset debug
	cmake --build --preset debug
check: tools all ## lint, unit and model tests on the debug build
	ctest --test-dir build/debug --output-on-failure -LE '^(long|short|e2e|differential|bench|chaos)$$'
test: ## the quick tests; scripts/test --ci is what CI runs
	./scripts/test
lint: all ## the conventions that a program can check
	ctest --test-dir build/debug --output-on-failure -L '^lint$$'
fmt: ## lays the code out as clang-format 14 does
	git ls-files -z '*.c' '*.h' | xargs -0 clang-format -i
run: ## a cluster on this machine
	./scripts/run
sim: tools ## the simulator: fresh seeds for SECONDS=600 (FIRST=n), or SEED=n again (V=1: every message)
	./scripts/sim $(if $(SEED),replay $(SEED) $(if $(V),-v),run --seconds $(or $(SECONDS),600) $(addprefix --first ,$(FIRST))) $(ARGS)
sim-shrink: tools ## a smaller run of SEED=n that still fails
	./scripts/sim shrink $(SEED) $(ARGS)
sim-mutants: tools ## are planted faults found?
	./scripts/sim mutants $(ARGS)
sim-corpus: tools ## every seed of the simulator that ever failed
	./scripts/sim corpus $(ARGS)
sim-ledger: ## what the long runs of the simulator add up to
	./scripts/sim ledger
chaos: tools ## faults on real daemons for SECONDS=300, all from SEED=n (EXPERIMENT=mixed; ARGS='--faults kill,partition')
	./scripts/chaos run $(or $(EXPERIMENT),mixed) --seconds $(or $(SECONDS),300) $(addprefix --seed ,$(SEED)) $(ARGS)
chaos-mutants: tools ## does the chaos rig find planted faults?
	./scripts/chaos mutants $(ARGS)
chaos-ledger: ## what the long runs of the chaos rig add up to
	./scripts/chaos ledger
tools:
	@pkg-config --exists cmocka || { echo 'The tests need packages that building does not: run ./scripts/setup'; exit 1; }
clean: ## removes what was built
	rm -rf build
help: ## this list
	@sed -n 's/^\([a-z-]*\):.*## /\1\t/p' Makefile
