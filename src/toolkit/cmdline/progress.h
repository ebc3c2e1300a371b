/*
 * Progress of long work, for who waits: on a terminal one line that is written over and taken away
 * at the end, elsewhere a plain line every ten seconds. Work that ends soon prints nothing.
 */
#ifndef TOOLKIT_CMDLINE_PROGRESS_H
#define TOOLKIT_CMDLINE_PROGRESS_H

#include <stdint.h>
#include <stdio.h>

struct progress {
	FILE *out; /* NULL: nobody is told */
	bool terminal;
	const char *what; /* "checking" */
	const char *unit; /* "objects" */
	uint64_t begin_ns;
	uint64_t told_ns; /* the last line; 0: none yet */
	bool standing;    /* the terminal shows one */
};

struct progress_count {
	uint64_t done;
	uint64_t total;      /* 0: not known */
	uint64_t bytes;      /* that went with it; 0: not counted */
	uint64_t bytes_left; /* 0: none, or not known */
};

/* As often as the caller likes. now_ns: of the clock of begin_ns. */
void progress_tell(struct progress *p, struct progress_count count, uint64_t now_ns);
/* Make room for other output: at the end, and before anything is printed meanwhile. */
void progress_clear(struct progress *p);

#endif
