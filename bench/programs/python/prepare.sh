#!/bin/sh -e
# SymPy as pip would install it, without its tests.
tar -c -C /usr/lib/python3/dist-packages --exclude=tests sympy mpmath | tar -x
/usr/bin/python3 -m compileall -q .
