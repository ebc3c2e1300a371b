all: streams-c streams-cxx streams-fortran

streams-c: streams.c
	gcc -o $@ $<
streams-cxx: streams.cpp
	g++ -std=c++23 -o $@ $<
streams-fortran: streams.f90
	gfortran -o $@ $<
