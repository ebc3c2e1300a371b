/*
 * A fuzz target of one stored format. The product writes the sample from which all inputs come, so
 * no corpus is kept. A target puts right checksums on its input, so that damage reaches the parser.
 */
#ifndef FUZZ_PARSER_H
#define FUZZ_PARSER_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

enum { SAMPLE_MAX = 4096, INPUT_MAX = 2 * SAMPLE_MAX };

#define must(_condition)                                                                           \
	((_condition)                                                                              \
	     ? (void)0                                                                             \
	     : (fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #_condition), abort()))

/* Set the target up, write a valid input to sample, and return its size. It is called once. */
size_t parser_start(uint8_t sample[SAMPLE_MAX]);
/* Return 0 if the product accepts the input. */
int parser_try(const uint8_t *data, size_t size);

#endif
