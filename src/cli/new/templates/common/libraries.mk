# The libraries, by their names in pkg-config. Add yours.
LIBRARIES =
