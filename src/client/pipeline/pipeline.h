/* The compiled form of a pipeline, which only this folder uses (README.md). */
#ifndef CLIENT_PIPELINE_H
#define CLIENT_PIPELINE_H

#include <daos_pipeline.h>

#include "base/codec.h"
#include "proto/pipeline/filter.h"

/* A program's pipeline in the form that is sent and evaluated. */
struct compiled {
	struct codec_wr bytes;
	struct filters filters;
};
/* Compile a pipeline. An akey of a filter is found by its name among the iods. The result is that
 * of daos_pipeline_check(). Call compiled_fini() in every case. */
int pipeline_compile(const daos_pipeline_t *pipeline, const daos_iod_t *iods, uint32_t iod_nr,
		     struct compiled *ret_c);
void compiled_fini(struct compiled *c);

#endif
