/* A pool heals without an operator: see test_heal.c. */
#ifndef TESTS_SIM_HEAL_H
#define TESTS_SIM_HEAL_H

#include "cluster.h"
#include "cluster/map/map.h"

enum { FILE_NR = 24, CELL_BYTES = 4096, FILE_CELL_NR = 4 };

/* An array of two stripes. Each cell is filled with the number of the write that it is from. */
struct file {
	struct site *site;
	daos_obj_id_t oid;
	daos_handle_t oh;
	uint32_t acked[FILE_CELL_NR], tried[FILE_CELL_NR];
	bool busy;   /* a call is under way */
	bool failed; /* the last one */
};

struct site {
	struct sc sc;
	uuid_t pool;
	uint32_t rd_fac;
	uint32_t version;
	/* Every third file is written in transactions. With this they also write the next file. */
	bool pairs;
	struct file files[FILE_NR];
	uint32_t order[SC_ENGINES_MAX]; /* the nodes, shuffled */
};

/* Half of the files are replicated and half are coded, each tolerating rd_fac failures. With an odd
 * seed / 32, they have two groups where those fit, so version 2 of placement applies. */
struct site *site_create(uint64_t seed, uint32_t engine_nr, uint32_t rd_fac, uint32_t delay_s);
struct site *site_create_with(struct sc_conf conf, uint32_t rd_fac);
struct site *site_create_sized(struct sc_conf conf, uint32_t rd_fac, uint64_t data_bytes);
/* Start all engines, wait until the pool is whole, and check every copy. */
void site_finish(struct site *s);
void site_destroy(struct site *s);
/* Begin a write or a checked read of each idle file. */
void site_stir(struct site *s);
/* The same, so that the next fault meets writes at any of their steps. */
void site_stir_briefly(struct site *s);
/* The mask of the nodes that have the file, by the client's map. */
uint32_t file_nodes(struct file *f);
/* How many of its members are up to date. */
uint32_t file_member_nr(struct file *f);
/* Read and write it. */
void file_check(struct file *f);
/* The newest map that an engine has. It is valid until time passes. */
const struct pool_map *site_map(struct site *s);
/* Read and write every file that has at most rd_fac members among these nodes. */
void site_check(struct site *s, uint32_t missing);
/* Put the nodes without a replica of the management service first in the order. */
void site_spare_service(struct site *s);
/* With an odd seed / 64, half of the maps that the service pushes are lost. */
void site_delay_maps(struct site *s);
/* For sim_net_lose_if(): no resync ends, or no member learns the outcome of a write. */
bool site_is_resync(const struct sim_net_msg *msg, void *arg);
bool site_is_decision(const struct sim_net_msg *msg, void *arg);
/* All large values of the node. */
void site_corrupt(struct site *s, uint32_t node);
void site_pass_ms(struct site *s, uint32_t ms);
/* Wait until no rebuild is under way. */
void site_rest(struct site *s);
uint32_t site_lacking_nr(struct site *s);
bool site_leads(const struct site *s, uint32_t node);

static inline uint32_t
roll(struct site *s, uint32_t nr)
{
	return (uint32_t)sim_rand_below(s->sc.sim, nr);
}

/* --- groups.c --- */

void scene_each_group(uint64_t seed);
void scene_empty_beside_dead(uint64_t seed);
void scene_one_stays_off(uint64_t seed);
void scene_gap_wiped(uint64_t seed);
void scene_undecided(uint64_t seed);
void scene_undecided_missed(uint64_t seed);
void scene_held_by_bypass(uint64_t seed);

/* --- bypass.c --- */

void scene_bypass(uint64_t seed);
void scene_older_copy_off(uint64_t seed);
void scene_overlapping(uint64_t seed);
void scene_corrupt_cell(uint64_t seed);
void scene_reboot_beside_gone(uint64_t seed);
void scene_corrupt_source(uint64_t seed);

/* --- alarms.c --- */

/* Health names each rank for which a group of any object waits. exact: and no other rank. */
void site_check_named(struct site *s, bool exact);
void scene_unrecorded(uint64_t seed);
void scene_none_kept(uint64_t seed);
void scene_missed_nothing(uint64_t seed);
void scene_many_away(uint64_t seed);

/* --- waits.c --- */

void scene_current_serves(uint64_t seed);
void scene_slow_resyncs(uint64_t seed);
void scene_old_attempt(uint64_t seed);
void scene_corrupt_groups(uint64_t seed);

/* --- refill.c --- */

void scene_refill(uint64_t seed);
void scene_refill_missed(uint64_t seed);
void scene_refill_interrupted(uint64_t seed);
void scene_refill_elsewhere(uint64_t seed);
void scene_refill_all_parity(uint64_t seed);
void scene_refill_index(uint64_t seed);
void scene_refill_overtaken(uint64_t seed);
void scene_refill_unpins(uint64_t seed);

/* --- exclusion.c --- */

void scene_taken_back(uint64_t seed);
void scene_taken_back_unmarked(uint64_t seed);
void scene_not_taken_back(uint64_t seed);

/* --- removal.c --- */

void scene_removal_renews(uint64_t seed);
void scene_renewal_too_narrow(uint64_t seed);
void scene_removed_ranks(uint64_t seed);

/* --- space.c --- */
/* Write erasure-coded objects until the fullest target is so full. */
void site_fill_coded(struct site *s, uint32_t pct);
/* Write or read so much that a rebuild goes in parts. */
void site_blobs(struct site *s, bool write);
void scene_second_failure(uint64_t seed);
void scene_batches_after_restart(uint64_t seed);
void scene_parts(uint64_t seed);
void scene_no_room(uint64_t seed);
void scene_even_limit(uint64_t seed);
void scene_rack_off(uint64_t seed);
void scene_drain_warns(uint64_t seed);
void scene_drain_overflows(uint64_t seed);
void scene_drain_fits(uint64_t seed);
void scene_extension_lacks(uint64_t seed);
void scene_extension_surprises(uint64_t seed);
void scene_extension_helps(uint64_t seed);
void scene_left_empty(uint64_t seed);
void scene_resync_overflows(uint64_t seed);
void scene_resync_full(uint64_t seed);
void scene_roomless(uint64_t seed);
void scene_space_rb(uint64_t seed);
void scene_full_extended(uint64_t seed);
void scene_full_replaced(uint64_t seed);
void scene_fullest_replaced(uint64_t seed);
void scene_other_pool(uint64_t seed);
void scene_scrub(uint64_t seed);

#endif
