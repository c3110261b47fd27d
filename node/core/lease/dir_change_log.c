/* See dir_change_log.h. A log is a sequence of packed names, and a position in it is a byte offset.
 */
#include "core/lease/dir_change_log.h"

#include "base/map.h"
#include "core/state/state.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    LOGS_MAX = 1024,
    LOG_SIZE_MAX = 512 << 10,
    LOGS_SIZE_MAX = 16 << 20, /* bytes of all logs together */
    LOG_TERM_US = 120000000   /* a log expires this long after its last read */
};

struct name_log {
    struct list link;
    struct blob *directory;
    uint64_t serial, until_us;
    struct buf names;
};

struct name_logs {
    struct map by_directory;
    struct list by_age; /* the least recently read first */
    size_t size;
};

static void log_free(struct name_logs *logs, struct name_log *log)
{
    map_remove(&logs->by_directory, blob_slice(log->directory));
    list_remove(&log->link);
    logs->size -= log->names.size;
    blob_unref(&log->directory);
    buf_free(&log->names);
    free(log);
}

struct name_logs *name_logs_new(void)
{
    struct name_logs *logs = base_alloc(sizeof *logs);
    list_init(&logs->by_age);
    return logs;
}

void name_logs_free(struct name_logs *logs)
{
    LIST_ITEMS (struct name_log, log, &logs->by_age, link)
        log_free(logs, log);
    map_free(&logs->by_directory);
    free(logs);
}

/* Frees the logs that have expired, and the oldest ones beyond LOGS_MAX. */
static void logs_trim(struct core *core)
{
    struct name_logs *logs = core->name_logs;
    LIST_ITEMS (struct name_log, log, &logs->by_age, link) {
        if (log->until_us > core->now_us && logs->by_directory.count <= LOGS_MAX)
            return;
        log_free(logs, log);
    }
}

void name_log_note(struct core *core, struct slice key)
{
    struct name_logs *logs = core->name_logs;
    logs_trim(core);
    if (logs->by_directory.count == 0 || key.size == 0)
        return;
    struct name_log *log = map_get(&logs->by_directory, key_parent(key));
    if (log == NULL)
        return;
    size_t before = log->names.size;
    wire_put_BYTES(&log->names, key_name(key));
    logs->size += log->names.size - before;
    if (log->names.size > LOG_SIZE_MAX || logs->size > LOGS_SIZE_MAX)
        log_free(logs, log);
}

/* Finds or creates the directory's log of changed names, and delays its expiry. */
static struct name_log *log_open(struct core *core, struct slice directory)
{
    struct name_logs *logs = core->name_logs;
    struct name_log *log = map_get(&logs->by_directory, directory);
    if (log == NULL) {
        log = base_alloc(sizeof *log);
        log->directory = blob_copy(directory);
        log->serial = prng_next(&core->prng) | 1;
        map_put(&logs->by_directory, directory, log);
    }
    list_remove(&log->link);
    list_push_back(&logs->by_age, &log->link);
    log->until_us = core->now_us + LOG_TERM_US;
    logs_trim(core);
    return log;
}

void name_log_handle(struct core *core, const struct rpc_request *request)
{
    struct name_log_request question;
    if (!name_log_request_decode(request->params, &question) ||
        question.directory.size > TOYSTORE_KEY_SIZE_MAX) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "NameLog");
        return;
    }
    if (view_partition_count(core) == 0) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "this node is not in a cluster yet");
        return;
    }
    const struct name_log *log = log_open(core, question.directory);
    struct slice names = buf_slice(&log->names);
    struct name_log_reply reply = {.status = TOYSTORE_OK,
                                   .layout_oldest = view_oldest(core)->number,
                                   .layout_newest = view_newest(core)->number,
                                   .serial = log->serial,
                                   .offset = names.size};
    struct cursor cursor = cursor_of(question.marks.items);
    struct name_log_item mark;
    for (uint32_t i = 0; i < question.marks.count && name_log_item_read(&cursor, &mark); i++)
        if (mark.node == core->id && mark.serial == log->serial && mark.offset < names.size)
            reply.names = slice_of(names.data + mark.offset, names.size - mark.offset);
    struct buf out = {0};
    name_log_reply_encode(&out, &reply);
    rpc_reply(core, &request->origin, &out);
}
