NAME = my_app
SOURCES = $(wildcard src/*.c)
CFLAGS ?= -O2 -g -Wall -Wextra -Wno-unused-parameter
# In a guarded build a heap overflow, a use after free or a double free terminates only its process. The checks cost
# processor time and memory: see docs/how-to/guarded.md of Engset. With GUARDED ?= 0 such a bug can corrupt other
# processes or terminate the node, and neither the memory limits nor the leak reports cover malloc().
GUARDED ?= 1
RELEASE = build/release
# One more than the highest number in the release directory.
VERSION := $(shell ls "$(RELEASE)" 2>/dev/null | awk '$$0 + 0 > n { n = int($$0) } END { print n + 1 }')
START = engset run build/release --name $(NAME) $(ARGS)

ifeq ($(filter 0 1,$(GUARDED)),)
$(error GUARDED must be 0 or 1)
endif
TEST = build/test$(if $(filter 1,$(GUARDED)),-guarded)

flags = $(or $(shell pkg-config $1),$(error pkg-config cannot find Engset: set PKG_CONFIG_PATH))
lacks_guarded = $(shell pkg-config --exists engset && ! pkg-config --exists engset-guarded && echo yes)
guarded = $(if $(lacks_guarded),$(error this Engset has no guarded build: add GUARDED=0),engset-guarded)
MODULE_PACKAGES = engset-module $(if $(filter 1,$(GUARDED)),$(guarded))
# After each error clang would list six of Engset's macros. It still reports every error.
# It would also warn of LDFLAGS in a command that only compiles.
FOR_CLANG := $(if $(findstring clang,$(shell $(CC) --version 2>&1)),-fmacro-backtrace-limit=1 -Qunused-arguments)
# If two flags conflict, the later one wins, so yours come after Engset's.
compile = $(CC) $(FOR_CLANG) $(call flags,--cflags $1) $(CPPFLAGS) $(CFLAGS) $(LDFLAGS) -Isrc -DES_CLEARS_OUT -DVERSION='"$(VERSION)"' -DGUARDED=$(GUARDED)
RPATH = $(patsubst -L%,-Xlinker -rpath=%,$(shell pkg-config --libs-only-L engset))

.PHONY: run test release clean always
.DEFAULT_GOAL = $(TEST)

# For the test, an edit compiles only the files that it affects. A release compiles all.
PACKAGE = $(if $(filter 1,$(GUARDED)),$(guarded),engset)
# The object of ../a.c must stay in the directory of its build. A file that is not C goes to the link command.
object = $(if $(filter %.c,$1),$(TEST).objects/$(subst ../,@up/,$(1:.c=.o)),$1)
OBJECTS = $(foreach source,test/test.c $(SOURCES),$(call object,$(source)))
LINK = $(call compile,$(PACKAGE)) -o $(TEST) $(OBJECTS) $(call flags,--libs $(PACKAGE)) $(RPATH) $(LDLIBS)
# Rewrites a file only if the command has changed, so that what depends on it is then built again.
record = @mkdir -p $(@D); printf '%s\n' '$(subst ','\'',$1)' >$@.new; cmp -s $@.new $@ && rm $@.new || mv $@.new $@

# Make expands $$(...) after it has read the whole file, so a later line can add to SOURCES.
.SECONDEXPANSION:
$(TEST): VERSION = 1
$(TEST): $$(OBJECTS) $(TEST).objects/link
	$(LINK)
$(TEST).objects/%.o: $$(subst @up/,../,$$*).c $(TEST).objects/compile
	@mkdir -p $(@D)
	$(call compile,$(PACKAGE)) -MD -MP -c -o $@ $<
$(TEST).objects/compile: always
	$(call record,$(call compile,$(PACKAGE)))
$(TEST).objects/link: always
	$(call record,$(LINK))
-include $(shell find $(TEST).objects -name '*.d' 2>/dev/null)

# Runs the current sources as version 1 of an empty release directory.
run:
	@! engset status $(NAME) >/dev/null 2>&1 || { echo "$(NAME) runs already: engset stop $(NAME)"; exit 1; }
	rm -rf build/release
	@$(MAKE) --no-print-directory release RELEASE=build/release VERSION=1
	$(START)

# Adds a version to the release directory.
release:
	@test ! -e "$(RELEASE)/$(VERSION)" || { echo "version $(VERSION) exists: choose another VERSION"; exit 1; }
	@mkdir -p build
	$(call compile,$(MODULE_PACKAGES)) -o build/$(NAME).so $(SOURCES) $(call flags,--libs $(MODULE_PACKAGES)) $(LDLIBS)
	cd build && sha256sum $(NAME).so >SHA256SUMS
	install -D -m 644 -t "$(RELEASE)/$(VERSION)" build/$(NAME).so build/SHA256SUMS
	@echo "version $(VERSION) is in $(RELEASE)"

# For editors with clangd. It rejects gcc's options, so it gets only directories, macros and warnings.
.PHONY: compile_flags.txt
$(TEST) release: | compile_flags.txt
compile_flags.txt: override CC = -xc
compile_flags.txt: override LDFLAGS =
compile_flags.txt:
	@printf '%s\n' $(call compile,engset) | grep -E '^([^-]|-[xIDUi]|-std=|-W(all|extra|no-unused-parameter)$$)' >$@

clean:
	rm -rf build
