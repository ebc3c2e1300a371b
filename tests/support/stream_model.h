/* Random runs of reads and writes on a buffered mount, compared with local files. */
#ifndef TESTS_STREAM_MODEL_H
#define TESTS_STREAM_MODEL_H

#include <daos.h>
#include <daos_fs.h>

/* A mount that libdfs takes for that of another process, and so stores nothing for. */
dfs_t *stream_model_stranger(daos_handle_t poh, daos_handle_t coh);
/* It fails through cmocka. disturb, which may be NULL, is called before each step. */
void stream_model_run(daos_handle_t poh, daos_handle_t coh, uint64_t seed, uint32_t step_nr,
		      void (*disturb)(void *arg, uint32_t step));

#endif
