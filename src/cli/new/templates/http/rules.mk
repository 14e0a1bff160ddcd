# The libraries, by their names in pkg-config. Add yours.
LIBRARIES = libmicrohttpd jansson sqlite3 libpq
PACKAGES = libmicrohttpd-dev libjansson-dev libsqlite3-dev libpq-dev
libraries = $(if $(shell pkg-config --print-errors --exists $(LIBRARIES) && echo yes),$(shell pkg-config $1 $(LIBRARIES)),\
	$(error a library is missing. On Debian and Ubuntu: apt install $(PACKAGES)))
override CPPFLAGS += $(call libraries,--cflags)
override LDLIBS += $(call libraries,--libs)

# Runs the test on a new SQLite file. DATABASE=postgresql://... names another database, which must be empty.
DATABASE = build/test.db
test: $(TEST)
	rm -f build/test.db*
	$(TEST) '$(DATABASE)'
