"""matrix - the parts of scripts/bench-matrix."""
