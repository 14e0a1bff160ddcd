# Makefile - the usual commands. Meson builds; this installs what is missing and calls the right script.

PREFIX ?= /usr/local
DESTDIR ?=
export DESTDIR

.DEFAULT_GOAL := help
.PHONY: help demo test test-long check bench soak install docs clean

help:
	@echo 'make demo        see a telephone exchange survive its own crashes'
	@echo 'make check       the tests of the modules with gcc alone, after a change of a line'
	@echo 'make test        every build, every test; the last line counts them'
	@echo 'make test-long   the same with every repetition in full'
	@echo 'make bench       measure, and compare with Erlang and Go'
	@echo 'make soak        50,000 calls and twenty minutes of faults; writes build/soak.md'
	@echo 'make install     build for release and install (PREFIX=$(PREFIX), DESTDIR=$(DESTDIR))'
	@echo 'make docs        write docs/reference from the header comments'
	@echo 'make clean       remove build/'
	@echo 'Each installs the Debian packages that it misses, and says which.'

demo:
	@scripts/setup.sh demo
	@scripts/demo.sh

test:
	@scripts/test.sh

check:
	@scripts/test.sh check

test-long:
	@ES_TEST_ROUNDS=1 scripts/test.sh

bench:
	@scripts/setup.sh bench
	@scripts/bench.sh
	@scripts/bench-cores
	@scripts/bench-exchange
	@scripts/bench-upgrade
	@scripts/moved-lines

soak:
	@scripts/soak.sh

install:
	@PREFIX='$(PREFIX)' scripts/install.sh

docs:
	@scripts/setup.sh docs
	@scripts/reference

clean:
	rm -rf build
