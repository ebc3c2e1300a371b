"""The parts of the group "tools"."""
