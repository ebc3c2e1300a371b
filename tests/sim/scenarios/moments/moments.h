/* The scenes of test_moments.c, and their stage: a cluster, two clients, objects that both have
 * open. */
#ifndef TESTS_SIM_MOMENTS_H
#define TESTS_SIM_MOMENTS_H

#include "cluster.h"

enum { CLIENT_NR = 2, OBJ_MAX = 96, CELL_REC = 4096 };

/* After this long without a write, EC aggregation begins with a stripe's small overwrites. */
#define OVERWRITE_WAIT_NS (12 * SC_SEC)

struct stage;
struct obj {
	struct stage *s;
	uint32_t nr;
	daos_obj_id_t oid;
	daos_handle_t oh[CLIENT_NR];
	uint32_t value; /* to write */
	int rc;
};

struct stage {
	struct sc sc;
	uint32_t obj_nr;
	struct obj objs[OBJ_MAX];
	uint32_t deaf; /* an engine that does not get everything */
	bool silent;   /* nor do others hear it */
	bool healed;
};

/* The container survives so many losses of engines; objects have the classes in turn. */
struct stage *stage_open(uint64_t seed, uint32_t engine_nr, uint64_t losses,
			 const daos_oclass_id_t *classes, uint32_t class_nr, uint32_t obj_nr);
/* The same with another size of each target's NVMe tier. */
struct stage *stage_open_with(uint64_t seed, uint32_t engine_nr, uint64_t losses,
			      const daos_oclass_id_t *classes, uint32_t class_nr, uint32_t obj_nr,
			      uint64_t nvme_bytes);
/* The same in any cluster with CLIENT_NR clients. */
struct stage *stage_open_conf(const struct sc_conf *conf, uint64_t losses,
			      const daos_oclass_id_t *classes, uint32_t class_nr, uint32_t obj_nr,
			      uint64_t nvme_bytes);
/* The same with one object, in a container without checksums. */
struct stage *stage_open_without_checksums(const struct sc_conf *conf, uint64_t losses,
					   daos_oclass_id_t class);
void stage_close(struct stage *s);
/* Of that only what the clients do. */
void stage_leave(struct stage *s);
/* The first three ranks have the replicas of the management service, which needs two of them. */
uint32_t node_of(const struct stage *s, uint32_t rank);

/* One key in each object. It is the second client that expects. */
int co_fn put(const struct obj *o, uint32_t client, daos_handle_t th, uint64_t cond,
	      uint32_t value);
uint32_t co_fn get(const struct obj *o, uint32_t client, daos_handle_t th);
void expect(const struct obj *o, daos_handle_t th, uint32_t want, const char *when);
void put_all(struct stage *s, uint32_t client, uint32_t value);
void expect_all(struct stage *s, daos_handle_t th, uint32_t want, const char *when);
/* The first client begins to write to one object; to all, with tx every other by a transaction. */
void spawn_writer(struct obj *o, uint32_t value, bool tx);
void spawn_writers(struct stage *s, uint32_t value, bool tx);
/* And an array of bytes under another key. */
int cells_io(const struct obj *o, uint32_t client, daos_handle_t th, bool write, uint32_t rec,
	     uint32_t nr, uint8_t *buf);

/* The first client's requests do not arrive any more, or the answers to them. */
void cut_client(struct stage *s, bool requests, bool answers);
/* For sim_net_lose_if(): nobody tells the stage's deaf engine what became of changes, or hears it
 * ask; nobody catches up or repairs. */
bool untold(const struct sim_net_msg *msg, void *arg);
bool catches_up(const struct sim_net_msg *msg, void *arg);

/* Declare the container healthy again. */
void loss_accept(struct sc *sc);

/* order.c */
void scene_refused(uint64_t seed);
void scene_fetched_twice(uint64_t seed);
void scene_order(uint64_t seed);
void scene_given_up(uint64_t seed);
void scene_last_to_go(uint64_t seed);
void scene_adopted_while_led(uint64_t seed);
void scene_deaf(uint64_t seed);
void scene_seen(uint64_t seed);

/* coordinator.c */
void scene_commit_lost(uint64_t seed);
void scene_abandoned(uint64_t seed);

/* return.c */
void scene_back(uint64_t seed);
void scene_untold(uint64_t seed);
void scene_unheard(uint64_t seed);
void scene_half_overwritten(uint64_t seed);
void scene_stopped_alone(uint64_t seed);
void scene_briefly_back(uint64_t seed);
void scene_asking(uint64_t seed);
void scene_asking_ends(uint64_t seed);
void scene_asking_destroyed(uint64_t seed);
void scene_lossy(uint64_t seed);
void scene_interrupted(uint64_t seed);
void scene_knocking(uint64_t seed);
void scene_knocked(uint64_t seed);
void scene_giver(uint64_t seed);
void scene_garbled(uint64_t seed);

/* size.c */
void scene_grown(uint64_t seed);
void scene_grown_truncating(uint64_t seed);
void scene_removed(uint64_t seed);

/* snapshot.c */
void scene_just_started(uint64_t seed);
void scene_ahead(uint64_t seed);
void scene_late_data(uint64_t seed);
void scene_stale_intent(uint64_t seed);
void scene_superseded(uint64_t seed);

/* clock.c */
void scene_one_clock(uint64_t seed);
void scene_all_clocks(uint64_t seed);
void scene_wrong_at_start(uint64_t seed);
void scene_first_server_ahead(uint64_t seed);
void scene_future_stored(uint64_t seed);
void scene_step_then_silent(uint64_t seed);
void scene_client_clock(uint64_t seed);

/* past.c */
void scene_restored(uint64_t seed);
void scene_reverted(uint64_t seed);
void scene_just_reverted(uint64_t seed);
void scene_just_reverted_alone(uint64_t seed);
void scene_just_reverted_coded(uint64_t seed);
void scene_file_reverted(uint64_t seed);
void scene_idle_reverted(uint64_t seed);
void scene_reverted_running(uint64_t seed);
void scene_restored_pools(uint64_t seed);
void scene_two_restored(uint64_t seed);
void scene_restored_in_turn(uint64_t seed);
void scene_restored_beside_down(uint64_t seed);
void scene_given_up_restored(uint64_t seed);
void scene_restored_at_once(uint64_t seed);
void scene_restored_replica(uint64_t seed);
void scene_restored_first(uint64_t seed);
void scene_restored_service(uint64_t seed);
void scene_restored_whole(uint64_t seed);
void scene_stripe_lost(uint64_t seed);
void scene_second_parity_lost(uint64_t seed);
void scene_repeated_after_loss(uint64_t seed);

/* missed.c */
void scene_resized(uint64_t seed);
void scene_retyped(uint64_t seed);
void scene_held_back(uint64_t seed);
void scene_much(uint64_t seed);
void scene_midst(uint64_t seed);
void scene_combed(uint64_t seed);

/* coded.c */
void scene_cells(uint64_t seed);
void scene_fold(uint64_t seed);
void scene_view(uint64_t seed);
void scene_old_parity(uint64_t seed);
void scene_view_missed(uint64_t seed);
void scene_snapshot_missed(uint64_t seed);
void scene_covered_missed(uint64_t seed);
void scene_parity_void(uint64_t seed);
void scene_parity_outdated(uint64_t seed);
void scene_snapshot_parity(uint64_t seed);
void scene_repeated_over_parts(uint64_t seed);

/* parity.c */
void scene_parity_behind(uint64_t seed);
void scene_parity_untold(uint64_t seed);
void scene_parity_adopted(uint64_t seed);
void scene_fold_untold(uint64_t seed);
void scene_parity_passed(uint64_t seed);
void scene_fold_alone(uint64_t seed);
void scene_parity_punched(uint64_t seed);
void scene_parity_overtaken(uint64_t seed);

/* last_parity.c */
void scene_fold_salvaged(uint64_t seed);
void scene_fold_disputed(uint64_t seed);

/* damage.c */
void scene_log_fails(uint64_t seed);
void scene_asked_member_fails(uint64_t seed);
void scene_damaged(uint64_t seed);
void scene_mutual(uint64_t seed);
void scene_needed(uint64_t seed);
void scene_unreadable(uint64_t seed);
void scene_uncomputable(uint64_t seed);
void scene_pinned_rot(uint64_t seed);

/* move.c */
void scene_drained_untold(uint64_t seed);
void scene_drained(uint64_t seed);
void scene_drained_parts(uint64_t seed);
void scene_drained_times(uint64_t seed);
void scene_drained_repeated(uint64_t seed);
void scene_drained_many(uint64_t seed);
void scene_drain_called_off(uint64_t seed);
void scene_wiped(uint64_t seed);

/* load.c */
void scene_punched_moved(uint64_t seed);
void scene_decoded_once(uint64_t seed);
void scene_relayed(uint64_t seed);
void scene_overloaded(uint64_t seed);

/* partial.c */
void scene_partial(uint64_t seed);
void scene_partial_returning(uint64_t seed);
void scene_older_beside_empty(uint64_t seed);
void scene_extended_without(uint64_t seed);
void scene_narrow(uint64_t seed);
void scene_narrow_parts(uint64_t seed);
void scene_resumed(uint64_t seed);

/* large.c */
void scene_too_wide(uint64_t seed);
void scene_large_cells(uint64_t seed);

/* memory.c */
void scene_starved(uint64_t seed);
void scene_checkpoint_starved(uint64_t seed);
void scene_starved_full(uint64_t seed);
void scene_starved_space(uint64_t seed);
void scene_punch_forgotten(uint64_t seed);

#endif
