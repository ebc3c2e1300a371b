/*
 * Somebody who fills the workload's pool, now and then, and removes it all again. It is a program
 * of the last client, with a container of its own.
 */
#ifndef SIM_HOARD_H
#define SIM_HOARD_H

#include "cluster.h"

struct hoard {
	struct sc *sc;
	uint32_t client;
	daos_handle_t coh, oh;
	bool open, stop;
	uint64_t until_ns; /* how long it keeps what it has; 0: it has nothing, and wants nothing */
	uint32_t fill_nr;
	uint64_t value_nr; /* so far */
	uint32_t least;
	uint8_t *buf;
};

/* The clients are connected to the pool. class: of what it writes. least: the smallest values,
 * which should go where the largest do. */
void hoard_begin(struct hoard *h, struct sc *sc, daos_oclass_id_t class, uint32_t least);
/* Fill the pool, and keep it full for about so long; nothing while it is at it. */
void hoard_fill(struct hoard *h, uint64_t ns);
/* The program comes to an end: see sc_join(). */
void hoard_calm(struct hoard *h);
/* When all engines are there: everything is removed, and the pool can be written again. */
void hoard_end(struct hoard *h);
/* Only remove everything, for a pool that others may keep full. */
void hoard_remove(struct hoard *h);

#endif
