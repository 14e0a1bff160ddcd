libraries = $(if $(shell pkg-config --print-errors --exists $(LIBRARIES) && echo yes),$(shell pkg-config $1 $(LIBRARIES)),\
	$(error a library is missing: README.md says how to install it))
override CPPFLAGS += $(call libraries,--cflags)
override LDLIBS += $(call libraries,--libs) $(patsubst -L%,-Xlinker -rpath=%,$(call libraries,--libs-only-L))
