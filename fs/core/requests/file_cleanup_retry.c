/* file_cleanup_retry: see file_cleanup_retry.h. An attempt reads one key, and then starts the
 * ordinary cleanup, which ends the note if it succeeds:
 *
 *   a name    If it no longer refers to the file: links_settle(). If it still does, the removal
 *             has failed or is late, and the note ends when all replicas agree a minute later.
 *   no name   links_settle(), once no late put can give the file its first name.
 *   pieces    reclaim_adopt(), which deletes them unless the file record uses any.
 *   a session The question whether it has ended makes the storage nodes retire it, and their sweep
 *             then frees its unpublished chunks.
 *
 * After any failure the note stays, and is tried again. */
#include "fs/core/requests/file_cleanup_retry.h"

#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/inodes/inode.h"
#include "fs/core/inodes/inode_mount_handover.h"
#include "fs/core/requests/fs.h"

#include "rules/hidden_bucket_dirs.h"

#include <stdlib.h>

#define MS 1000000ull

enum {
    STEP_MS = 1000,
    BUSY_STEP_MS = 10, /* while due notes wait for a free slot */
    ATTEMPTS_AT_ONCE = 16,
    RETRY_MS = 2000,
    QUICK_ATTEMPTS = 300, /* a failure that lasts longer is no restart */
    SLOW_RETRY_MS = 600000,
    STILL_NAMED_MS = 60000, /* a sloppy removal has been handed off by then */
    ALL_REPLICAS = 255
};

/* A request in flight for a pending cleanup, which may be removed before the reply. */
struct attempt {
    struct leftover_sweep *sweep;
    enum leftover_kind kind;
    struct toystore_op file;
    struct slice key; /* key of the pending cleanup's name; owned */
    void (*next)(struct leftover_sweep *sweep, struct leftover *leftover,
                 const struct toystore_result *result);
};

static void attempt_on_result(void *arg, const struct toystore_result *result)
{
    struct attempt *attempt = arg;
    struct leftover_sweep *sweep = attempt->sweep;
    struct leftover *leftover =
        leftovers_find(&sweep->leftovers, attempt->kind, &attempt->file, attempt->key);
    bool is_known = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    sweep->reads--;
    if (leftover != NULL && is_known && !result->sloppy)
        attempt->next(sweep, leftover, result);
    slice_free(attempt->key);
    free(attempt);
}

static void ask(struct leftover_sweep *sweep, const struct leftover *leftover,
                struct toystore_request request,
                void (*next)(struct leftover_sweep *sweep, struct leftover *leftover,
                             const struct toystore_result *result))
{
    struct slice key = slice_of(base_string(leftover->key), leftover->key.size);
    struct attempt attempt = {sweep, leftover->kind, leftover->file, key, next};
    sweep->reads++;
    fs_submit(sweep->fs, &request, attempt_on_result, base_copy(&attempt, sizeof attempt));
}

/* Builds a strict get. With `from_all`, it also completes a put that only one replica accepted. */
static struct toystore_request get_of(struct slice key, bool from_all)
{
    return (struct toystore_request){
        .type = TOYSTORE_GET, .key = bytes_of(key), .strict = 1, .r = from_all ? ALL_REPLICAS : 0};
}

static struct toystore_request question_about(struct toystore_op session)
{
    session.sequence = 0;
    return (struct toystore_request){.type = TOYSTORE_ENDED, .op = session};
}

/* Returns a file system that has the file open, or NULL. */
static struct fs *find_user(const struct leftover_sweep *sweep, const struct toystore_op *file)
{
    struct toystore_op owner = links_file(file);
    LIST_ITEMS (struct fs, fs, &sweep->leftovers.file_systems, sibling)
        if (fs_has_file_open(fs, &owner))
            return fs;
    return NULL;
}

/* ---- names ---- */

/* Runs links_settle() for a pending cleanup, in the file system that has the file open, if any, so
 * that its chunks stay. Skips an open file that may yet get its first name. */
static void settle(struct leftover_sweep *sweep, const struct leftover *leftover)
{
    struct fs *user = find_user(sweep, &leftover->file);
    if (user == NULL || leftover->key.size > 0)
        links_settle(user ? user : sweep->fs, &leftover->file, leftover->key, NULL, NULL);
}

static bool refers(const struct toystore_result *result, const struct leftover *leftover)
{
    struct toystore_op file = links_file(&leftover->file);
    struct file_name name = {.key = leftover->key};
    file_name_set_result(&name, result, &file);
    return name.found == NAME_REFERS;
}

static void name_on_read_again(struct leftover_sweep *sweep, struct leftover *leftover,
                               const struct toystore_result *result)
{
    if (refers(result, leftover))
        leftovers_remove(&sweep->leftovers, leftover);
    else
        settle(sweep, leftover);
}

static void name_on_read(struct leftover_sweep *sweep, struct leftover *leftover,
                         const struct toystore_result *result)
{
    uint64_t now_ns = fs_now_ns(sweep->fs);
    if (leftover->named_ns == 0)
        leftover->named_ns = now_ns;
    if (!refers(result, leftover))
        settle(sweep, leftover);
    else if (now_ns - leftover->named_ns >= sweep->still_named_ms * MS)
        ask(sweep, leftover, get_of(leftover->key, true), name_on_read_again);
}

/* ---- a late put ---- */

static void late_on_fenced(struct leftover_sweep *sweep, struct leftover *leftover,
                           const struct toystore_result *result)
{
    (void)result; /* the cleanup reads the name itself */
    settle(sweep, leftover);
}

static void late_on_session(struct leftover_sweep *sweep, struct leftover *leftover,
                            const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK)
        ask(sweep, leftover, get_of(leftover->late.key, true), late_on_fenced);
}

/* Builds a conditional put that gives the entry a new version with the same content. */
static struct toystore_request renewal_of(struct slice key, const struct toystore_version *entry)
{
    return (struct toystore_request){.type = TOYSTORE_PUT,
                                     .key = bytes_of(key),
                                     .condition = TOYSTORE_IF_MATCH,
                                     .match = &entry->op,
                                     .match_count = 1,
                                     .exclusive = true,
                                     .change = TOYSTORE_TOUCH,
                                     .attributes = entry->attributes};
}

/* Fences a put of unknown outcome before the cleanup: gives its target entry a new version, or, if
 * that would change the file's version too, waits until the put's session is retired. */
static void late_on_read(struct leftover_sweep *sweep, struct leftover *leftover,
                         const struct toystore_result *result)
{
    bool may_replace = false;
    for (size_t i = 0; result->status == TOYSTORE_OK && i < result->version_count; i++)
        may_replace = may_replace || op_equal(&result->versions[i].op, &leftover->late.over);
    if (may_replace && result->version_count == 1 && result->versions->kind == TOYSTORE_REFERENCE &&
        !(result->versions->attributes.flags & FLAG_VERSIONED))
        ask(sweep, leftover, renewal_of(leftover->late.key, result->versions), late_on_fenced);
    else if (may_replace)
        ask(sweep, leftover, question_about(leftover->late.session), late_on_session);
    else
        settle(sweep, leftover);
}

/* ---- pieces and sessions ---- */

static void pieces_on_record(struct leftover_sweep *sweep, struct leftover *leftover,
                             const struct toystore_result *result)
{
    struct leftover taken = *leftover;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    if (find_user(sweep, &leftover->file) != NULL || reclaim_is_behind(sweep->fs))
        return;
    leftover->pieces = NULL;
    leftovers_remove(&sweep->leftovers, leftover);
    reclaim_adopt(sweep->fs, &taken.file, exists ? result->versions[0].op : (struct toystore_op){0},
                  taken.pieces, taken.piece_count);
    free(taken.pieces);
}

static void session_on_answer(struct leftover_sweep *sweep, struct leftover *leftover,
                              const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK)
        leftovers_remove(&sweep->leftovers, leftover);
}

/* ---- all notes ---- */

/* Starts one attempt at a pending cleanup, and schedules the next. One that waits for a session is
 * tried at every step: nodes retire an unknown session only after uninterrupted queries. */
static void try_note(struct leftover_sweep *sweep, struct leftover *leftover, uint64_t now_ns)
{
    struct file_key record;
    struct toystore_op own = fs_session(sweep->fs);
    bool asks_for_session =
        leftover->kind == LEFTOVER_SESSION ||
        (leftover->late.key.size > 0 && !session_equal(&leftover->late.session, &own));
    unsigned pause_ms = ++leftover->attempts > QUICK_ATTEMPTS ? SLOW_RETRY_MS : RETRY_MS;
    leftover->due_ns = now_ns + (asks_for_session ? STEP_MS / 2 : pause_ms) * MS;
    file_record_key(&record, &leftover->file);
    if (leftover->kind == LEFTOVER_SESSION)
        ask(sweep, leftover, question_about(leftover->file), session_on_answer);
    else if (leftover->kind == LEFTOVER_PIECES)
        ask(sweep, leftover, get_of(file_key_slice(&record), false), pieces_on_record);
    else if (leftover->key.size > 0)
        ask(sweep, leftover, get_of(leftover->key, false), name_on_read);
    else if (leftover->late.key.size > 0)
        ask(sweep, leftover, get_of(leftover->late.key, true), late_on_read);
    else
        settle(sweep, leftover);
}

static bool has_majority(const struct leftover_sweep *sweep)
{
    const struct store_face *face = &sweep->fs->face;
    return face->majority == NULL || face->majority(face->arg);
}

/* Returns true if a cleanup should be tried now; at shutdown, only after
 * leftover_sweep_run_all(). */
static bool is_due(const struct leftover_sweep *sweep, const struct leftover *leftover,
                   uint64_t now_ns)
{
    return leftover->due_ns <= (sweep->leftovers.is_hurried ? 0 : now_ns);
}

static void step(void *arg)
{
    struct leftover_sweep *sweep = arg;
    struct fs *fs = sweep->fs;
    struct list *queue = &sweep->leftovers.queue;
    uint64_t now_ns = fs_now_ns(fs);
    size_t left = has_majority(sweep) ? sweep->leftovers.by_id.count : 0;
    for (; left > 0 && !list_empty(queue) &&
           sweep->reads + fs->chunks->link_cleanups < ATTEMPTS_AT_ONCE;
         left--) {
        struct leftover *leftover = container_of(list_pop_front(queue), struct leftover, link);
        list_push_back(queue, &leftover->link);
        if (is_due(sweep, leftover, now_ns))
            try_note(sweep, leftover, now_ns);
    }
    sweep->timer =
        list_empty(queue)
            ? 0
            : fs->face.after(fs->face.arg, left > 0 ? BUSY_STEP_MS : STEP_MS, step, sweep);
}

static void sweep_on_added(struct leftovers *leftovers)
{
    struct leftover_sweep *sweep = container_of(leftovers, struct leftover_sweep, leftovers);
    if (sweep->timer == 0)
        sweep->timer = sweep->fs->face.after(sweep->fs->face.arg, STEP_MS, step, sweep);
}

void leftover_sweep_init(struct leftover_sweep *sweep, struct store_face face)
{
    *sweep = (struct leftover_sweep){.still_named_ms = STILL_NAMED_MS};
    leftovers_init(&sweep->leftovers);
    sweep->leftovers.on_added = sweep_on_added;
    face.leftovers = &sweep->leftovers;
    sweep->fs = fs_new(&(struct fs_config){.face = face, .guest = true});
}

void leftover_sweep_halt(struct leftover_sweep *sweep)
{
    sweep->leftovers.on_added = NULL;
    fs_cancel_timer(sweep->fs, &sweep->timer);
}

void leftover_sweep_destroy(struct leftover_sweep *sweep)
{
    leftover_sweep_halt(sweep);
    leftovers_destroy(&sweep->leftovers);
    sweep->fs->face.leftovers = NULL;
    fs_free(sweep->fs);
}

void leftover_sweep_run_all(struct leftover_sweep *sweep)
{
    LIST_ITEMS (struct leftover, leftover, &sweep->leftovers.queue, link)
        leftover->due_ns = 0;
    fs_cancel_timer(sweep->fs, &sweep->timer);
    step(sweep);
}

/* ---- the end of the process ---- */

void leftover_sweep_hurry(struct leftover_sweep *sweep, bool is_hurried)
{
    sweep->leftovers.is_hurried = is_hurried;
}

static enum sweep_progress progress_of(struct fs *fs)
{
    if (!leftovers_are_hurried(fs))
        return SWEEP_AT_REST;
    dir_times_flush(fs);
    reclaim_run(fs);
    if (fs_idle(fs) && fs->chunks->link_cleanups == 0 && list_empty(&fs->chunks->garbage) &&
        !dir_times_are_pending(fs))
        return SWEEP_AT_REST;
    return store_is_silent(fs) ? SWEEP_WAITS_IN_VAIN : SWEEP_WORKS;
}

enum sweep_progress leftover_sweep_progress(struct leftover_sweep *sweep)
{
    bool works = false, is_silent = false;
    assert(sweep->leftovers.is_hurried);
    if (!has_majority(sweep))
        return SWEEP_WAITS_IN_VAIN;
    LIST_ITEMS (struct fs, fs, &sweep->leftovers.file_systems, sibling) {
        enum sweep_progress progress = progress_of(fs);
        works = works || progress == SWEEP_WORKS;
        is_silent = is_silent || progress == SWEEP_WAITS_IN_VAIN;
    }
    if (!works && is_silent)
        return SWEEP_WAITS_IN_VAIN;
    for (struct list *link = sweep->leftovers.queue.next; !works && link != &sweep->leftovers.queue;
         link = link->next)
        works = is_due(sweep, container_of(link, struct leftover, link), 0);
    return works ? SWEEP_WORKS : SWEEP_AT_REST;
}

bool leftover_sweep_has_cleanups(const struct leftover_sweep *sweep)
{
    const struct leftovers *leftovers = &sweep->leftovers;
    LIST_ITEMS (struct fs, fs, &leftovers->file_systems, sibling) {
        const struct chunks *chunks = fs->chunks;
        bool has_garbage = !list_empty(&chunks->garbage) || !list_empty(&chunks->unnamed);
        if (chunks->link_cleanups > 0 || (has_garbage && !chunks->is_reclaim_held))
            return true;
    }
    return leftovers->by_id.count > 0 || leftovers->has_forgotten;
}

void leftover_sweep_collect(struct leftovers *leftovers)
{
    LIST_ITEMS (struct fs, fs, &leftovers->file_systems, sibling)
        reclaim_note_all(fs);
}
