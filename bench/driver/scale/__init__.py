"""The parts of the group "scale"."""
