/* delegation_conflict_files: the conflict files that this mount has written after a stall. Each is
 * logged, fails one fsync of the file or of its old name and one of its directory, and is a health
 * warning until it is deleted or renamed. */
#include "core/delegate/directory_delegation_priv.h"

#include "base/name_quoting.h"
#include "base/utc_format.h"
#include "rules/conflict_key_suffix.h"
#include "rules/health_warning_text.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    CONFLICTS_KEPT_MAX = 4096, /* older ones remain only as files and in the log */
    CHECK_INTERVAL_MS = 1000   /* between two reads of the oldest conflict file */
};

struct conflict {
    struct list link;
    struct blob *lost_key, *key;
    struct toystore_op file, directory;
    uint64_t batch;
    bool keeps_file_id, file_reported, name_reported, directory_reported;
    char path[PATH_TEXT_SIZE];
};

struct conflicts {
    struct list all; /* the conflict files, oldest first */
    size_t count;
    uint64_t removed; /* count of removals; shows whether the oldest file changed during its read */
    bool checking;    /* true while the timer is set, or a read is in flight */
    struct timer check;
};

struct conflicts *conflicts_new(void)
{
    struct conflicts *conflicts = base_alloc(sizeof *conflicts);
    list_init(&conflicts->all);
    return conflicts;
}

static void remove_oldest(struct conflicts *conflicts)
{
    struct conflict *oldest = container_of(list_pop_front(&conflicts->all), struct conflict, link);
    conflicts->count--;
    conflicts->removed++;
    blob_unref(&oldest->lost_key);
    blob_unref(&oldest->key);
    free(oldest);
}

void conflicts_free(struct conflicts *conflicts)
{
    while (conflicts->count > 0)
        remove_oldest(conflicts);
    free(conflicts);
}

bool conflicts_exist(const struct core *core)
{
    return core->delegations->conflicts->count > 0;
}

struct blob *conflict_key_new(struct core *core, struct slice key)
{
    char time[UTC_TEXT_SIZE], suffix[UTC_TEXT_SIZE + 32];
    utc_text(core_hybrid_us(core), true, time);
    snprintf(suffix, sizeof suffix, ".conflict-%s-%llu", time,
             (unsigned long long)core_op_new(core).sequence);
    return key_with_suffix(key, suffix);
}

/* ---- forgetting the files that the user has dealt with ---- */

static void check_on_timer(struct core *core, struct timer *timer);

static void check_on_read(struct core *core, uint64_t removed, const struct toystore_result *result)
{
    struct conflicts *conflicts = core->delegations->conflicts;
    bool is_gone = result->status == TOYSTORE_NOT_FOUND && removed == conflicts->removed;
    if (is_gone)
        remove_oldest(conflicts);
    conflicts->checking = conflicts->count > 0;
    if (conflicts->checking)
        timer_set_after_ms(core, &conflicts->check, is_gone ? 0 : CHECK_INTERVAL_MS,
                           check_on_timer);
}

static void check_on_timer(struct core *core, struct timer *timer)
{
    struct conflicts *conflicts = core->delegations->conflicts;
    const struct conflict *oldest = container_of(conflicts->all.next, struct conflict, link);
    struct toystore_request get = {
        .type = TOYSTORE_STAT, .key = slice_to_public(blob_slice(oldest->key)), .strict = 1};
    if (oldest->batch > core->delegations->backlog.published) /* it may not have been put yet */
        timer_set_after_ms(core, timer, CHECK_INTERVAL_MS, check_on_timer);
    else
        coord_get(core, &get, check_on_read, conflicts->removed);
}

/* ---- reporting ---- */

void conflicts_add(struct core *core, const struct conflict_file *added)
{
    struct conflicts *conflicts = core->delegations->conflicts;
    struct conflict *conflict = base_alloc(sizeof *conflict);
    *conflict = (struct conflict){.lost_key = blob_copy(added->lost_key),
                                  .key = blob_copy(added->key),
                                  .file = added->file,
                                  .batch = core->delegations->backlog.begun,
                                  .keeps_file_id = added->keeps_file_id};
    if (added->dir != NULL)
        conflict->directory = added->dir->file;
    table_path(added->dir, added->key, conflict->path);
    core_log(core, LOG_ERROR,
             "another client changed a delegated directory while this mount was stalled; this "
             "mount's version is kept as %s",
             conflict->path);
    list_push_back(&conflicts->all, &conflict->link);
    if (++conflicts->count > CONFLICTS_KEPT_MAX)
        remove_oldest(conflicts);
    if (!conflicts->checking)
        timer_set_after_ms(core, &conflicts->check, CHECK_INTERVAL_MS, check_on_timer);
    conflicts->checking = true;
}

void conflicts_answer(struct core *core, const struct held_call *call)
{
    bool wants_key = slice_equal(slice_public(call->request.key), slice_str(KEY_DELEGATION_MOVED));
    struct toystore_op file = call->request.attributes.file;
    struct slice name = slice_public(call->request.value);
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL};
    struct toystore_result result = {.status = TOYSTORE_NOT_FOUND, .message = ""};
    LIST_ITEMS (struct conflict, conflict, &core->delegations->conflicts->all, link) {
        bool is_file = same_op(conflict->file, file);
        bool is_directory = file.sequence != 0 && same_op(conflict->directory, file);
        /* A program that has closed the file opens the visitor's version in order to sync it. */
        bool is_name = slice_equal(blob_slice(conflict->lost_key), name);
        bool is_news = (is_file && !conflict->file_reported) ||
                       (is_name && !conflict->name_reported) ||
                       (is_directory && !conflict->directory_reported);
        if (wants_key ? !is_file || !conflict->keeps_file_id : !is_news)
            continue;
        conflict->file_reported = conflict->file_reported || (is_file && !wants_key);
        conflict->name_reported = conflict->name_reported || !(wants_key || is_directory);
        conflict->directory_reported = conflict->directory_reported || is_directory;
        version.value = slice_to_public(blob_slice(conflict->key));
        result = (struct toystore_result){.message = "", .versions = &version, .version_count = 1};
    }
    call->done(core, call->done_handle, &result);
}

bool delegate_describe_conflicts(const struct core *core, char *text, size_t size)
{
    const struct conflicts *conflicts = core->delegations->conflicts;
    if (conflicts->count == 0)
        return false;
    snprintf(text, size, "the mount %s was stalled, and has kept its version as %s%s",
             quote_name(core->self.name),
             warning_path(container_of(conflicts->all.next, struct conflict, link)->path),
             conflicts->count > 1 ? " (its log names more)" : "");
    return true;
}
