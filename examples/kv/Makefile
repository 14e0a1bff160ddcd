NAME = kv
# APPLICATION=cluster/application.c: for several nodes.
APPLICATION = src/application.c
SOURCES = src/commands.c src/connection.c src/lists.c src/resp.c src/store.c $(APPLICATION)
CFLAGS ?= -O2 -g -Wall -Wextra -Wno-unused-parameter
SEEDS = 200
RELEASE = build/release
# One more than the highest number in the release folder.
VERSION := $(shell ls "$(RELEASE)" 2>/dev/null | awk '$$0 + 0 > n { n = int($$0) } END { print n + 1 }')
START = engset run build/release --name $(NAME) $(ARGS)

COMPILE = $(CC) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) -Isrc -DVERSION='"$(VERSION)"'
flags = $(or $(shell pkg-config --cflags --libs $1),$(error pkg-config cannot find Engset: set PKG_CONFIG_PATH))
RPATH = $(patsubst -L%,-Xlinker -rpath=%,$(shell pkg-config --libs-only-L engset))

.PHONY: run test release clean

build/test: test/test.c $(SOURCES) $(wildcard src/*.h) Makefile
	@mkdir -p build
	$(COMPILE) -o $@ test/test.c $(SOURCES) $(call flags,engset) $(RPATH) $(LDLIBS)

# Runs the test in simulated worlds, one for each seed.
test: build/test
	engset test --seeds $(SEEDS) build/test

# Starts the sources as they are now, as version 1 of an empty release folder.
run:
	@! engset status $(NAME) >/dev/null 2>&1 || { echo "$(NAME) runs already: engset stop $(NAME)"; exit 1; }
	rm -rf build/release
	@$(MAKE) --no-print-directory release RELEASE=build/release VERSION=1
	$(START)

# Adds a version to the release folder.
release:
	@test ! -e "$(RELEASE)/$(VERSION)" || { echo "version $(VERSION) exists: give another VERSION"; exit 1; }
	@mkdir -p build
	$(COMPILE) -o build/$(NAME).so $(SOURCES) $(call flags,engset-module) $(LDLIBS)
	cd build && sha256sum $(NAME).so >SHA256SUMS
	install -D -m 644 -t "$(RELEASE)/$(VERSION)" build/$(NAME).so build/SHA256SUMS
	@echo "version $(VERSION) is in $(RELEASE)"

clean:
	rm -rf build
