"""Planted bugs above the store, for the simulator to find: rows as in mutants.py. Paths are relative to src/store too."""

TK = "../server/dtx/tx_keep.c"
TL = "../server/dtx/tx_lead.c"
TP = "../server/dtx/tx_plan.c"
TA = "../server/dtx/tx_adopt.c"
OT = "../server/object/obj_tx.c"
OD = "../server/object/obj_dtx.c"
VQ = "vos/vos_order.c"
VA = "vos/vos_array.c"
CF = "../client/tx/tx_fetch.c"
CX = "../client/tx/tx_exists.c"
CC = "../client/tx/tx_commit.c"
CL = "../client/tx/tx_list.c"
DA = "../server/dtx/dtx_adopt.c"
DL = "../server/dtx/dtx_lead.c"
DS = "../server/dtx/dtx_settle.c"
CR = "../server/dtx/catch_run.c"
CA = "../server/dtx/catch_apply.c"
CD = "../server/dtx/catch_coded.c"
ES = "../server/ec/ec_scan.c"
OF = "../server/object/obj_flight.c"
LC = "../client/object/obj_ec_lost.c"
PL = "../cluster/map/place.c"
OJ = "../server/object/obj_joint.c"
OS = "../server/object/obj_svc.c"
PG = "../client/pool/gone.c"
OG = "../client/object/obj_gone.c"
FN = "../client/dfs/ns.c"
FE = "../client/dfs/entry.c"

MOMENTS = "tests/sim/test_sim_moments"
SEEDS = {"SIM_RUNS": "20"}  # the first few are enough for nearly all

# name: (target, arguments, environment)
TESTS = {
    "cluster": ("tests/sim/test_sim_cluster", []),
    "tx_api": ("tests/sim/test_sim_tx_api", []),
    "direct": ("tests/sim/test_sim_direct", []),
    "gone": ("tests/sim/test_sim_gone", []),
    "refused": (MOMENTS, ["refused"], SEEDS),
    "order": (MOMENTS, ["order"], SEEDS),
    "back": (MOMENTS, ["back"], SEEDS),
    "given-up": (MOMENTS, ["given-up"], SEEDS),
    "deaf": (MOMENTS, ["deaf"], SEEDS),
    "untold": (MOMENTS, ["untold"], SEEDS),
    "cells": (MOMENTS, ["cells"], SEEDS),
    "damaged": (MOMENTS, ["damaged"]),
    "mutual": (MOMENTS, ["mutual"]),
    "needed": (MOMENTS, ["needed"]),
    "fold": (MOMENTS, ["fold"], SEEDS),
    "seen": (MOMENTS, ["seen"], SEEDS),
    "starved": (MOMENTS, ["starved"]),
    "place": ("src/cluster/map/test_place", []),
    "midway": ("tests/sim/test_sim_midway", [], SEEDS),
    "away": ("tests/sim/test_sim_away", []),
    "disks": ("tests/sim/test_sim_disks", []),
    "metadata": ("tests/sim/test_sim_metadata", [], SEEDS),
    "anew": ("src/store/vos/test_vos_anew", []),
    "ec": ("tests/sim/test_sim_ec", []),
    "ec_values": ("tests/sim/test_sim_ec_values", []),
    "ec_away": ("tests/sim/test_sim_ec_away", []),
    "ec_index": ("tests/sim/test_sim_ec_index", []),
    "csum": ("tests/sim/test_sim_csum", []),
    "full": ("tests/sim/test_sim_full", []),
    "ec_full": ("tests/sim/test_sim_ec_space", ["full"]),
    "ec_over": ("tests/sim/test_sim_ec_space", ["over"]),
    "names": ("tests/sim/test_sim_storm", ["--load", "names", "--runs", "20", "--jobs", "1"]),
    "dfs_move": ("src/client/dfs/test_dfs_move", []),
    "bank": ("tests/sim/test_sim_storm", ["--load", "bank", "--runs", "16", "--jobs", "1"]),
}

MUTANTS = [
    ("a member keeps other bytes of the client than its leader got", "../server/object/obj_direct.c",
     "rc = -DER_MISMATCH;", "rc = 0;", "direct"),
    ("a leader goes on sending members to a client that they cannot reach", "../server/object/obj_direct.c",
     "if (rc == -DER_AGAIN)", "if (rc == -DER_INVAL)", "direct"),
    # --- names of libdfs
    ("a directory is removed that somebody fills", FN,
     "rc = dir_is_empty(oh, th, &empty);", "rc = dir_is_empty(oh, DAOS_TX_NONE, &empty);", "dfs_move"),
    ("files are created in directories that are gone", FE,
     "cond = DAOS_COND_DKEY_INSERT | DAOS_COND_NOT_PUNCHED;", "cond = DAOS_COND_DKEY_INSERT;", "names"),
    ("directories are moved into themselves", FN,
     "if (rc == 0 && within) rc = EINVAL;", "", "names"),
    # --- transactions: participants
    ("participants believe what was read", TK,
     "rc = vos_unchanged(vos, reads, nr, since, epoch, &order);", "rc = 0;", "tx_api"),
    ("reads that are looked at again may be passed later", VQ,
     "own.flags |= VOS_ORDER_READ; rc = vos_cont_check(cont);", "rc = vos_cont_check(cont);", "bank"),
    ("what was read is looked for in the wrong half", VQ,
     "return rc == 0 && c->min > since + 1 ? -DER_TX_RESTART : rc;", "return rc;", "tx_api"),
    ("an undecided intent does not hinder a read from being confirmed", TK,
     "if (rc != -DER_INPROGRESS) return rc; rc = wait_for(&wait, &conflict); if (rc == -DER_TIMEDOUT)",
     "return rc == -DER_INPROGRESS ? 0 : rc; if (rc == -DER_TIMEDOUT)", "bank"),
    ("a participant says yes and keeps nothing", OT,
     "if (rc == 0 && work.op_nr > 0) {", "if (rc == 0 && work.op_nr > 1) {", "tx_api"),
    # --- the coordinator
    ("the coordinator believes what it read itself", OT,
     "if (rc == 0) rc = tx_reads_hold(cm->svc->dtx, tx->c.cont, head, w.reads, w.read_nr, tx->since,"
     " head->epoch);", "", "tx_api"),
    ("who did not answer counts as yes", TL,
     "default: return ANS_UNSURE;", "default: return ANS_YES;", "midway"),
    ("the coordinator decides before the others answer", TL,
     "rc = round_run(at, false); if (rc == 0) rc = decide(at);", "rc = decide(at); if (rc == 0) rc = round_run(at, false);", "midway"),
    ("nobody knows of a transaction under way", TL,
     "dtx_active_enter(svc, c); rc = dtx_redundant", "rc = dtx_redundant", "bank;tx_api"),
    ("an identity is not looked up before it is tried", TL,
     "*ret_done = rc == 0 && info.state == VOS_DTX_COMMITTED;", "*ret_done = false;", "back"),
    ("all changes of a transaction have one number", OT,
     "op->op_nr = l->ops[i].number;", "op->op_nr = 1;", "tx_api"),
    ("only the leader of a group gets a change", TP,
     "&& dtx_takes_part(m);", "&& m == turn_of(p, 0);", "midway"),
    ("what was read is not looked at again", TL,
     "rc = round_run(at, true);", "rc = 0;", "tx_api"),
    ("an attempt is given up that others still hold", TA,
     "(fate == FATE_ABORT && !fellows_call(o, DTX_ABORT))",
     "(fate == FATE_ABORT && !fellows_call(o, DTX_ABORT) && !o->begun_here)", "deaf;midway"),
    # --- without the coordinator
    ("without its coordinator a transaction is dropped", TA,
     "return heard && absent_nr <= bears ? fate : later(fate, FATE_WAIT);", "return FATE_ABORT;", "midway"),
    ("a leader commits what it gave up, though one who answered a read is gone", DA,
     "if (fate == FATE_COMMIT && unheard && o->led_here) fate = FATE_ABORT;", "", "deaf;midway"),
    # --- transactions on coded data
    ("a fold does not mind transactions that come beside it", "../server/ec/ec_bg.c",
     "x->b->g.fixed = true;", "", "fold"),
    ("one with data speaks for all reads of a key", TP,
     "if (rc != 0 || parity_nr == 0 || i < parity_nr) break;", "if (rc != 0 || i < UINT32_MAX) break;", "cells"),
    ("a transaction of coded data is led by one that keeps nothing of it", "../client/object/obj_rpc.c",
     "return !r->change || r->among == 0 || (r->among >> member & 1) != 0;", "return true;", "midway"),
    ("what transactions write to stripes is not folded", OT,
     "if (l->ops[i].kind != TX_OP_UPDATE || !obj_is_ec(rw->head.oid) ||", "if (l->ops[i].kind != TX_OP_PUNCH ||", "tx_api"),
    ("transactions read coded data where only parts of stripes are", "../client/object/obj_rw.c",
     "return obj_is_ec(obj) ? obj_ec_fetch(op, obj, io) : obj_rw_send(op, obj, io, false);",
     "return obj_is_ec(obj) && tx_rw_of(op) == NULL ? obj_ec_fetch(op, obj, io) : obj_rw_send(op, obj, io, false);", "tx_api"),
    ("without its coordinator a transaction is committed that somebody does not have", TA,
     "return !alone && !lacks_nothing(&f->t) && fetches_it(o, &f->t) ? FATE_COMMIT : FATE_ABORT;",
     "return FATE_COMMIT;", "midway"),
    ("who comes back drops what nobody else has", CR,
     "return dtx_redundant(key->oid.id) && dtx_group_of(", "return dtx_group_of(", "midway"),
    # --- changes that meet an undecided punch
    ("records of another size do not wait for the punch before them", "vos/vos_dtx.c",
     "if (rc == -DER_INVAL && vos_order_hidden(&t, &p->ops, &p->order) != 0) rc = -DER_INPROGRESS;", "", "cluster"),
    # --- reads at an epoch
    ("reads at an epoch leave no timestamps", OD,
     ".flags = fixed ? VOS_ORDER_READ : 0};", ".flags = 0};", "bank"),
    ("reads at an epoch read past what is undecided", OD,
     "ro->until = fixed ? in->deadline_ns : 0;", "ro->until = 0;", "bank"),
    # --- the client
    ("a transaction reads the latest state", CF,
     "rw->tx.epoch = op->epoch; op->epoch = rw->tx.epoch; co_mutex_unlock",
     "rw->tx.epoch = op->epoch; op->epoch = 0; rw->tx.epoch = 0; co_mutex_unlock", "tx_api;bank"),
    ("what is fetched is not noted", CF,
     "for (uint32_t i = 0; rc == 0 && i < io->iod_nr; i++) rc = tx_add_read(", "for (uint32_t i = 1; rc == 0 && i < io->iod_nr; i++)"
     " rc = tx_add_read(", "tx_api"),
    ("what is listed is not noted", CL,
     "rc = note(rw, obj, dkey); return rc != 0 ? rc : tx_epoch_need(op, obj); } *ret_done = true;",
     "return tx_epoch_need(op, obj); } *ret_done = true;", "tx_api"),
    ("own changes are not read", CF,
     "if (!tx_changed(tx_rw_of(op), obj, io->dkey)) return tx_fetch_base(op, obj, io);", "return tx_fetch_base(op, obj, io);",
     "tx_api"),
    ("a condition does not see a buffered punch", CX,
     "if (tx_hides(c, obj, dkey, akey)) return NO;", "", "tx_api"),
    ("clients give up when an engine has no memory", "../client/object/obj_rpc.c",
     "case -DER_NOMEM: /* this says nothing about earlier attempts */", "", "starved"),
    ("a set of groups is looked at as it was", "../client/object/obj_groups.c",
     "m.head.epoch = DAOS_EPOCH_MAX;", "", "tx_api"),
    ("the reads are said to be of the commit's time", CC,
     ".since = cm->rw->read_nr > 0 ? cm->rw->tx.epoch : 0,", ".since = cm->rw->read_nr > 0 ? client_hlc(cm->rw->tx.client) : 0,",
     "tx_api"),
    # --- order of conditional changes
    ("a condition does not wait for earlier changes of its key", OF,
     "while (must_wait(svc, f)) /* for another copy of itself too */ co_waitq_wait(&svc->landed, 0);", "", "order"),
    ("a refusal is not remembered", OF,
     "if (f->head->flags != 0) refused_note(svc->dtx->refused, f->head, rc);", "", "refused"),
    ("a refusal of a copied change is not remembered", DL,
     "if (c->conditional) refused_note(svc->refused, c->head, rc);", "", "refused"),
    # --- a new leader
    ("a new leader commits what a member does not have", DA,
     "return FATE_ABORT; default:", "return FATE_COMMIT; default:", "midway"),
    ("a new leader drops what all have", DA,
     "case DTX_ST_PREPARED: return FATE_COMMIT;", "case DTX_ST_PREPARED: return FATE_ABORT;", "midway"),
    ("a new leader leads before it has decided what is left", DL,
     "if (rc == 0) rc = dtx_adopt_all(svc, c->cont);", "", "deaf;back;given-up"),
    ("reads pass over what a former leader committed while its client repeats it", DL,
     "if (c != NULL && !c->settled) return -DER_AGAIN;", "", "seen"),
    ("reads at an epoch pass over what the leader is deciding", VQ,
     "if (touch->intent->led && c->epoch == UINT64_MAX)", "if (touch->intent->led)", "midway"),
    ("a leader gives up its own part first", DL,
     "case ANS_UNSURE: return", "case ANS_UNSURE: (void)own_abort(at); return", "deaf;midway"),
    ("an abort is not told to the others", DA,
     "if (rc == 0 && fate == FATE_ABORT) rc = abort_all(svc, o, map_ver);", "", "given-up"),
    # --- coming back
    ("identities are not fetched", CR,
     "if (rc == 0) rc = each_cont(p, ids_one);", "", "back"),
    ("objects are not fetched", CR,
     "if (rc == 0) rc = each_cont(p, fetch_one);", "", "back"),
    ("punches are not fetched", CA,
     "rc = vos_apply(vos, punch[i].epoch, &op, 1, NULL, order_to(oid));", "rc = 0;", "away"),
    ("what lies below a snapshot is not taken", CA,
     ".flags = VOS_ORDER_IGNORE | VOS_ORDER_REPLAY};", ".flags = VOS_ORDER_IGNORE};", "back"),
    # --- erasure-coded groups without some members
    ("a member that lacks cells is read", PL,
     "return shape->group_size > 1; /* alone it missed nothing */", "return shape->group_size > 1 && shape->parity_nr == 0;", "cells"),
    ("cells of new parity are not computed", CA,
     "rc = svc->compute(svc->compute_arg, a->into->cont, io);", "rc = 0;", "ec_away"),
    ("an object that is made anew is taken to have what was folded", CR,
     ".was_there = f->p->lo > 0 && !vos_anew_is(&f->to)", ".was_there = true", "ec_index"),
    ("who comes back asks for cells that it has", "../server/ec/ec_bg.c",
     ".op_nr = EC_OP_FOLD, .dkey = x->key->dkey,", ".dkey = x->key->dkey,", "ec_values"),
    ("a data member does not hear of punches", CD,
     "return ch->kept || !ec_is_parity(&c->l, c->from) ? SHARE_HELD", "return !ec_is_parity(&c->l, c->from) ? SHARE_HELD", "ec_away"),
    ("a data member gets no copies", CD,
     "return to_data ? SHARE_CELLS : SHARE_ALL;", "return to_data ? SHARE_NONE : SHARE_ALL;", "ec_away"),
    ("the last one with parity fetches from one data member only", CR,
     "if (!g->members[m].absent && m >= data_nr)", "if (!g->members[m].absent)", "ec_away"),
    ("a change is taken to concern everybody", DS,
     ".among = htole32(parts)", ".among = 0", "midway"),
    ("a group goes on with too few", PL,
     "return absent_nr <= most;", "return absent_nr <= most + 1;", "place"),
    ("nobody looks for what was left to fold", ES,
     "rc = b->away == 0 ? ec_fold_dkey(b, dkey, false) : 0;", "rc = 0;", "ec"),
    ("lost cells are computed from newer ones", LC,
     "if (s != NULL && (newest == 0 || newest > s->parity))", "if (s != NULL && newest == 0)", "ec_away"),
    ("changes of lost cells are not looked for", LC,
     "if (own[n] > epoch[n / lost->lost_nr])", "if (own[n] > UINT64_MAX - 1)", "ec_away"),
    ("who was away drops transactions with punches that it had not heard of", CR,
     "*ret_yes = s->v[i].mute;", "*ret_yes = false;", "untold"),
    ("who was away drops committed changes that it had not heard of", CR,
     "rc = committed ? vos_dtx_commit(vos, ref) : vos_dtx_abort(vos, ref);", "rc = vos_dtx_abort(vos, ref);", "away"),
    # --- without any parity member
    ("one data member speaks for all", OJ,
     "*ret_eof = true; for (uint32_t i = 0; i < j->nr; i++) {", "*ret_eof = true; for (uint32_t i = 0; i < 1; i++) {", "ec"),
    ("a listing goes on although somebody has more to say", OJ,
     "*ret_eof = false; return NULL;", "*ret_eof = false;", "ec"),
    ("clients hear of a device that failed, though there are copies", OS,
     "if (status == -DER_IO && cont->pool->state == POOL_SHARD_LOST)", "if (false)", "disks"),
    # --- damaged metadata
    ("changes wait for ever for a member whose index is damaged", DL,
     "case -DER_CSUM: return ANS_NO;", "return ANS_NO;", "metadata"),
    ("a damaged intent keeps a target from leading anything", DA,
     "if (rc == -DER_CSUM) rc = 0;", "", "damaged"),
    ("a target that lost everything looks for the latest changes only", "../server/mgmt/away.c",
     "t->lacks_from = 1; t->lacks_unsure = false; }", "t->lacks_from = UINT64_MAX / 2; t->lacks_unsure = false; }",
     "metadata"),
    ("who comes back waits for a data member whose index is damaged", "../server/dtx/catch_give.c",
     "&& !others_give(o->cont, info);", ";", "needed"),
    ("a repair waits for what is undecided about other objects", "../server/dtx/catch_give.c",
     "dtx_settle_below(svc, cont, &g->m->oid,", "dtx_settle_below(svc, cont, NULL,", "mutual"),
    ("an object is replaced though it was changed meanwhile", "vos/vos_anew.c",
     "if (cont->anew.changes != *(const uint64_t *)arg || cont->agg_running)", "if (cont->agg_running)", "anew"),
    ("a copy is made before all is decided", CR,
     "int rc = catch_settle(svc, cont, g, from, id, settled);", "int rc = settled == 0;", "metadata"),
    ("a lost shard is not made anew", "../server/pool/pool_return.c",
     "if (!is_damage(rc) || tab->return_ops == NULL ||", "if (true ||", "metadata"),
    # --- large single values of coded objects
    ("parts of different values are put together", "../client/object/obj_ec_single.c",
     "if (epoch == r->s->epoch && rep->sizes[0] == r->s->size &&", "if (epoch != 0 &&", "ec_values"),
    ("a value that is removed leaves its parts", "../server/object/obj_ec_parts.c",
     "bool others = iod->iod_size == 0 || (all->was_cut != NULL && all->was_cut[i]);",
     "bool others = all->was_cut != NULL && all->was_cut[i] && iod->iod_size != 0;", "ec_values"),
    ("who was away gets no parts of large values", CD,
     "if (ch->whole != 0) return SHARE_PART;", "if (ch->whole != 0) return SHARE_NONE;", "ec_values"),
    # --- more engines away than an object bears
    ("an engine that restarts is gone", PG, "if (silent[i]->silent_s * 1000000000ull >= after_ns)", "if (true)", "gone"),
    ("who was gone once is gone for ever", PG, "now_ns < pool->told_ns + TOLD_NS", "true", "gone"),
    ("who lacks what only those have that are gone counts as left", OG, "left += !target.behind;", "left++;", "gone"),
    ("a change waits a minute for one that is gone and still in the map", OG,
     "counted_on |= concerned && !target.absent;", "counted_on |= concerned && target.behind;", "gone"),
    ("a transaction waits a minute for those that are gone", CC,
     "if (obj_group_lost(c->obj, g, true, concerned(c), gone)) return true;", "if (gone->nr == 0) return true;", "gone"),
    ("what only those could decide that are gone is waited for", OG,
     "if (gone->now_ns < since_ns + gone->after_ns) return false;", "if (since_ns != 0) return false;", "gone"),
    ("a read waits a minute for one that is gone and still in the map", OG,
     "bool all = r->change || (put_off && gone->now_ns >= since_ns + PUT_OFF_NS);", "bool all = r->change;", "gone"),
    ("an engine without memory is waited for without end", OG,
     "if ((no_memory ? tried_ns : tried_ns / 2) < patience_ns)", "if (true)", "gone"),
    ("an engine whose disk hangs is waited for without end", OG,
     "r->unanswered_ns += now_ns - r->asked_ns;", "r->unanswered_ns = 0;", "gone"),
    ("who was away waits for what nobody has", "../server/ec/ec_catch.c",
     "return rc == -DER_DATA_LOSS && ++*lost_nr == LOST_MAX &&", "return rc == 0 && ++*lost_nr == LOST_MAX &&", "ec_values"),
    ("engines do not tell who catches up from who is away", "../server/ec/ec_svc.c",
     "if (group.members[m].behind) b->g.behind |= 1u << m;", "", "ec_values"),
    ("a read waits for ever for who does not catch up", OG,
     "any |= target.behind;", "any = false;", "ec_values"),
    ("two that are damaged alike try their repairs without a pause", "../server/object/obj_repair.c",
     "for (uint32_t i = 0; i < 2; i++)", "for (uint32_t i = 0; i < 1; i++)", "csum"),
    # --- full pools
    ("a leader without room refuses what others hold", DL,
     "|| rc == -DER_NOSPACE) return refuse(at, rc);", ") return refuse(at, rc);", "full"),
    ("a transaction that removes things is refused in a full pool", CC,
     "while (only_removes(rw) && obj_full_again(op, &full, rc));", "while (false);", "full"),
    ("who comes back gives up when something finds no room", CA, "into->full = true; rc = 0;", "", "full"),
    # --- space of coded objects
    ("a fold finds no room in a full pool", "../server/ec/ec_bg.c",
     ".gives_back = x->f.gives_back,", ".gives_back = false,", "ec_full"),
    ("... nor do the other members", "../server/ec/ec_bg.c",
     "m.flags = x->f.gives_back ? EC_GIVES_BACK : 0;", "", "ec_full"),
    ("parts of stripes are held however often they are written", VA,
     "((ver->op_kept & VOS_VER_PART) == 0 || (ver->op_kept & VOS_VER_KEPT) != 0)", "true", "ec_over"),
]
