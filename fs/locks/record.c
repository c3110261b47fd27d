/* record: the record of a locked file: reading, writing and watching it.
 *
 * All is exclusive and conditional on the version that was read, so that each change is made over
 * what it was decided on. Each put is tied to the session that it is for: of one that was taken for
 * dead nothing is taken.
 *
 * Enters from locks/locks.c; leaves to store/submit.c. */
#include "locks/locks_priv.h"

#include <stdlib.h>

struct storing {
    struct locked *locked;
    struct toystore_op session; /* of this mount, as it is now */
    bool deletes;
    struct blob *own; /* what the put says of this mount */
    void (*done)(struct locked *locked, int error);
};

static void record_end(struct storing *storing, int error)
{
    struct storing ended = *storing;
    blob_unref(&storing->own);
    free(storing);
    ended.done(ended.locked, error);
}

static struct storing *storing_new(struct locked *locked, void (*done)(struct locked *, int))
{
    struct storing *storing = base_alloc(sizeof *storing);
    struct store_face *face = &locked->fs->face;
    *storing = (struct storing){.locked = locked, .session = face->op_new(face->arg), .done = done};
    storing->session.sequence = 0;
    return storing;
}

static struct file_key record_key_of(const struct locked *locked)
{
    struct file_key key;
    file_lock_key(&key, &locked->file);
    return key;
}

/* ---- reading ---- */

static bool is_ours(const struct locked *locked, const struct lock_entry *entry)
{
    return memcmp(entry->session, locked->session.session, sizeof entry->session) == 0 ||
           memcmp(entry->session, locked->trying.session, sizeof entry->session) == 0;
}

/* Whoever has dropped our entries took this mount for dead. */
static void record_missing(struct locked *locked)
{
    struct fs *fs = locked->fs;
    struct content *content = locked->inode->content;
    locked->stands = locked->whole = false;
    if (locked->here.count == 0)
        return;
    fs_log(fs, 1,
           "%.*s: the locks on this file are lost because the cluster declared this mount dead; "
           "programs that held them get EIO and must reopen the file",
           (int)inode_key(locked->inode).size, (const char *)inode_key(locked->inode).data);
    for (size_t i = 0; i < locked->here.count; i++) {
        struct handle *handle = handle_get(fs, locked->here.items[i].handle);
        if (handle)
            handle->lock_lost = true;
    }
    if (content && content->loaded) { /* what was written under them is not to be seen */
        content->lock_lost = true;
        if (!content->publishing)
            content_lose(content, -EIO);
    }
    locked->here.count = 0;
}

static struct blob *encoded(const struct lock_record *record)
{
    struct buf out = {0};
    lock_record_encode(&out, record);
    return buf_take(&out);
}

static void take(struct locked *locked, const struct lock_record *record)
{
    struct lock_record own = {0};
    lock_record_free(&locked->others);
    locked->unsure = false;
    for (size_t i = 0; i < record->count; i++) {
        const struct lock_entry *entry = &record->items[i];
        if (is_ours(locked, entry)) {
            lock_record_add(&own, entry);
            continue;
        }
        enum session_state state = session_state(locked->fs, entry->session);
        locked->unsure = locked->unsure || state == SESSION_UNKNOWN;
        if (state != SESSION_ENDED)
            lock_record_add(&locked->others, entry);
    }
    if (locked->others.count > 0)
        locked->inode->brief_takes = LOCK_BRIEF_TAKES;
    if (locked->stands && own.count == 0)
        record_missing(locked);
    blob_unref(&locked->own);
    locked->own = encoded(&own);
    lock_record_free(&own);
}

static int take_result(struct locked *locked, const struct toystore_result *result)
{
    struct lock_record record = {0};
    bool there = result->status == TOYSTORE_OK && result->version_count > 0;
    if (!there && result->status != TOYSTORE_NOT_FOUND)
        return -ENOLCK;
    if (there && lock_record_decode(slice_from(result->versions[0].value), &record) < 0) {
        struct slice key = inode_key(locked->inode);
        fs_log(locked->fs, 0,
               "%.*s: cannot lock the file: its lock record is corrupt or has a newer format; "
               "upgrade this mount",
               (int)key.size, (const char *)key.data);
        return -ENOLCK;
    }
    struct toystore_op op = there ? result->versions[0].op : (struct toystore_op){0};
    locked->inode->lock_foreseen = op_equal(&op, &locked->record_op);
    locked->record_op = op;
    take(locked, &record);
    lock_record_free(&record);
    return 0;
}

static void record_got_record(void *arg, const struct toystore_result *result)
{
    struct storing *storing = arg;
    struct locked *locked = storing->locked;
    int error = take_result(locked, result);
    if (error == 0)
        locked->heard_ns = locked->asked_ns;
    record_end(storing, error);
}

void lock_read(struct locked *locked, void (*done)(struct locked *locked, int error))
{
    struct file_key key = record_key_of(locked);
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .strict = 1,
                                       .deadline_ms = LOCK_ASK_MS};
    locked->guessed = false;
    locked->asked_ns = fs_now_ns(locked->fs);
    fs_submit(locked->fs, &request, record_got_record, storing_new(locked, done));
}

/* ---- writing ---- */

static void record_written(void *arg, const struct toystore_result *result)
{
    struct storing *storing = arg;
    struct locked *locked = storing->locked;
    bool again = result->status == TOYSTORE_CONFLICT || result->status == TOYSTORE_RETIRED ||
                 result->status == TOYSTORE_NOT_FOUND;
    locked->doubtful = locked->doubtful && again;
    if (result->status == TOYSTORE_OK) {
        locked->record_op = storing->deletes ? (struct toystore_op){0} : result->op;
        locked->session = storing->session;
        locked->heard_ns = locked->asked_ns;
        blob_unref(&locked->own);
        locked->own = blob_ref(storing->own);
    } else if (!again) {
        locked->stands = locked->doubtful = true; /* it may have been put */
    }
    record_end(storing, result->status == TOYSTORE_OK ? 0 : again ? -EAGAIN : -ENOLCK);
}

static void add_own(const struct locked *locked, const struct toystore_op *session,
                    struct lock_record *record)
{
    struct lock_entry entry = {.what = LOCK_WHOLE};
    if (locked->next_kept)
        entry.lock = (struct lock){.exclusive = true, .last = UINT64_MAX};
    memcpy(entry.session, session->session, sizeof entry.session);
    if (locked->next_whole)
        lock_record_add(record, &entry);
    entry.what = LOCK_HELD;
    for (size_t i = 0; i < locked->next.count && !locked->next_whole; i++) {
        entry.lock = locked->next.items[i];
        lock_record_add(record, &entry);
    }
    entry = (struct lock_entry){.what = LOCK_WANTED, .lock = locked->next_wanted};
    memcpy(entry.session, session->session, sizeof entry.session);
    if (locked->next_wants)
        lock_record_add(record, &entry);
}

void lock_write(struct locked *locked, void (*done)(struct locked *locked, int error))
{
    struct storing *storing = storing_new(locked, done);
    struct file_key key = record_key_of(locked);
    struct lock_record record = {0};
    bool known = !op_none(&locked->record_op);
    add_own(locked, &storing->session, &record);
    storing->own = encoded(&record);
    bool said =
        known ? slice_equal(blob_slice(storing->own), blob_slice(locked->own)) : record.count == 0;
    if (said && !locked->doubtful) {
        lock_record_free(&record);
        record_end(storing, locked->guessed ? -EAGAIN : 0);
        return;
    }
    for (size_t i = 0; i < locked->others.count; i++)
        lock_record_add(&record, &locked->others.items[i]);
    if (fs_allows(locked->fs, PROTOCOL_HANDED_LOCKS))
        lock_record_grant(&record, storing->session.session);
    struct blob *value = encoded(&record);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .op = storing->session,
                                       .condition = known ? TOYSTORE_IF_MATCH : TOYSTORE_IF_ABSENT,
                                       .match = &locked->record_op,
                                       .match_count = known,
                                       .exclusive = true,
                                       .strict = 1,
                                       .change = record.count ? TOYSTORE_SET : TOYSTORE_DELETE,
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_of(blob_slice(value)),
                                       .deadline_ms = LOCK_ASK_MS};
    if (record.count == 0)
        request.value = (struct toystore_bytes){0};
    storing->deletes = record.count == 0;
    locked->whole = locked->whole && locked->next_whole; /* whatever becomes of the put */
    locked->trying = storing->session;
    locked->asked_ns = fs_now_ns(locked->fs);
    fs_submit(locked->fs, &request, record_written, storing);
    lock_record_free(&record);
    blob_unref(&value);
}

/* ---- watching ---- */

static void watched(void *arg, const struct toystore_result *result)
{
    struct locked *locked = arg;
    bool answered = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    bool there = result->status == TOYSTORE_OK && result->version_count > 0;
    struct toystore_op op = there ? result->versions[0].op : (struct toystore_op){0};
    bool same = answered && op_equal(&op, &locked->record_op);
    locked->watching = false;
    if (same && !locked->turning)
        locked->heard_ns = max_u64(locked->heard_ns, locked->watched_ns);
    locked->asked_for = locked->asked_for || (answered && !same && locked->whole);
    /* What has changed is here: the next turn need not read it once more. But a turn that came
     * meanwhile may know something newer. */
    bool newest = !locked->turning && locked->asked_ns < locked->watched_ns;
    locked->read = !same && newest && take_result(locked, result) == 0;
    bool at_once = !locked_passed(locked, locked->watched_ns, LOCK_PACE_MS);
    bool leased = same && at_once && !locked->leased; /* by this very look, if there are leases */
    locked->leased = leased;
    if (leased)
        lock_watch(locked);
    else if ((same || !answered) && at_once)
        locked_turn_after(locked, LOCK_PACE_MS);
    else
        locked_turn(locked);
}

void lock_watch(struct locked *locked)
{
    struct file_key key = record_key_of(locked);
    struct toystore_request request = {
        .type = TOYSTORE_WATCH, .key = bytes_of(file_key_slice(&key)), .strict = 1};
    if (locked->watching)
        return;
    locked->watching = true;
    locked->watched_ns = fs_now_ns(locked->fs);
    fs_submit(locked->fs, &request, watched, locked);
}
