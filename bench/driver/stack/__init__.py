"""The parts of the group "stack"."""
