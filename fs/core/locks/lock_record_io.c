/* lock_record_io: reads, writes and watches the lock record of a file.
 *
 * Every put is exclusive and conditional on the version that was read, so a change applies only to
 * the state from which it was decided. It is also tied to this mount's session, so it is rejected
 * once the mount has been declared dead. */
#include "fs/core/locks/locks_priv.h"

#include <stdlib.h>

struct record_io {
    struct file_locks *locked;
    struct toystore_op session; /* this mount's current session */
    bool deletes, parks;
    struct blob *own; /* this mount's entries in the put, encoded */
    void (*done)(struct file_locks *locked, int error);
};

static void record_io_end(struct record_io *record_io, int error)
{
    record_io->done(record_io->locked, error);
    blob_unref(&record_io->own);
    free(record_io);
}

static struct record_io *record_io_new(struct file_locks *locked,
                                       void (*done)(struct file_locks *, int))
{
    struct record_io *record_io = base_alloc(sizeof *record_io);
    *record_io =
        (struct record_io){.locked = locked, .session = fs_session(locked->fs), .done = done};
    return record_io;
}

static struct file_key record_key_of(const struct file_locks *locked)
{
    struct file_key key;
    file_lock_key(&key, &locked->file);
    return key;
}

/* A caller that asks for a lock waits for the replicas as long as any other call, so that it
 * outlasts their restart. Releases take effect without the record, and need not wait so long. */
static unsigned choose_deadline_ms(struct file_locks *locked)
{
    locked->has_brief_deadline = true;
    LIST_ITEMS (const struct lock_request, request, &locked->queue, link)
        if (!request->interrupted &&
            (request->type == LOCK_OP_LOCK || request->type == LOCK_OP_TEST))
            locked->has_brief_deadline = false;
    return locked->has_brief_deadline ? LOCK_RELEASE_MS : 0;
}

/* ---- reading ---- */

static bool is_ours(const struct file_locks *locked, const struct lock_entry *entry)
{
    return memcmp(entry->session, locked->session.session, sizeof entry->session) == 0 ||
           memcmp(entry->session, locked->put_session.session, sizeof entry->session) == 0 ||
           memcmp(entry->session, locked->placeholder.session, sizeof entry->session) == 0;
}

/* Drops the file's local locks, logs their loss and marks their handles to fail with EIO. This
 * mount's entries are missing from the record, because another mount removed them after this one
 * was declared dead. */
static void handle_lost_locks(struct file_locks *locked)
{
    struct fs *fs = locked->fs;
    struct content *content = locked->inode->content;
    locked->ownership = OWNS_NOTHING;
    if (locked->held.count == 0)
        return;
    fs_log(fs, 1,
           "%.*s: the locks on this file are lost because the cluster declared this mount dead; "
           "programs that held them get EIO and must reopen the file",
           (int)inode_key(locked->inode).size, (const char *)inode_key(locked->inode).data);
    for (size_t i = 0; i < locked->held.count; i++) {
        struct handle *handle = handle_get(fs, locked->held.items[i].handle);
        if (handle)
            handle->lock_lost = true;
    }
    locked->held.count = 0;
    if (content)
        content_lose_locks(content);
}

static struct blob *encode_record(const struct lock_record *record)
{
    struct buf out = {0};
    lock_record_encode(&out, record);
    return buf_take(&out);
}

static void load_entries(struct file_locks *locked, const struct lock_record *record)
{
    struct lock_record own = {0};
    lock_record_free(&locked->others);
    locked->others_state = OTHERS_READ;
    for (size_t i = 0; i < record->count; i++) {
        const struct lock_entry *entry = &record->items[i];
        if (is_ours(locked, entry)) {
            lock_record_add(&own, entry);
            continue;
        }
        enum session_state state = session_state(locked->fs, entry->session);
        if (state == SESSION_UNKNOWN)
            locked->others_state = OTHERS_UNVERIFIED;
        if (state != SESSION_ENDED)
            lock_record_add(&locked->others, entry);
    }
    if (locked->others.count > 0)
        locked->inode->lock_hints->brief_takes = LOCK_BRIEF_TAKES;
    if (locked->ownership != OWNS_NOTHING && own.count == 0)
        handle_lost_locks(locked);
    blob_unref(&locked->own);
    locked->own = encode_record(&own);
    lock_record_free(&own);
}

static int load_result(struct file_locks *locked, const struct toystore_result *result)
{
    struct lock_record record = {0};
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    if (!exists && result->status != TOYSTORE_NOT_FOUND)
        return -ENOLCK;
    if (exists && lock_record_decode(slice_from(result->versions[0].value), &record) < 0) {
        struct slice key = inode_key(locked->inode);
        fs_log(locked->fs, 0,
               "%.*s: cannot lock the file: its lock record is corrupt or has a newer format; "
               "upgrade this mount",
               (int)key.size, (const char *)key.data);
        return -ENOLCK;
    }
    struct toystore_op op = exists ? result->versions[0].op : (struct toystore_op){0};
    locked->inode->lock_hints->foreseen = op_equal(&op, &locked->record_op);
    locked->record_op = op;
    load_entries(locked, &record);
    lock_record_free(&record);
    return 0;
}

static void read_on_reply(void *arg, const struct toystore_result *result)
{
    struct record_io *record_io = arg;
    struct file_locks *locked = record_io->locked;
    int error = load_result(locked, result);
    if (error == 0)
        locked->contact_ns = locked->request_ns;
    record_io_end(record_io, error);
}

void lock_read(struct file_locks *locked, void (*done)(struct file_locks *locked, int error))
{
    struct file_key key = record_key_of(locked);
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .strict = 1,
                                       .deadline_ms = choose_deadline_ms(locked)};
    locked->request_ns = fs_now_ns(locked->fs);
    fs_submit(locked->fs, &request, read_on_reply, record_io_new(locked, done));
}

/* ---- writing ---- */

static void write_on_reply(void *arg, const struct toystore_result *result)
{
    struct record_io *record_io = arg;
    struct file_locks *locked = record_io->locked;
    bool again = result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_RETIRED ||
                 result->status == TOYSTORE_NOT_FOUND;
    locked->put_in_doubt = locked->put_in_doubt && again;
    if (result->status == TOYSTORE_OK) {
        locked->record_op = record_io->deletes ? (struct toystore_op){0} : result->op;
        locked->session = record_io->session;
        locked->is_parked = record_io->parks;
        locked->contact_ns = locked->request_ns;
        blob_unref(&locked->own);
        locked->own = blob_ref(record_io->own);
    } else if (!again) {
        locked->put_in_doubt = true;
        if (locked->ownership == OWNS_NOTHING)
            locked->ownership = OWNS_ENTRIES;
    }
    record_io_end(record_io, result->status == TOYSTORE_OK ? 0 : again ? -EAGAIN : -ENOLCK);
}

static void add_own_entries(const struct file_locks *locked, const struct toystore_op *session,
                            struct lock_record *record)
{
    struct lock_entry entry = {.what = LOCK_DELEGATED};
    bool delegated = locked->next_ownership >= OWNS_DELEGATION;
    if (locked->next_ownership == OWNS_PINNED)
        entry.lock = (struct lock){.exclusive = true, .last = UINT64_MAX};
    memcpy(entry.session, session->session, sizeof entry.session);
    if (delegated)
        lock_record_add(record, &entry);
    entry.what = LOCK_HELD;
    for (size_t i = 0; i < locked->next.count && !delegated; i++) {
        entry.lock = locked->next.items[i];
        lock_record_add(record, &entry);
    }
    entry = (struct lock_entry){.what = LOCK_WANTED, .lock = locked->next_wanted};
    memcpy(entry.session, session->session, sizeof entry.session);
    if (locked->next_wants)
        lock_record_add(record, &entry);
}

void lock_write(struct file_locks *locked, void (*done)(struct file_locks *locked, int error))
{
    struct record_io *record_io = record_io_new(locked, done);
    struct file_key key = record_key_of(locked);
    struct lock_record record = {0};
    bool known = !op_none(&locked->record_op);
    const struct locks *locks = locked->fs->locks;
    record_io->parks = locks->mode == LOCKS_PARKED;
    const struct toystore_op *owner = record_io->parks ? &locks->placeholder : &record_io->session;
    add_own_entries(locked, owner, &record);
    record_io->own = encode_record(&record);
    bool unchanged = known ? slice_equal(blob_slice(record_io->own), blob_slice(locked->own))
                           : record.count == 0;
    if (unchanged && !locked->put_in_doubt) {
        locked->is_parked = record_io->parks;
        lock_record_free(&record);
        record_io_end(record_io, locked->others_state == OTHERS_GUESSED ? -EAGAIN : 0);
        return;
    }
    for (size_t i = 0; i < locked->others.count; i++)
        lock_record_add(&record, &locked->others.items[i]);
    if (fs_allows(locked->fs, PROTOCOL_HANDED_LOCKS))
        lock_record_grant(&record, owner->session);
    struct blob *value = encode_record(&record);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .op = record_io->session,
                                       .condition = known ? TOYSTORE_IF_MATCH : TOYSTORE_IF_ABSENT,
                                       .match = &locked->record_op,
                                       .match_count = known,
                                       .exclusive = true,
                                       .strict = 1,
                                       .change = record.count ? TOYSTORE_SET : TOYSTORE_DELETE,
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_of(blob_slice(value)),
                                       .deadline_ms = choose_deadline_ms(locked)};
    if (record.count == 0)
        request.value = (struct toystore_bytes){0};
    record_io->deletes = record.count == 0;
    locked->put_session = record_io->session;
    if (record_io->parks) {
        locked->placeholder = *owner;
        locked->is_parked = true;
    }
    locked->request_ns = fs_now_ns(locked->fs);
    fs_submit(locked->fs, &request, write_on_reply, record_io);
    lock_record_free(&record);
    blob_unref(&value);
}

/* ---- watching ---- */

static void watch_start(struct file_locks *locked, enum lock_watch_state state);

static void watch_on_reply(void *arg, const struct toystore_result *result)
{
    struct file_locks *locked = arg;
    bool answered = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    struct toystore_op op = exists ? result->versions[0].op : (struct toystore_op){0};
    bool same = answered && op_equal(&op, &locked->record_op);
    bool first = locked->watch == WATCH_FIRST;
    locked->watch = WATCH_NONE;
    if (same && !lock_pass_active(locked))
        locked->contact_ns = max_u64(locked->contact_ns, locked->watched_ns);
    if (answered && !same && lock_is_delegated(locked) && locked->entries_state == ENTRIES_CURRENT)
        locked->entries_state = ENTRIES_RECALLED;
    /* The result contains the changed record, so the next pass need not read it. Ignore the result
     * if a pass has run since the watch began, because that pass may have a newer version. */
    bool newest = !lock_pass_active(locked) && locked->request_ns < locked->watched_ns;
    bool loaded = !same && newest && load_result(locked, result) == 0;
    bool at_once = !lock_time_elapsed(locked, locked->watched_ns, LOCK_POLL_MS);
    if (loaded)
        lock_pass_run_loaded(locked);
    else if (same && at_once && first) /* this watch got the lease, if leases are on */
        watch_start(locked, WATCH_LEASED);
    else if ((same || !answered) && at_once)
        lock_pass_schedule(locked, LOCK_POLL_MS);
    else
        lock_pass_run(locked);
}

static void watch_start(struct file_locks *locked, enum lock_watch_state state)
{
    struct file_key key = record_key_of(locked);
    struct toystore_request request = {
        .type = TOYSTORE_WATCH, .key = bytes_of(file_key_slice(&key)), .strict = 1};
    locked->watch = state;
    locked->watched_ns = fs_now_ns(locked->fs);
    fs_submit(locked->fs, &request, watch_on_reply, locked);
}

void lock_watch(struct file_locks *locked)
{
    if (locked->watch == WATCH_NONE)
        watch_start(locked, WATCH_FIRST);
}
