#!/bin/sh -e
# Two interpreters, one after the other, import about 450 modules.
for _ in 1 2; do
	PYTHONPATH=$PWD/../shared /usr/bin/python3 -c 'import sympy; print(sympy.factorint(1001))' >>answers
done
