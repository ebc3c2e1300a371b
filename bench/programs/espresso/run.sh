#!/bin/sh -e
# The relaxation of a silicon crystal, with the wave functions in files.
pw.x -in crystal.in >crystal.log
grep -E '^!|Total force' crystal.log >energies
