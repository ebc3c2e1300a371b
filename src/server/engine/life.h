/* The stages of an engine's life (life.c) that have files of their own, and what they share. */
#ifndef SERVER_ENGINE_LIFE_H
#define SERVER_ENGINE_LIFE_H

#include "proto/leases.h"
#include "server/engine/engine_internal.h"

/* --- life.c --- */

#define KEPT_PREFIX "lost." /* of the files of a pool that the superblock may have lost */

void co_fn life_sleep(struct engine *e, uint64_t until_ns);
/* When the next period begins. All periods count from one moment, so that an idle engine wakes once
 * for all its periodic work. */
uint64_t life_next_period_ns(const struct engine *e, uint64_t now_ns, uint32_t period_ms);
/* Tell the process to which system the storage belongs, if to any. */
void life_tell_system(struct engine *e);
/* The end of this life; the process decides what to do. */
void life_fail(struct engine *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Tell the replica, if there is one, which formats the features allow. */
void life_upgrade_replica(struct engine *e);
/* End the replica, if there is one (that failed). */
void co_fn life_end_mgmt(struct engine *e, bool only_failed);
/* The service does not answer: start one that failed again, from what it has stored. A service that
 * has its majority would replace it. */
void co_fn life_revive_mgmt(struct engine *e);
/* Erase the replica if it was not started for being outdated. */
int co_fn life_drop_outdated_replica(struct engine *e);
/* The service names no voter at this address: delete the replica here if it has been removed. */
void life_replica_doubt(struct engine *e);

/* --- conversion.c --- */

/* Call it before a join. -DER_DF_INCOMPT: the system or a pool is below level 10. */
int co_fn life_conversion_check(struct engine *e);

/* --- clock.c --- */

uint64_t life_epoch_before(uint64_t epoch, uint64_t ms);
int co_fn life_set_clock(struct engine *e);
/* After the pools are open. */
int co_fn life_note_stored(struct engine *e);
/* A restored ceiling does not cover the last reads. Call it when the system time is known. */
int co_fn life_assume_all_read(struct engine *e);
/* Must it store its whole_to before the next heartbeat? The others then drop older history. */
bool life_ceiling_is_due(const struct engine *e);
void life_clock_report(struct engine *e, Mgmt__ClockReport *ret_report);
/* The service has answered a request that left at sent_ns. time is NULL if its release has none. */
void life_take_time(struct engine *e, const Mgmt__SystemTime *time, uint64_t sent_ns);

/* The storage counts as recent as this mark again. */
int co_fn life_ceiling_restore(struct engine *e, uint64_t mark);

/* --- marks.c --- */

/* Before a heartbeat: make a mark if something was written. */
void co_fn life_mark(struct engine *e);
void life_storage_report(struct engine *e, Mgmt__StorageReport *ret_report);
void life_take_marks(struct engine *e, const Mgmt__StorageMarks *marks); /* may be NULL */

/* --- vetting.c --- */

/* Ask the other engines about this storage, before its replica starts. -DER_NOMEM. */
int co_fn life_vetting_begin(struct engine *e);
/* Act on their answers, after an attempt to start the replica. */
void co_fn life_vetting_started(struct engine *e);
/* Ask those again that have not answered. */
void life_vetting_ask(struct engine *e);
/* Tell whether the replica may take messages from the peer at this address. */
bool life_vetting_hears(const char *uri, void *engine);
/* Stop the replica that the engine found at its start, because the storage is older than the mark.
 */
void co_fn life_vetting_fail(struct engine *e, uint64_t mark);
void life_vetting_fini(struct engine *e);

/* --- outdated.c --- */

/* The answer to a join. 0: join again at once; -DER_AGAIN: after a pause. */
int co_fn life_outdated(struct engine *e, const Mgmt__Outdated *outdated);
/* The storage is older than this mark. The next join says so. */
void life_note_outdated(struct engine *e, uint64_t mark);

/* --- health.c --- */
/* For engine_helper(): takes targets out of service whose device hangs or keeps failing. */
void co_fn life_watch_devices(void *arg);

/* --- handover.c --- */
void co_fn life_hand_over(struct engine *e);

/* --- reach.c --- */
int life_reach_start(struct engine *e);
/* The probes that fail, for a heartbeat or a join. The list is valid until the next call. */
size_t life_reach_report(struct engine *e, Mgmt__Unreached ***ret_list);
/* Start the probes for a judgement of the health. */
void life_reach_check(struct engine *e);
/* The ranks that have not answered those yet. The list is valid until the next call. */
size_t life_reach_unanswered(struct engine *e, uint32_t **ret_ranks);
void life_reach_take(struct engine *e, const Mgmt__HeartbeatRep *rep);
/* An attempt to join has ended with rc. */
void life_reach_joined(struct engine *e, int rc);

/* --- heartbeat.c --- */

bool co_fn life_join(struct engine *e);
/* Until the service does not know this incarnation any more, or the end. */
void co_fn life_heartbeats(struct engine *e);
/* Joining has failed with rc. True: for good, because of the storage, and that was told. */
bool co_fn life_refused(struct engine *e, int rc);

#endif
