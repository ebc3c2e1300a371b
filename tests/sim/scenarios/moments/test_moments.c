/*
 * One fault at the one moment where it matters, for many objects at once.
 *
 *	test_sim_moments [SCENE...]	all scenes, or those; SIM_SEED, SIM_FIRST, SIM_RUNS
 *					as elsewhere
 *
 * Each scene is about one promise (server/dtx/README.md), and brings about the only moment at which
 * the code that keeps it is needed. Objects differ in who leads them and who has copies; so whoever
 * the fault meets, some of them depend on it.
 */
#include <string.h>

#include "moments.h"

static const struct sc_scene scenes[] = {
    {"refused", scene_refused},
    {"fetched-twice", scene_fetched_twice},
    {"order", scene_order},
    {"back", scene_back},
    {"given-up", scene_given_up},
    {"adopted-while-led", scene_adopted_while_led},
    {"last-to-go", scene_last_to_go},
    {"commit-lost", scene_commit_lost},
    {"abandoned", scene_abandoned},
    {"deaf", scene_deaf},
    {"cells", scene_cells},
    {"untold", scene_untold},
    {"unheard", scene_unheard},
    {"half-overwritten", scene_half_overwritten},
    {"stopped-alone", scene_stopped_alone},
    {"briefly-back", scene_briefly_back},
    {"asking", scene_asking},
    {"asking-ends", scene_asking_ends},
    {"asking-destroyed", scene_asking_destroyed},
    {"held-back", scene_held_back},
    {"damaged", scene_damaged},
    {"mutual", scene_mutual},
    {"needed", scene_needed},
    {"unreadable", scene_unreadable},
    {"uncomputable", scene_uncomputable},
    {"starved", scene_starved},
    {"checkpoint-starved", scene_checkpoint_starved},
    {"seen", scene_seen},
    {"fold", scene_fold},
    {"parity-behind", scene_parity_behind},
    {"parity-untold", scene_parity_untold},
    {"parity-adopted", scene_parity_adopted},
    {"parity-passed", scene_parity_passed},
    {"parity-punched", scene_parity_punched},
    {"parity-overtaken", scene_parity_overtaken},
    {"fold-alone", scene_fold_alone},
    {"fold-salvaged", scene_fold_salvaged},
    {"fold-disputed", scene_fold_disputed},
    {"stale-intent", scene_stale_intent},
    {"fold-untold", scene_fold_untold},
    {"starved-full", scene_starved_full},
    {"starved-space", scene_starved_space},
    {"punch-forgotten", scene_punch_forgotten},
    {"log-fails", scene_log_fails},
    {"asked-member-fails", scene_asked_member_fails},
    {"lossy", scene_lossy},
    {"interrupted", scene_interrupted},
    {"knocking", scene_knocking},
    {"knocked", scene_knocked},
    {"giver", scene_giver},
    {"just-started", scene_just_started},
    {"ahead", scene_ahead},
    {"late-data", scene_late_data},
    {"one-clock", scene_one_clock},
    {"all-clocks", scene_all_clocks},
    {"wrong-at-start", scene_wrong_at_start},
    {"first-server-ahead", scene_first_server_ahead},
    {"future-stored", scene_future_stored},
    {"step-then-silent", scene_step_then_silent},
    {"client-clock", scene_client_clock},
    {"restored", scene_restored},
    {"reverted", scene_reverted},
    {"just-reverted", scene_just_reverted},
    {"just-reverted-alone", scene_just_reverted_alone},
    {"just-reverted-coded", scene_just_reverted_coded},
    {"file-reverted", scene_file_reverted},
    {"idle-reverted", scene_idle_reverted},
    {"reverted-running", scene_reverted_running},
    {"restored-pools", scene_restored_pools},
    {"two-restored", scene_two_restored},
    {"restored-in-turn", scene_restored_in_turn},
    {"restored-beside-down", scene_restored_beside_down},
    {"given-up-restored", scene_given_up_restored},
    {"restored-at-once", scene_restored_at_once},
    {"restored-replica", scene_restored_replica},
    {"restored-first", scene_restored_first},
    {"restored-service", scene_restored_service},
    {"restored-whole", scene_restored_whole},
    {"garbled", scene_garbled},
    {"resized", scene_resized},
    {"retyped", scene_retyped},
    {"much", scene_much},
    {"midst", scene_midst},
    {"combed", scene_combed},
    {"view", scene_view},
    {"view-missed", scene_view_missed},
    {"snapshot-missed", scene_snapshot_missed},
    {"covered-missed", scene_covered_missed},
    {"parity-void", scene_parity_void},
    {"parity-outdated", scene_parity_outdated},
    {"snapshot-parity", scene_snapshot_parity},
    {"repeated-over-parts", scene_repeated_over_parts},
    {"old-parity", scene_old_parity},
    {"drained-untold", scene_drained_untold},
    {"drained", scene_drained},
    {"drained-parts", scene_drained_parts},
    {"drained-times", scene_drained_times},
    {"drained-repeated", scene_drained_repeated},
    {"drained-many", scene_drained_many},
    {"drain-called-off", scene_drain_called_off},
    {"punched-moved", scene_punched_moved},
    {"decoded-once", scene_decoded_once},
    {"relayed", scene_relayed},
    {"wiped", scene_wiped},
    {"partial", scene_partial},
    {"partial-returning", scene_partial_returning},
    {"extended-without", scene_extended_without},
    {"narrow", scene_narrow},
    {"narrow-parts", scene_narrow_parts},
    {"resumed", scene_resumed},
    {"grown", scene_grown},
    {"removed", scene_removed},
    {"too-wide", scene_too_wide},
    {"large-cells", scene_large_cells},
    {NULL, NULL},
};

int
main(int argc, char **argv)
{
	static const struct sc_scene costly[] = {{"overloaded", scene_overloaded}, {NULL, NULL}};

	if (argc == 2 && strcmp(argv[1], costly[0].name) == 0)
		sc_run_scenes(argc, argv, 1, costly);
	else
		sc_run_scenes(argc, argv, 2, scenes);
	return 0;
}
