#!/bin/sh -e
# The pseudopotential of silicon.
ld1.x <"$(dirname "$0")/atom.in" >atom.log
