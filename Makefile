# make up         builds the server and starts three replicas on this machine
# make down       stops them and keeps their data in run/
# make clean      stops them and deletes run/
# make build      builds target/release/quorumscale
# make test       runs the unit and end-to-end tests; ALL=1 adds the heavy ones (tests/support/heavy-tests)
# make check-all  runs the slow suites, which test packages and third-party software (tools/suites)
# make chaos      injects faults into three replicas for SECONDS=60 and checks that no write was lost, then runs drills
#                 that measure the traffic of stock clients; also takes ONLY=random, drills, copies or lasting,
#                 REPLICAS=5, SEED=n and DISTANCE=milliseconds between replicas
# make soak       runs random faults and drills for SECONDS=7200, mostly without restarts, and checks for lost writes,
#                 revoked credentials that work, and leaks; needs root; also takes REPLICAS=5 and SEED=n
# make sim        simulates SEEDS=100 clusters under faults; SEED=n repeats one of them
# make abuse      floods a replica with unauthenticated traffic while a client joins
# make fuzz       gives every parser mutated input for SECONDS=60
# make corpus     compares the policy language with captures of Tailscale's service;
#                 POLICY_CORPUS lists their directories or archives
# make audit      checks the dependencies' licenses, sources and advisories; OFFLINE=1 skips the advisories
# make bench      runs the benchmarks, with NODES="100 300 1000" clients; "tools/bench --help" lists more
# make deb        builds the Debian package in target/deb
# make release    builds a release's packages, archives, images and signed checksums (tools/package/release);
#                 RELEASE_KEY is the minisign key, and PGO=1 adds profile-guided optimization

# The captures are not part of the repository.
POLICY_CORPUS ?= $(wildcard ../shared/policy-corpus.tar.zst ../shared/policy-corpus-more ../shared/policy-corpus-open)

.PHONY: up down clean build test check-all chaos soak abuse fuzz audit sim corpus bench deb release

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
	@tools/test $(if $(ALL),,--heavy skip)

check-all:
	@tools/check test
	@tools/suites all

chaos:
	@tools/check build
	@CHAOS_SECONDS=$(SECONDS) CHAOS_REPLICAS=$(REPLICAS) CHAOS_ONLY=$(ONLY) CHAOS_SEED=$(SEED) CHAOS_DISTANCE=$(DISTANCE) tests/chaos/run

soak:
	@tools/check build
	@CHAOS_SECONDS=$(or $(SECONDS),7200) CHAOS_REPLICAS=$(REPLICAS) CHAOS_ONLY=soak CHAOS_SEED=$(SEED) tests/chaos/run

abuse:
	@tools/check build
	@tests/abuse/run

fuzz:
	@tools/check test
	@tests/fuzz/run $(or $(SECONDS),60)

audit:
	@tools/audit $(if $(OFFLINE),--offline)

sim:
	@tools/check test
	@SIM_SEEDS=$(or $(SEEDS),100) SIM_SEED=$(SEED) tools/cargo-test --lib simulated_clusters_keep -- --nocapture

corpus:
	@tools/check test
	@tests/corpus/run $(POLICY_CORPUS)

bench:
	@tools/check build
	@tools/bench

deb:
	@tools/check build
	@tools/build optimized
	@tools/package/deb

release:
	@tools/check release
	@tools/package/release
