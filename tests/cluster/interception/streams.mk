all: streams-c streams-cxx streams-fortran

streams-c: streams.c
	gcc -o $@ $<
streams-cxx: streams.cpp
	g++ -o $@ $<
streams-fortran: streams.f90
	gfortran -o $@ $<
