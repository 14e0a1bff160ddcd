# The libraries, by their names in pkg-config. Add yours.
LIBRARIES = engset-http engset-fetch jansson
