# make up     builds, and starts three replicas on this machine
# make down   stops them; their data stays in run/
# make clean  stops them, and removes run/
# make test   passes the tests
# make check-all runs the suites that are too slow for CI: a rolling upgrade, long fault tests, MinIO,
#             Keycloak, and the policy limits
# make chaos  attacks three replicas for SECONDS=60 and looks for what was lost;
#             also REPLICAS=5, SEED=n and DISTANCE=milliseconds between replicas
# make abuse  floods a replica in every way that strangers have, while a client joins
# make fuzz   gives every parser bad input for SECONDS=60, and says what it broke
# make audit  checks the licences, sources and known faults of what is built in;
#             OFFLINE=1 leaves out the faults
# make build  builds the server: target/release/quorumscale
# make deb    packs it for Debian, into target/deb
# make release makes all files of a release: packages, archives, images, checksums (tools/release)
# make sim    simulates SEEDS=100 clusters under faults; SEED=n runs that one again
# make bench  measures what things cost, and three fresh replicas with NODES="100 300 1000"
#             clients each time (docs/concepts/performance.md); tools/bench has more settings

# make corpus compares the policy language with what Tailscale's service answered:
#             POLICY_CORPUS names the captures, folders or archives of them

# What is beside the project, if it is there.
POLICY_CORPUS ?= $(wildcard ../shared/policy-corpus.tar.zst ../shared/policy-corpus-more)

.PHONY: up down clean build test check-all chaos abuse fuzz audit sim corpus bench deb release

up:
	@cluster/up

down:
	@cluster/down

clean: down
	rm -rf run

build:
	@tools/check build
	@tools/build

test:
	@tools/check test
	@tools/test

check-all:
	@tools/check test
	@tools/upgrade-test
	@tools/slow-test
	@$(MAKE) --no-print-directory chaos DISTANCE=160 SECONDS=90
	@tools/minio-test
	@tools/keycloak-test
	@tools/build
	@python3 benches/policy_limits.py target/release/quorumscale

chaos:
	@tools/check build
	@CHAOS_SECONDS=$(SECONDS) CHAOS_REPLICAS=$(REPLICAS) CHAOS_SEED=$(SEED) CHAOS_DISTANCE=$(DISTANCE) tools/chaos

abuse:
	@tools/check build
	@tools/abuse

fuzz:
	@tools/check test
	@tools/fuzz $(or $(SECONDS),60)

audit:
	@tools/audit $(if $(OFFLINE),--offline)

sim:
	@tools/check test
	@SIM_SEEDS=$(or $(SEEDS),100) SIM_SEED=$(SEED) tools/cargo test --release --locked --lib \
	  simulated_clusters_keep -- --nocapture

corpus:
	@tools/check test
	@tools/corpus $(POLICY_CORPUS)

bench:
	@tools/check build
	@tools/bench

deb:
	@tools/check build
	@tools/build optimized
	@tools/deb

release:
	@tools/check release
	@tools/release
