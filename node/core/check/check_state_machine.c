/* check_state_machine: the steps of one check (protocol/checks.md#passes). A pass asks for the
 * running writers, reads all names, and then all files. If it leaves suspects, two more passes
 * follow. A pass during which the layouts have changed may have missed keys that moved, and the
 * check starts again. If a storage node stays silent, the check ends without findings, and says
 * why. A check with a lasting file first reads the checkpoint there, and may continue in the middle
 * of a pass (checkpoint.c). */
#include "core/check/check_priv.h"

#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/retire/retire.h"
#include "core/view/view.h"
#include "rules/loss_list.h"

#include <stdlib.h>

enum { CHECKS_MAX = 4, REPEATS_MAX = 8, PASS_PAUSE_MS = 500, ABANDON_MS = 60000 };

#define STATE(name) RUN_##name
#define TO(name)    (1u << RUN_##name)
#define RUN_STATES(S)                                                                              \
    S(NEW, NULL, TO(LOAD) | TO(SETTINGS) | TO(STORE))                                              \
    S(LOAD, run_load, TO(EARLIER_LOSSES) | TO(STORE))                                              \
    S(EARLIER_LOSSES, run_read_losses, TO(DAMAGE) | TO(STORE))                                     \
    S(DAMAGE, run_ask_writers, TO(NAMES) | TO(FILES) | TO(DISCARD) | TO(PAUSE) | TO(STORE))        \
    S(DISCARD, run_discard, TO(SETTINGS) | TO(STORE))                                              \
    S(SETTINGS, run_read_settings, TO(WRITERS) | TO(STORE))                                        \
    S(WRITERS, run_ask_writers, TO(NAMES) | TO(PAUSE) | TO(STORE))                                 \
    S(NAMES, run_read_names, TO(RESOLVE) | TO(STORE))                                              \
    S(RESOLVE, run_resolve, TO(FILES) | TO(STORE))                                                 \
    S(FILES, run_read_files, TO(CONFIRM) | TO(PAUSE) | TO(STORE))                                  \
    S(CONFIRM, run_confirm, TO(PAUSE) | TO(MOUNTS) | TO(CONCLUDE) | TO(STORE))                     \
    S(PAUSE, NULL, TO(WRITERS) | TO(DAMAGE) | TO(STORE))                                           \
    S(MOUNTS, run_read_mounts, TO(CONCLUDE) | TO(STORE))                                           \
    S(CONCLUDE, run_read_settings, TO(SETTINGS) | TO(FINDINGS) | TO(STORE))                        \
    S(FINDINGS, run_make_findings, TO(LOSSES) | TO(STORE))                                         \
    S(LOSSES, run_record_losses, TO(STORE))                                                        \
    S(STORE, run_store, TO(DONE))                                                                  \
    S(DONE, NULL, 0)
enum { RUN_STATES(OPERATION_ENUM) };

static operation_enter_fn run_load, run_read_losses, run_discard;
static operation_enter_fn run_read_settings, run_ask_writers, run_read_names, run_resolve,
    run_read_files, run_confirm, run_read_mounts, run_make_findings, run_record_losses, run_store;

static struct check *check_of(struct operation *operation)
{
    return container_of(operation, struct check, operation);
}

/* Only a check that has seen everything has findings, and a check that has failed reads no more. */
static bool run_invariant(struct operation *operation)
{
    const struct check *check = check_of(operation);
    bool has_outcome = check->result.finding_count > 0 || check->problem[0] != '\0';
    return check->pass <= CHECK_PASSES && (operation->state >= RUN_LOSSES || !has_outcome);
}

OPERATION_TABLE_THAT(run_table, "check", RUN_STATES, run_invariant)

static void run_move(struct core *core, struct check *check, unsigned state)
{
    operation_move(core, &check->operation, state);
}

struct check *check_find(const struct core *core, uint64_t id)
{
    struct check *check = pool_get(&core->checker->checks, id);
    return check != NULL && !check->is_ended ? check : NULL;
}

static void run_pause(struct core *core, struct check *check, uint64_t until_us)
{
    check_wake(core, check, until_us);
    run_move(core, check, RUN_PAUSE);
}

/* ---- LOAD, EARLIER_LOSSES and DISCARD ---- */

static void load(struct check *check)
{
    checkpoint_read_file(check->scratch.file, &check->checkpoint.image);
}

static void run_load(struct core *core, struct operation *operation)
{
    check_start_job(core, check_of(operation), load);
}

static void run_on_losses_retry(struct core *core, struct timer *timer)
{
    run_read_losses(core, &check_find(core, timer->handle)->operation);
}

static void run_on_losses(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct check *check = check_find(core, handle);
    bool is_known = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    if (check == NULL || (!is_known && check_retry_later(core, check, run_on_losses_retry)))
        return;
    check->retry = (struct check_retry){0};
    if (!is_known) /* equal to no other */
        check->checkpoint.head.losses = (struct op_id){core->session, check->scratch.seed | 1};
    else if (result->version_count > 0)
        check->checkpoint.head.losses = op_from_public(result->versions[0].op);
    run_move(core, check, RUN_DAMAGE);
}

static void run_read_losses(struct core *core, struct operation *operation)
{
    checkpoint_on_loaded(core, check_of(operation));
    check_get(core, KEY_LOSSES, run_on_losses, operation->handle);
}

static void run_discard(struct core *core, struct operation *operation)
{
    struct check *check = check_of(operation);
    buf_free(&check->checkpoint.image);
    check->checkpoint.earlier_work_us = 0;
    check->checkpoint.file = FILE_OWN;
    check_start_job(core, check, slot_discard);
}

/* ---- SETTINGS and CONCLUDE ---- */

static void free_passes(struct check *check)
{
    for (unsigned id = 0; id < STREAMS; id++)
        stream_free(&check->streams[id]);
    checked_file_free(check);
    suspects_clear(check);
    silent_mounts_free(&check->silent);
    directories_free(&check->directories);
    fetches_free(&check->fetches);
    for (unsigned id = 0; id < SORTERS; id++)
        sorter_clear(&check->sorters[id]);
}

static bool may_repeat(struct check *check, const char *reason)
{
    if (++check->repeats > REPEATS_MAX)
        check_fail(check, "%s kept changing during the check; repeat it later", reason);
    return check->problem[0] == '\0';
}

/* What was freed with a snapshot, or by `history --forget`, is no loss. */
static unsigned conclude(struct check *check, const struct history_settings *settings)
{
    if (settings->forget_serial != check->views.settings.forget_serial &&
        check->suspects.confirmed > 0)
        return may_repeat(check, "the snapshots") ? RUN_SETTINGS : RUN_STORE;
    check->listed = views_still_listed(&check->views, settings);
    return RUN_FINDINGS;
}

static void run_on_settings_retry(struct core *core, struct timer *timer)
{
    run_read_settings(core, &check_find(core, timer->handle)->operation);
}

static void run_on_settings(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct check *check = check_find(core, handle);
    if (check == NULL ||
        (status != TOYSTORE_OK && check_retry_later(core, check, run_on_settings_retry)))
        return;
    check->retry = (struct check_retry){0};
    if (status != TOYSTORE_OK) {
        check_fail(check, SETTINGS_UNREAD "; see toystore status");
        run_move(core, check, RUN_STORE);
    } else if (check->operation.state == RUN_CONCLUDE) {
        run_move(core, check, conclude(check, settings_current(core)));
    } else {
        free_passes(check);
        views_init(&check->views, settings_current(core));
        check->pass = 1;
        run_move(core, check, RUN_WRITERS);
    }
}

static void run_read_settings(struct core *core, struct operation *operation)
{
    timer_cancel(core, &check_of(operation)->timer);
    settings_refresh(core, run_on_settings, operation->handle);
}

/* ---- WRITERS and DAMAGE ---- */

static void add_writer(const struct core *core, struct check *check, const struct session *session)
{
    if (!retire_noted(core, session))
        map_put(&check->writers, slice_of(session->bytes, SESSION_SIZE), check);
}

bool check_may_write(const struct check *check, const struct session *session)
{
    return map_get(&check->writers, slice_of(session->bytes, SESSION_SIZE)) != NULL;
}

static enum toystore_status take_writers(const struct core *core, struct check *check,
                                         const struct rpc_answer *answer)
{
    struct writers_reply reply;
    struct session_item item;
    if (answer->status != TOYSTORE_OK)
        return answer->status;
    if (!writers_reply_decode(answer->result, &reply))
        return TOYSTORE_INVALID;
    struct cursor cursor = cursor_of(reply.sessions.items);
    for (uint32_t i = 0; i < reply.sessions.count; i++) {
        if (!session_item_read(&cursor, &item))
            return TOYSTORE_INVALID;
        add_writer(core, check, &item.session);
    }
    check->keys_total += reply.keys;
    return (enum toystore_status)reply.status;
}

static uint64_t total_damage(const struct rpc_answer *answers, size_t count)
{
    uint64_t damage = 0;
    for (size_t i = 0; i < count; i++) {
        struct writers_damage_reply reply;
        if (!writers_damage_reply_decode(answers[i].result, &reply))
            return DAMAGE_UNKNOWN;
        damage += reply.damage;
    }
    return damage;
}

/* A node that has just returned lacks some chunks, so the check waits before it gives up its work.
 */
static void continue_or_discard(struct core *core, struct check *check, uint64_t damage)
{
    checkpoint_note_start(core, check, damage);
    enum checkpoint_verdict verdict = checkpoint_judge(core, check);
    if (verdict == CHECKPOINT_DAMAGED_SINCE && check_may_retry(core, check, &check->retry, true)) {
        run_pause(core, check, core->now_us + CHECK_RETRY_MS * 1000ULL);
        return;
    }
    check->retry = (struct check_retry){0};
    if (verdict != CHECKPOINT_USABLE) {
        run_move(core, check, RUN_DISCARD);
        return;
    }
    enum pass_half half = checkpoint_restore(core, check);
    core_log(core, LOG_INFO, "continuing an interrupted check in pass %u, after %llu keys",
             check->pass, (unsigned long long)check->checkpoint.keys);
    run_move(core, check, half == HALF_NAMES ? RUN_NAMES : RUN_FILES);
}

static void run_on_writers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                           size_t count)
{
    struct check *check = check_find(core, handle);
    if (check == NULL)
        return;
    map_free(&check->writers);
    check->keys_total = check->keys_read = 0;
    for (size_t i = 0; i < members_count(core); i++)
        if (members_at(core, i)->state != TOYSTORE_LEFT)
            add_writer(core, check, &members_at(core, i)->session);
    for (size_t i = 0; i < count; i++) {
        enum toystore_status status = take_writers(core, check, &answers[i]);
        if (status == TOYSTORE_OK)
            continue;
        if (check_may_retry(core, check, &check->retry, members_alive(core, answers[i].from))) {
            run_pause(core, check, core->now_us + CHECK_RETRY_MS * 1000ULL);
        } else {
            check_fail_at_node(core, check, answers[i].from, status);
            run_move(core, check, RUN_STORE);
        }
        return;
    }
    if (check->operation.state == RUN_DAMAGE) {
        continue_or_discard(core, check, total_damage(answers, count));
        return;
    }
    check->retry = (struct check_retry){0};
    check->name_range = 0;
    check->last_file = (struct op_id){0};
    check_names_begin(check, slice_of(NULL, 0));
    run_move(core, check, RUN_NAMES);
}

static void run_ask_writers(struct core *core, struct operation *operation)
{
    struct check *check = check_of(operation);
    free(check->nodes);
    check->nodes = view_everybody(core, &check->node_count);
    check->layout_oldest = view_oldest(core)->number;
    check->layout_newest = view_newest(core)->number;
    members_call(core, check->nodes, check->node_count, METHOD_WRITERS,
                 RPC_PARAMS(writers_request, {.asker = core->id}), CHECK_TIMEOUT_MS, run_on_writers,
                 operation->handle);
}

/* ---- NAMES, RESOLVE, FILES and CONFIRM ---- */

static void run_read_names(struct core *core, struct operation *operation)
{
    check_continue(core, check_of(operation));
}

static void resolve(struct check *check)
{
    directories_resolve(check);
    references_sort(check);
}

static void run_resolve(struct core *core, struct operation *operation)
{
    check_start_job(core, check_of(operation), resolve);
}

static void run_read_files(struct core *core, struct operation *operation)
{
    check_files_begin(check_of(operation));
    check_continue(core, check_of(operation));
}

static void end_pass(struct core *core, struct check *check)
{
    /* A pass is over only when every file and every value that it asked for has been read. */
    assert(check->file.step == FILE_NEXT && check->fetches.open == 0);
    assert(check->problem[0] == '\0');
    if (check->layout_oldest == view_oldest(core)->number &&
        check->layout_newest == view_newest(core)->number) {
        run_move(core, check, RUN_CONFIRM);
        return;
    }
    suspects_clear(check);
    check->pass = 1;
    if (may_repeat(check, "the storage nodes"))
        run_pause(core, check, core->now_us + PASS_PAUSE_MS * 1000ULL);
    else
        run_move(core, check, RUN_STORE);
}

static void run_confirm(struct core *core, struct operation *operation)
{
    check_start_job(core, check_of(operation), suspects_end_pass);
}

static void begin_next_pass(struct core *core, struct check *check)
{
    uint64_t next_us = core->now_us + PASS_PAUSE_MS * 1000ULL;
    int settle_ms = check->suspects.settle_ms;
    if (settle_ms < 0 || check->pass == CHECK_PASSES) {
        run_move(core, check, check->silent.unread != NULL ? RUN_MOUNTS : RUN_CONCLUDE);
        return;
    }
    if (check->pass == 1)
        check->first_pass_ended_us = core->now_us;
    if (++check->pass == CHECK_PASSES)
        next_us = max_u64(next_us, check->first_pass_ended_us + (uint64_t)settle_ms * 1000);
    run_pause(core, check, next_us);
}

/* ---- MOUNTS, FINDINGS, LOSSES and STORE ---- */

static void run_read_mounts(struct core *core, struct operation *operation)
{
    timer_cancel(core, &check_of(operation)->timer);
    silent_mounts_read(core, check_of(operation));
}

static void run_make_findings(struct core *core, struct operation *operation)
{
    check_start_job(core, check_of(operation), findings_make);
}

static void end_findings(struct core *core, struct check *check)
{
    findings_publish(check);
    run_move(core, check,
             check->result.summary.lost > 0 || check_is_whole(check) ? RUN_LOSSES : RUN_STORE);
}

static void run_record_losses(struct core *core, struct operation *operation)
{
    lost_files_record(core, check_of(operation));
}

static void run_store(struct core *core, struct operation *operation)
{
    struct check *check = check_of(operation);
    timer_cancel(core, &check->timer);
    free_passes(check);
    check_delete_file(core, check);
    if (check->scratch.error != 0) /* a job that has failed may have counted anything */
        check->result.summary = (struct check_summary){0};
    /* The result is as old as if the check had run without its interruptions. */
    uint64_t paused_us = check->problem[0] == '\0' ? checkpoint_paused_us(core, check) : 0;
    check->result.summary.time_s = (core_cluster_us(core) - paused_us) / 1000000;
    check->result.summary.problem = slice_str(check->problem);
    if (check_is_whole(check) && protocol_allows(core, PROTOCOL_CHECKS))
        last_check_store(core, check);
    else
        run_move(core, check, RUN_DONE);
}

static void begin_first_step(struct core *core, struct check *check)
{
    if (slot_claim(core, check))
        run_move(core, check, check->checkpoint.slot != SLOT_NONE ? RUN_LOAD : RUN_SETTINGS);
}

void check_continue(struct core *core, struct check *check)
{
    unsigned state = check->operation.state;
    bool has_failed = check->problem[0] != '\0';
    timer_cancel(core, &check->timer);
    if (check->job.is_running)
        return;
    if (state == RUN_LOSSES || state == RUN_STORE ||
        (!has_failed && (state == RUN_LOAD || state == RUN_DISCARD)))
        run_move(core, check, state + 1);
    else if (!has_failed && state == RUN_NEW)
        begin_first_step(core, check);
    else if (!has_failed && state == RUN_PAUSE)
        run_move(core, check, check->checkpoint.file == FILE_FOREIGN ? RUN_DAMAGE : RUN_WRITERS);
    else if (!has_failed && state == RUN_NAMES && check_names_continue(core, check))
        run_move(core, check, RUN_RESOLVE);
    else if (!has_failed && state == RUN_RESOLVE)
        run_move(core, check, RUN_FILES);
    else if (!has_failed && state == RUN_FILES && check_files_continue(core, check))
        end_pass(core, check);
    else if (!has_failed && state == RUN_CONFIRM)
        begin_next_pass(core, check);
    else if (!has_failed && state == RUN_FINDINGS)
        end_findings(core, check);
    else if (!has_failed && state == RUN_MOUNTS)
        run_move(core, check, RUN_CONCLUDE);
    else if (check->problem[0] != '\0' && !check->job.is_running)
        run_move(core, check, RUN_STORE);
}

/* ---- beginning and ending ---- */

static void check_free(struct check *check)
{
    free_passes(check);
    map_free(&check->writers);
    free(check->nodes);
    map_free(&check->lost_files);
    buf_free(&check->findings);
    buf_free(&check->checkpoint.image);
    scratch_free(&check->scratch);
    arena_free(&check->arena);
}

void check_release(struct core *core, struct check *check)
{
    timer_cancel(core, &check->timer);
    check_delete_file(core, check);
    if (check->job.is_running || slot_discard_if_useless(core, check))
        return;
    slot_release(core, check);
    check_free(check);
    pool_delete(&core->checker->checks, check->operation.handle);
}

static void run_on_ended(struct core *core, struct timer *timer)
{
    check_release(core, container_of(timer, struct check, timer));
}

/* The caller may be outside a step of the core, and deleting the file is an action. */
void check_end(struct core *core, uint64_t id)
{
    struct check *check = check_find(core, id);
    if (check == NULL)
        return;
    check->is_ended = true;
    timer_cancel(core, &check->abandon);
    if (check->job.has_file || check->checkpoint.slot != SLOT_NONE)
        timer_set_after_ms(core, &check->timer, 0, run_on_ended);
    else
        check_release(core, check);
}

void check_end_reported(struct core *core, uint64_t id)
{
    struct check *check = check_find(core, id);
    if (check != NULL)
        check->checkpoint.is_reported = check->problem[0] == '\0';
    check_end(core, id);
}

static void run_on_abandoned(struct core *core, struct timer *timer)
{
    check_end(core, timer->handle);
}

const struct check_result *check_result(struct core *core, uint64_t id)
{
    struct check *check = check_find(core, id);
    timer_set_after_ms(core, &check->abandon, max_u64(ABANDON_MS, check_patience_us(check) / 1000),
                       run_on_abandoned);
    return check->operation.state == RUN_DONE ? &check->result : NULL;
}

/* Ends the checks of commands that were interrupted. */
static void end_unwatched(struct core *core)
{
    struct check *check;
    POOL_EACH(check, &core->checker->checks)
    if (check->conn != 0 && !rpc_conn_is_open(core, check->conn))
        check_end(core, check->operation.handle);
}

static size_t running_count(const struct core *core)
{
    const struct check *check;
    size_t count = 0;
    POOL_EACH(check, &core->checker->checks)
    count += !check->is_ended;
    return count;
}

uint64_t check_begin(struct core *core, struct slice path, struct slice prefix)
{
    pool_handle handle;
    end_unwatched(core);
    struct check *check =
        running_count(core) < CHECKS_MAX ? pool_new(&core->checker->checks, &handle) : NULL;
    if (check == NULL)
        return 0;
    check->operation = (struct operation){.table = &run_table, .handle = handle};
    check->timer.handle = check->abandon.handle = handle;
    check->path = arena_copy(&check->arena, path);
    check->prefix = arena_copy(&check->arena, path.size > 0 ? prefix : path);
    check->removed = gone_count(core);
    check->checkpoint.slot = SLOT_NONE;
    check->began_us = check->progress_us = core->now_us;
    check_scratch_init(core, check);
    if (!core->ready)
        check_fail(check, "%s has not joined its cluster yet", core->self.name);
    else if (!protocol_allows(core, PROTOCOL_CHECKS))
        check_fail(check, "an older toystore is still in the cluster, or the upgrade is held; "
                          "see toystore upgrade");
    check_wake(core, check, core->now_us);
    timer_set_after_ms(core, &check->abandon, ABANDON_MS, run_on_abandoned);
    return handle;
}

uint64_t check_begin_lasting(struct core *core, struct slice path, struct slice prefix,
                             struct check_options options)
{
    uint64_t id = check_begin(core, path, prefix);
    struct check *check = check_find(core, id);
    if (check == NULL || !core->config.storing)
        return id;
    check->checkpoint.options = options;
    check->checkpoint.slot = options.is_automatic ? SLOT_AUTOMATIC
                             : path.size == 0     ? SLOT_WHOLE
                                                  : SLOT_DIRECTORY;
    check->scratch.seed = hash64_seeded(session_slice(&core->session), id);
    return id;
}

struct checker *checker_new(void)
{
    struct checker *checker = base_alloc(sizeof *checker);
    pool_init(&checker->checks, sizeof(struct check), 2 * (size_t)CHECKS_MAX); /* some have ended */
    scans_init(&checker->scans);
    last_check_pool_init(&checker->reading);
    fetch_pool_init(&checker->fetches, CHECKS_MAX);
    return checker;
}

void checker_free(struct checker *checker)
{
    struct check *check;
    POOL_EACH(check, &checker->checks)
    check_free(check);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        buf_free(&checker->slots[slot].image);
    pool_free(&checker->checks);
    pool_free(&checker->fetches);
    pool_free(&checker->reading);
    scans_free(&checker->scans);
    free(checker);
}
