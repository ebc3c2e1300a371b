#!/bin/sh -e
# 864 atoms of a liquid, with a trajectory, a file for each frame, restart files and a log.
lmp -in argon.in -log argon.log -screen none
