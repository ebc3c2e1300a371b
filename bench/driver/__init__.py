"""The groups of bench/run, and what they share."""
