/* admin_log: queues this node's entries for the cluster's log of administrative changes, and serves
 * the commands that announce them. An entry is in one of these states:
 *
 *   ANNOUNCED  A command is making the change. If the command or this node ends now, the change
 *              becomes PENDING with an unknown outcome.
 *   PENDING    The next delivery adds it to the log.
 *   SENT       The last delivery had it. It is freed if that delivery succeeds. */
#include "core/admin_log/admin_log_priv.h"

#include "core/ask/ask_priv.h"
#include "core/members/protocol_version.h"

#include <stdio.h>
#include <stdlib.h>

enum { GATHER_MS = 1, AGAIN_MS = 10, RETRY_MS = 500, WAIT_MAX_MS = 10000 };

struct change {
    struct list link;
    enum { CHANGE_ANNOUNCED, CHANGE_PENDING, CHANGE_SENT } state;
    struct admin_entry entry; /* the log entry; its slices point into `bytes` */
    struct buf bytes;
    uint64_t conn; /* connection of the command that announced the change */
    bool is_awaited;
    struct rpc_origin waiter; /* Log request to answer after the delivery, or at `timeout` */
    struct timer timeout;
};

#define CHANGES_EACH(change, log)                                                                  \
    LIST_EACH(link, &(log)->changes)                                                               \
    for (struct change * (change) = container_of(link, struct change, link); (change) != NULL;     \
         (change) = NULL)

/* ---- changes ---- */

/* Returns NULL if too many changes are waiting. */
static struct change *change_new(struct admin_log *log, const struct admin_entry *entry)
{
    if (log->change_count == ADMIN_ENTRIES_MAX)
        return NULL;
    struct change *change = base_alloc(sizeof *change);
    change->state = CHANGE_PENDING;
    admin_entry_encode(&change->bytes, entry);
    admin_entry_decode(buf_slice(&change->bytes), &change->entry);
    list_push_back(&log->changes, &change->link);
    log->change_count++;
    return change;
}

static void change_free(struct admin_log *log, struct change *change)
{
    list_remove(&change->link);
    log->change_count--;
    buf_free(&change->bytes);
    free(change);
}

static void change_reply(struct core *core, struct change *change, enum toystore_status status)
{
    if (!change->is_awaited)
        return;
    change->is_awaited = false;
    timer_cancel(core, &change->timeout);
    RPC_REPLY(core, &change->waiter, log_reply, {.status = status});
}

static void change_on_timeout(struct core *core, struct timer *timer)
{
    change_reply(core, container_of(timer, struct change, timeout), TOYSTORE_TIMEOUT);
}

static struct admin_entry stamped(const struct core *core, struct admin_entry entry)
{
    entry.time_us = core_cluster_us(core);
    /* A founder has activated the version, but not yet stored that. A node has version 1 until it
     * is in a cluster, which says nothing about the members. */
    uint64_t version = max_u64(core->protocol.agreed, core->protocol.agreed_coming);
    if (version < PROTOCOL_COMPLETE_LOG && (version > 1 || core->ready))
        entry.flags |= ADMIN_MIXED_RELEASES;
    return entry;
}

uint64_t admin_log_new_id(struct core *core)
{
    return hash64_seeded(slice_of(core->session.bytes, SESSION_SIZE), ++core->admin_log->ids);
}

void admin_log_add(struct core *core, struct admin_entry entry)
{
    struct admin_log *log = core->admin_log;
    entry = stamped(core, entry);
    CHANGES_EACH(change, log)
    {
        if (change->entry.id != entry.id || change->entry.revision >= entry.revision)
            continue;
        entry.time_us = change->entry.time_us;
        change_free(log, change);
    }
    if (change_new(log, &entry) != NULL)
        outbox_changed(core, &log->outbox);
    else
        core_log(core, LOG_WARNING, "too many changes wait for toystore log, which will lack: %.*s",
                 (int)entry.text.size, (const char *)entry.text.data);
}

/* ---- delivery ---- */

static void log_encode(struct core *core, struct buf *out)
{
    struct admin_list list = {0};
    CHANGES_EACH(change, core->admin_log)
    {
        admin_list_add(&list, &change->entry);
    }
    if (list.count > 0)
        admin_list_encode(&list, out);
    admin_list_free(&list);
}

void admin_log_restore(struct core *core, struct slice value)
{
    struct admin_list list;
    if (!admin_list_decode(value, &list))
        core_log(core, LOG_WARNING, "the changes that waited for toystore log are corrupt");
    for (size_t i = 0; i < list.count; i++)
        change_new(core->admin_log, &list.entries[i]);
    admin_list_free(&list);
    outbox_changed(core, &core->admin_log->outbox);
}

static bool log_has_pending(const struct core *core)
{
    CHANGES_EACH(change, core->admin_log)
    {
        if (change->state != CHANGE_ANNOUNCED)
            return true;
    }
    return false;
}

static void start_read(struct core *core, enum toystore_request_type type, ask_done_fn *done,
                       uint64_t handle)
{
    struct toystore_request get = {.type = type,
                                   .key = slice_to_public(slice_str(KEY_ADMIN_LOG)),
                                   .strict = 1,
                                   .deadline_ms = OUTBOX_DEADLINE_MS};
    if (core->ready && !core->stopping)
        ask(core, &get, NULL, done, handle);
    else
        ask_refuse(core, done, handle, TOYSTORE_UNAVAILABLE, "this node is not in a cluster");
}

/* If the log's only copy is corrupt, its version is still known, but not its value. */
static void log_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    if (result->status == TOYSTORE_IO)
        start_read(core, TOYSTORE_STAT, core->admin_log->read_done, handle);
    else
        core->admin_log->read_done(core, handle, result);
}

static void log_read(struct core *core, ask_done_fn *done, uint64_t handle)
{
    core->admin_log->read_done = done;
    start_read(core, TOYSTORE_GET, log_on_read, handle);
}

/* A malformed log is replaced. The new one does not begin with the cluster's creation, which shows
 * its readers that entries are missing. */
static void log_merge(struct core *core, const struct toystore_result *result, struct buf *out)
{
    struct admin_list list = {0};
    bool needs_put = false;
    if (result->status == TOYSTORE_OK)
        admin_list_decode(slice_public(result->versions[0].value), &list);
    CHANGES_EACH(change, core->admin_log)
    {
        if (change->state == CHANGE_ANNOUNCED)
            continue;
        bool is_new = admin_list_add(&list, &change->entry);
        /* The put of an earlier delivery may not be durable. */
        needs_put = needs_put || is_new || change->entry.layout == 0;
        change->state = CHANGE_SENT;
    }
    if (needs_put)
        admin_list_encode(&list, out);
    admin_list_free(&list);
}

static void log_on_delivered(struct core *core)
{
    CHANGES_EACH(change, core->admin_log)
    {
        if (change->state != CHANGE_SENT)
            continue;
        change_reply(core, change, TOYSTORE_OK);
        change_free(core->admin_log, change);
    }
}

static const struct outbox_kind log_kind = {.id = OUTBOX_ADMIN_LOG,
                                            .key = KEY_ADMIN_LOG,
                                            .meta_key = META_ADMIN_LOG,
                                            .gather_ms = GATHER_MS,
                                            .again_ms = AGAIN_MS,
                                            .retry_ms = RETRY_MS,
                                            .encode = log_encode,
                                            .has_pending = log_has_pending,
                                            .read = log_read,
                                            .merge = log_merge,
                                            .delivered = log_on_delivered};

struct admin_log *admin_log_new(struct core *core)
{
    struct admin_log *log = base_alloc(sizeof *log);
    list_init(&log->changes);
    outbox_init(core, &log->outbox, &log_kind);
    return log;
}

void admin_log_free(struct admin_log *log)
{
    CHANGES_EACH(change, log)
    {
        change_free(log, change);
    }
    free(log);
}

/* ---- commands ---- */

static struct change *find_announced(struct admin_log *log, uint64_t conn)
{
    CHANGES_EACH(change, log)
    {
        if (change->state == CHANGE_ANNOUNCED && change->conn == conn)
            return change;
    }
    return NULL;
}

/* The change goes behind those that this node has learned of since its announcement. */
static void make_pending(struct core *core, struct change *change)
{
    change->state = CHANGE_PENDING;
    change->entry = stamped(core, change->entry);
    list_remove(&change->link);
    list_push_back(&core->admin_log->changes, &change->link);
    outbox_changed(core, &core->admin_log->outbox);
}

void admin_log_on_closed(struct core *core)
{
    CHANGES_EACH(change, core->admin_log)
    {
        if (change->state == CHANGE_ANNOUNCED && !rpc_conn_is_open(core, change->conn))
            make_pending(core, change);
    }
}

static enum toystore_status announce(struct core *core, uint64_t conn, const struct log_request *in)
{
    struct admin_log *log = core->admin_log;
    if (in->text.size > ADMIN_TEXT_MAX || in->topic.size > ADMIN_WORD_MAX ||
        in->user.size > ADMIN_WORD_MAX || in->machine.size > ADMIN_WORD_MAX ||
        find_announced(log, conn) != NULL)
        return TOYSTORE_INVALID;
    struct admin_entry entry =
        stamped(core, (struct admin_entry){.id = admin_log_new_id(core),
                                           .flags = ADMIN_OUTCOME_UNKNOWN,
                                           .topic = in->topic,
                                           .text = in->text,
                                           .user = in->user,
                                           .machine = in->machine,
                                           .address = slice_str(rpc_conn_host(core, conn)),
                                           .node = slice_str(core->self.name)});
    struct change *change = change_new(log, &entry);
    if (change == NULL)
        return TOYSTORE_BUSY;
    change->state = CHANGE_ANNOUNCED;
    change->conn = conn;
    outbox_changed(core, &log->outbox);
    return TOYSTORE_OK;
}

void admin_log_handle(struct core *core, const struct rpc_request *request)
{
    struct admin_log *log = core->admin_log;
    struct log_request in;
    if (core->protocol.speaks < PROTOCOL_COMPLETE_LOG) {
        rpc_fail(core, &request->origin, TOYSTORE_NO_METHOD, "no such method");
        return;
    }
    if (!log_request_decode(request->params, &in) || in.action > ADMIN_PERHAPS_MADE) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Log");
        return;
    }
    struct change *change = find_announced(log, request->origin.conn);
    enum toystore_status status = TOYSTORE_OK;
    if (in.action == ADMIN_BEGIN) {
        status = announce(core, request->origin.conn, &in);
    } else if (change == NULL) {
        status = TOYSTORE_NOT_FOUND;
    } else if (in.action == ADMIN_NOT_MADE) {
        change_free(log, change);
        outbox_changed(core, &log->outbox);
    } else {
        if (in.action == ADMIN_MADE)
            change->entry.flags &= ~(uint32_t)ADMIN_OUTCOME_UNKNOWN;
        make_pending(core, change);
        change->is_awaited = true;
        change->waiter = request->origin;
        timer_set_after_ms(core, &change->timeout, min_u64(in.wait_ms, WAIT_MAX_MS),
                           change_on_timeout);
        return;
    }
    RPC_REPLY(core, &request->origin, log_reply, {.status = status});
}

void admin_log_on_torn(struct core *core, uint64_t id, char *const *paths, size_t count)
{
    char text[ADMIN_TEXT_MAX + 1];
    struct buf whole = {0};
    snprintf(text, sizeof text, "emptied %zu new file%s that a power cut had torn before any fsync",
             count, count == 1 ? "" : "s");
    buf_append(&whole, text, strlen(text));
    for (size_t i = 0; i < count; i++) {
        buf_append(&whole, i == 0 ? ": " : ", ", 2);
        buf_append(&whole, paths[i], strlen(paths[i]));
    }
    admin_text_shorten(buf_slice(&whole), text);
    admin_log_add(core, (struct admin_entry){.id = id,
                                             .topic = slice_str("torn"),
                                             .text = slice_str(text),
                                             .node = slice_str(core->self.name)});
    buf_free(&whole);
}
