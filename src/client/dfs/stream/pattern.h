/* Recognizing reads that follow each other in sequence or at a constant stride. */
#ifndef CLIENT_DFS_STREAM_PATTERN_H
#define CLIENT_DFS_STREAM_PATTERN_H

#include <stdbool.h>
#include <stdint.h>

/* A smaller read costs as much as one of PATTERN_PAGE_BYTES, and counts as one. */
enum { PATTERN_RUN_NR = 8, PATTERN_PAGE_BYTES = 4096 };

/* A run: reads that follow each other. Threads, or the columns of a table, make several runs at
 * once. */
struct read_run {
	int64_t off, len;        /* of the last read */
	int64_t step;            /* the distance from the read before; for a strided run the mean */
	int64_t origin, step_nr; /* the first offset and the number of steps of that mean */
	int64_t margin; /* bytes to add around a record whose place is known only roughly, or 0 */
	int64_t end;    /* of the furthest read */
	int64_t bytes;
	uint64_t tick;
	bool strided;
	bool from_start; /* it began with the first read, at offset 0 */
};

/* It begins as zeros. */
struct read_pattern {
	struct read_run runs[PATTERN_RUN_NR];
	int64_t last_off;
	uint64_t tick;
};

/* Return the run that the read continues, or NULL. paged: see struct dfs_ahead_read. */
const struct read_run *pattern_note(struct read_pattern *p, int64_t off, int64_t len, bool paged);

/* Does a read at off continue a run exactly? It notes nothing. */
bool pattern_expects(const struct read_pattern *p, int64_t off);

#endif
