/* Merges and sorts the rows of `dmg system top`, and escapes the names in them (load.h). */
#include "proto/metrics/load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "runtime/fair.h"

static int
bytes_order(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
	if (a.len != b.len)
		return a.len < b.len ? -1 : 1;
	return a.len > 0 ? memcmp(a.data, b.data, a.len) : 0;
}

static int
by_subject(const void *x, const void *y)
{
	const Share__Load *a = *(Share__Load *const *)x, *b = *(Share__Load *const *)y;

	if (a->who != b->who)
		return a->who < b->who ? -1 : 1;
	return bytes_order(a->pool_uuid, b->pool_uuid) ?: bytes_order(a->cont_uuid, b->cont_uuid) ?: strcmp(a->node, b->node);
}

/* Return how busy a row is, for sorting. Jobs on a busy drive get equal shares, so the requests in
 * flight count too. */
static double
weight_of(const Share__Load *row)
{
	return row->bytes + (row->requests + (double)row->in_flight) * FAIR_REQUEST_COST;
}

static int
by_weight(const void *x, const void *y)
{
	double a = weight_of(*(Share__Load *const *)x), b = weight_of(*(Share__Load *const *)y);

	return (a < b) - (a > b) ?: by_subject(x, y);
}

size_t
load_merge(Share__Load **rows, size_t nr)
{
	size_t last = 0;

	if (nr == 0)
		return 0;
	qsort((void *)rows, nr, sizeof(Share__Load *), by_subject);
	for (size_t i = 1; i < nr; i++) {
		if (by_subject((void *)&rows[last], (void *)&rows[i]) != 0) {
			rows[++last] = rows[i];
			continue;
		}
		/* Swap, because each row is freed with its strings. */
		if (rows[last]->job[0] == '\0') {
			char *empty = rows[last]->job;

			rows[last]->job = rows[i]->job;
			rows[i]->job = empty;
		}
		rows[last]->requests += rows[i]->requests;
		rows[last]->bytes += rows[i]->bytes;
		rows[last]->put_off += rows[i]->put_off;
		rows[last]->wait_s += rows[i]->wait_s;
		rows[last]->in_flight += rows[i]->in_flight;
	}
	qsort((void *)rows, last + 1, sizeof(Share__Load *), by_weight);
	return MIN(last + 1, LOAD_ROWS_MAX);
}

const char *
name_escape(const char *name, char text[NAME_TEXT_LEN])
{
	size_t len = 0;

	text[0] = '\0';
	for (const unsigned char *c = (const unsigned char *)name;
	     *c != '\0' && len < NAME_TEXT_LEN; c++)
		len += snprintf(text + len, NAME_TEXT_LEN - len,
				*c >= ' ' && *c <= '~' ? "%c" : "\\x%02x", *c);
	return text;
}
