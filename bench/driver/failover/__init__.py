"""The parts of the group "failover"."""
