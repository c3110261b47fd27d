/* unresponsive_writers: finds out which files without a name may belong to a mount that is paused
 * or cut off (protocol/checks.md#suspects-and-findings). Such a mount has put the file record, and
 * puts the name when it returns, so the file is no damage until the grace of the sweep has passed.
 *
 * The members are asked once whether every mount answers. Then the retirement of each session that
 * has created or last written such a record is read. If a read keeps failing, the check is not
 * complete. */
#include "core/check/check_priv.h"

#include "core/retire/open_file_query.h"
#include "core/sweep/session_grace_period.h"
#include "rules/hidden_bucket_dirs.h"

enum { WRITERS_MAX = 65536 };

static bool is_nameless_file(const struct suspect *suspect)
{
    return suspect->kind == CHECK_UNREACHABLE_FILE && suspect->want == NAMELESS_FILE &&
           suspect->entry.size == 0;
}

static struct file_writer *find_writer(const struct check *check, const struct session *session)
{
    return map_get(&check->silent.by_session, slice_of(session->bytes, SESSION_SIZE));
}

static void add_writer(struct check *check, const struct session *session)
{
    if (find_writer(check, session) != NULL || check->silent.by_session.count == WRITERS_MAX)
        return;
    struct file_writer *writer = arena_alloc(&check->silent.arena, sizeof *writer);
    *writer = (struct file_writer){.session = *session, .next_unread = check->silent.unread};
    check->silent.unread = writer;
    map_put(&check->silent.by_session, slice_of(session->bytes, SESSION_SIZE), writer);
}

static void read_next(struct core *core, struct check *check);

static void silent_on_retry(struct core *core, struct timer *timer)
{
    read_next(core, check_find(core, timer->handle));
}

/* Returns the rest of the grace period of a session retired at `retired_us`, or 0. A wrong clock
 * may have put that time in the future. */
static uint64_t grace_left_us(const struct core *core, uint64_t retired_us)
{
    uint64_t now_us = core_cluster_us(core), grace_us = grace_max_us(core);
    bool is_recent = now_us < retired_us + grace_us && retired_us < now_us + grace_us;
    return is_recent ? retired_us + grace_us - now_us : 0;
}

static void silent_on_session(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    struct check *check = check_find(core, handle);
    if (check == NULL)
        return;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND &&
        check_retry_later(core, check, silent_on_retry))
        return;
    check->retry = (struct check_retry){0};
    check_on_progress(core, check);
    struct file_writer *writer = check->silent.unread;
    check->silent.unread = writer->next_unread;
    if (result->status == TOYSTORE_NOT_FOUND) {
        writer->grace_us = check->silent.all_answer ? 0 : grace_max_us(core);
    } else if (result->status != TOYSTORE_OK) {
        check_fail(check,
                   "cannot find out whether the writer of a file without a name has ended: "
                   "%s; see toystore status",
                   toystore_status_meaning(result->status));
    } else if (!grace_has_ended(result)) {
        writer->mount = arena_copy(&check->silent.arena, slice_public(result->versions[0].value));
        writer->grace_us = grace_left_us(core, result->versions[0].time_us);
    }
    read_next(core, check);
}

static void read_next(struct core *core, struct check *check)
{
    if (check->silent.unread == NULL || check->problem[0] != '\0')
        check_continue(core, check);
    else
        grace_read_session(core, &check->silent.unread->session, silent_on_session,
                           check->operation.handle);
}

static void silent_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                              size_t count)
{
    struct check *check = check_find(core, handle);
    if (check == NULL)
        return;
    struct in_use use = in_use_evaluate(answers, count);
    check->silent.all_answer = use.answered && use.knows_mounts;
    read_next(core, check);
}

void silent_mounts_note(struct check *check, const struct suspect *suspect)
{
    if (!is_nameless_file(suspect))
        return;
    add_writer(check, &suspect->file.session);
    add_writer(check, &suspect->version.session);
}

void silent_mounts_read(struct core *core, struct check *check)
{
    in_use_ask(core, &(struct op_id){0}, NULL, 0, silent_on_answers, check->operation.handle);
}

bool silent_mounts_describe(const struct check *check, const struct suspect *suspect,
                            struct check_finding *finding)
{
    if (!is_nameless_file(suspect))
        return true;
    const struct file_writer *creator = find_writer(check, &suspect->file.session);
    const struct file_writer *writer = find_writer(check, &suspect->version.session);
    assert(check->silent.unread == NULL);
    if (creator == NULL || writer == NULL)
        return false;
    if (creator->grace_us > writer->grace_us ||
        (creator->grace_us == writer->grace_us && writer->mount.size == 0))
        writer = creator;
    finding->entry = writer->mount;
    finding->have = (writer->grace_us + 999999) / 1000000;
    if (finding->have > 0) /* no release links a file whose version it does not know */
        finding->version = (struct op_id){0};
    return true;
}

void silent_mounts_free(struct silent_mounts *silent)
{
    map_free(&silent->by_session);
    arena_free(&silent->arena);
    *silent = (struct silent_mounts){0};
}
