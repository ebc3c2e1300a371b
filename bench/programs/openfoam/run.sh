#!/bin/sh -e
# Flow into a channel. It writes 25 time steps, and keeps the last ten.
export WM_PROJECT_DIR=/usr/share/openfoam
blockMesh >mesh.log
icoFoam >solver.log
