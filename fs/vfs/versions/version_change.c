/* versions_change(): carries out the steps that version_change_planning.c decides
 * (protocol/object-versions.md#steps). version_change.h lists the states. Each round reads the key,
 * and writes the list only over the version that it has read.
 *
 * A list has at most one intent. A writer that finds another's waits for it, and after
 * INTENT_WAIT_MS resolves it by the visible file. The other writer may still replace that file
 * later, but that is no more than a mount can do: versions leave a list only by its own
 * compare-and-swap. No clock therefore affects which versions are kept.
 *
 * Two invariants hold. A list names a data file before it exists, and until it is gone. And an
 * entry becomes ENTRY_STORED only after its data file is durable. */
#include "vfs/versions/version_change.h"

#include "base/hash.h"

enum {
    INTENT_WAIT_MS = 3000,
    OLD_INTENT_WAIT_MS = 200, /* wait for an intent older than OLD_INTENT_MS by the wall clock */
    OLD_INTENT_MS = 30000,
    PATIENCE_MS = 30000, /* total time for which a change retries after lost races */
    RACES_MIN = 20,      /* lost races that are retried even after PATIENCE_MS */
    NS_PER_MS = 1000000
};

typedef void versioning_step_fn(struct versioning *op);
static versioning_step_fn versioning_read, versioning_pause, versioning_intend, versioning_resolve,
    versioning_commit, versioning_reply;

/* Returns the entry that the list's intent adds, if its data file is yet to be stored; or NULL. */
static const struct list_entry *entry_to_store(const struct versioning *op)
{
    const struct list_entry *entry = version_list_find(&op->key.list, &op->key.list.intent.shown);
    return entry && entry->state == ENTRY_ADDED &&
                   !op_equal(&entry->version.identity, &op->stored.version.identity)
               ? entry
               : NULL;
}

static bool versioning_invariant(const struct versioning *op)
{
    switch (op->state) {
    case VERSIONING_SWAP:
    case VERSIONING_FILL:
        return op_equal(&op->key.list.intent.id, &op->intent);
    case VERSIONING_RESOLVE:
        return !op->has_happened || entry_to_store(op) == NULL;
    case VERSIONING_INTEND:
    case VERSIONING_COMMIT:
        return op->key.list.intent.kind == INTENT_NONE;
    default:
        return true;
    }
}

FS_STATE_MACHINE(versioning, VERSIONING_STATES, versioning_invariant, name)

void versioning_enter(struct versioning *op, unsigned state)
{
    versioning_move(op, state);
}

/* ---- the end of a round ---- */

static bool has_trash(const struct versioning *op)
{
    const struct version_list *list = &op->key.list;
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].state == ENTRY_TRASH)
            return true;
    const struct toystore_op *stored = &op->stored.version.identity;
    return (!op_none(stored) && version_list_find(list, stored) == NULL) ||
           imports_have_unlisted(op);
}

void versioning_end_try(struct versioning *op, int outcome)
{
    if (outcome == VFS_AGAIN) {
        versioning_move(op, VERSIONING_PAUSE);
        return;
    }
    bool is_outage = outcome == -EIO || outcome == -ETIMEDOUT;
    /* Readers see a deletion from the swap on, and the next writer resolves its intent. */
    if (op->change.action == VERSIONS_DELETE && op->progress == INTENT_SWAPPED &&
        op->plan.is_last) {
        op->key.call.result.created = true;
        outcome = 0;
    }
    op->error = outcome;
    op->failure = op->key.call.result;
    versioning_move(op, !is_outage && has_trash(op) ? VERSIONING_SWEEP : VERSIONING_END);
}

void versioning_doubt(struct versioning *op, int error)
{
    if (error == VFS_AGAIN || error == -ENOENT || op->doubt < 0) {
        versioning_end_try(op, error);
        return;
    }
    op->doubt = error;
    versioning_move(op, VERSIONING_READ);
}

static void versioning_reply(struct versioning *op)
{
    struct vfs_result *result = &op->key.call.result;
    result->status = op->error < 0 ? op->failure.status : TOYSTORE_OK;
    result->why = op->error < 0 ? op->failure.why : NULL;
    if (op->error == -EACCES && result->why == NULL)
        result->why = "the version is protected by object lock";
    else if (op->error == -EMLINK)
        result->why = VERSIONS_MAX_TEXT;
    if (op->ret) {
        *op->ret = op->plan.subject;
        op->ret->place = NULL;
    }
    vfs_finish(&op->key.call, op->error);
}

static void versioning_on_timer(void *arg)
{
    versioning_move(arg, VERSIONING_READ);
}

static void versioning_pause(struct versioning *op)
{
    const struct store_face *face = &op->key.call.vfs->config.face;
    const struct toystore_op own = face->op_new(face->arg);
    if (++op->races > RACES_MIN && fs_now_ns(op->fs) > op->until_ns) {
        op->error = -EAGAIN;
        versioning_move(op, VERSIONING_END);
        return;
    }
    uint64_t random = hash64_seeded(slice_of(own.session, sizeof own.session), own.sequence);
    uint64_t longest_ms = min_u64((uint64_t)op->races * op->races + 1, VERSIONS_PAUSE_MAX_MS);
    face->after(face->arg, (unsigned)(random % longest_ms), versioning_on_timer, op);
}

/* ---- writing the list: INTEND, COMMIT and RESOLVE ---- */

static void step_succeed(struct versioning *op)
{
    op->progress = INTENT_UNDONE;
    op->key.call.result.created = op->plan.is_last;
    if (op->plan.work == WORK_LOCK)
        versioning_move(op, VERSIONING_UNLABEL);
    else if (op->plan.is_last)
        versioning_end_try(op, 0);
    else
        versioning_move(op, VERSIONING_READ);
}

static void intend_on_written(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error == 0)
        versioning_move(op, op->plan.work == WORK_FILL ? VERSIONING_FILL : VERSIONING_SWAP);
    else
        versioning_doubt(op, error);
}

static void versioning_intend(struct versioning *op)
{
    enum plan_work work = op->plan.work;
    bool imports = work == WORK_IMPORT || work == WORK_FILL;
    op->intent = op->fs->face.op_new(op->fs->face.arg);
    op->key.list.intent = (struct intent){.kind = work == WORK_REMOVE ? INTENT_REMOVES
                                                  : imports           ? INTENT_IMPORTS
                                                                      : INTENT_SHOWS,
                                          .id = op->intent,
                                          .began_ns = fs_wall_ns(op->fs)};
    if (work != WORK_REMOVE && work != WORK_FILL)
        op->key.list.intent.shown = op->plan.entry.version.identity;
    versioning_write_list(op, intend_on_written);
}

static void commit_on_written(struct key_state *key, int error)
{
    if (error == 0)
        step_succeed(versioning_of(key));
    else
        versioning_doubt(versioning_of(key), error);
}

static void versioning_commit(struct versioning *op)
{
    versioning_write_list(op, commit_on_written);
}

static void resolve_on_written(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error != 0)
        versioning_doubt(op, error);
    else if (op->has_happened && op->progress == INTENT_SWAPPED)
        step_succeed(op);
    else
        versioning_move(op, VERSIONING_READ);
}

static void versioning_resolve(struct versioning *op)
{
    imports_trash_failed(op);
    version_list_resolve(&op->key.list, op->has_happened);
    versioning_write_list(op, resolve_on_written);
}

/* ---- READ ---- */

static bool must_wait(struct versioning *op, const struct intent *intent)
{
    uint64_t now_ns = fs_now_ns(op->fs);
    if (!op_equal(&op->awaited, &intent->id)) {
        op->awaited = intent->id;
        op->awaited_ns = now_ns;
    }
    bool is_old = intent->began_ns < fs_wall_ns(op->fs) - (int64_t)OLD_INTENT_MS * NS_PER_MS;
    return (now_ns - op->awaited_ns) / NS_PER_MS < (is_old ? OLD_INTENT_WAIT_MS : INTENT_WAIT_MS);
}

static void decide_intent(struct versioning *op)
{
    const struct intent *intent = &op->key.list.intent;
    bool is_own = op_equal(&intent->id, &op->intent);
    bool is_shown = intent_has_happened(intent, &op->key.file);
    if (!is_own && must_wait(op, intent)) {
        versioning_move(op, VERSIONING_PAUSE);
        return;
    }
    if (is_own && is_shown && op->progress == INTENT_UNDONE) { /* the swap only seemed to fail */
        op->progress = INTENT_SWAPPED;
        op->has_swapped = op->has_swapped || op->plan.is_last;
        op->doubt = 0;
    }
    op->has_happened = is_shown || (op->progress == INTENT_SWAPPED && entry_to_store(op) == NULL);
    versioning_move(op,
                    op->has_happened && entry_to_store(op) ? VERSIONING_STORE : VERSIONING_RESOLVE);
}

/* Returns the planner's `error`, corrected for a retry: a change that has already replaced the
 * visible file must not take effect twice. */
static int check_repetition(const struct versioning *op, int error, const struct plan *plan)
{
    enum versions_action action = op->change.action;
    bool is_gone = error == -ESRCH || (error == -ECANCELED && op->has_swapped);
    if (action == VERSIONS_DELETE && is_gone && (op->has_swapped || op->doubt < 0))
        return 0;
    if (error == -EAGAIN && op->doubt < 0) /* the failed swap has used up the caller's file */
        return op->doubt;
    if (error < 0 || plan->work == WORK_NOTHING)
        return error;
    if (action == VERSIONS_MARK && op->has_swapped && plan->work != WORK_LIST)
        return -EAGAIN;
    return op->doubt;
}

static bool is_visible(const struct versioning *op, const struct toystore_op *file)
{
    return op->key.file.kind == VISIBLE_FILE &&
           op_equal(file, &vfs_inode(op->key.file_node)->seen.file);
}

static void decide_plan(struct versioning *op)
{
    static const uint8_t first_state[] = {
        [WORK_LIST] = VERSIONING_COMMIT,   [WORK_REMOVE] = VERSIONING_INTEND,
        [WORK_INSTALL] = VERSIONING_PLACE, [WORK_ADOPT] = VERSIONING_PLACE,
        [WORK_RESTORE] = VERSIONING_CLONE, [WORK_IMPORT] = VERSIONING_PLACE,
        [WORK_SHARE] = VERSIONING_SHARE,   [WORK_TAG] = VERSIONING_TAG,
        [WORK_LOCK] = VERSIONING_LABEL,    [WORK_FILL] = VERSIONING_PLACE};
    struct versions_change change = op->change;
    struct plan plan;
    /* The conditions held for the file that this call has stamped, replaced or removed. */
    bool is_own_stamp = !op_none(&op->adopted) && op_equal(&op->adopted, &op->key.file.identity);
    if (op->has_swapped || is_own_stamp)
        change.placement.if_version = (struct toystore_op){0};
    if (op->has_swapped && change.action == VERSIONS_DELETE)
        change.if_identity = op->plan.subject.identity;
    op->input.change = &change;
    op->input.fresh = op->fs->face.op_new(op->fs->face.arg);
    op->input.has_file = change.file && *change.file;
    op->input.is_installed = op->input.has_file && is_visible(op, &vfs_content(*change.file)->file);
    /* Adopting it again after each write would never end while a mount appends to it. */
    const struct list_entry *adopted = version_list_find(&op->key.list, &op->adopted);
    op->input.is_adopted =
        adopted && adopted->state == ENTRY_STORED && is_visible(op, &op->adopted_file);
    imports_prepare_plan(op);
    int planned = version_plan_make(&op->key.list, &op->key.file, &op->input, &plan);
    int error = check_repetition(op, planned, &plan);
    op->input.change = NULL;
    if (planned < 0 && error == 0)
        plan = (struct plan){.subject = op->plan.subject};
    else if (!plan.is_last)
        plan.subject = op->plan.subject;
    if (error != op->doubt)
        op->key.call.result.why = NULL;
    if (plan.is_last)
        op->input.identity = op->input.fresh;
    op->plan = plan;
    op->key.call.result.created = error == 0 && (op->has_swapped || op->doubt < 0);
    if (error < 0 || plan.work == WORK_NOTHING)
        versioning_end_try(op, error);
    else
        versioning_move(op, first_state[plan.work]);
}

static void versioning_on_read(struct key_state *key, int error)
{
    struct versioning *op = versioning_of(key);
    if (error < 0) {
        versioning_end_try(op, error);
        return;
    }
    if (op->progress == INTENT_SWAPPED && !op_equal(&key->list.intent.id, &op->intent)) {
        op->progress = INTENT_UNDONE; /* another writer has resolved the intent, either way */
        if (op->plan.work == WORK_RESTORE)
            op->input.stray = op->plan.entry.version.identity;
    }
    if (key->list.intent.kind != INTENT_NONE)
        decide_intent(op);
    else
        decide_plan(op);
}

static void versioning_read(struct versioning *op)
{
    bool assumes_no_list = op->change.expects_no_list;
    op->change.expects_no_list = false;
    if (op->change.action != VERSIONS_IMPORT_MANY)
        key_state_read(&op->key, versioning_on_read);
    else if (assumes_no_list)
        key_state_assume_no_list(&op->key, versioning_on_read);
    else
        key_state_read_stored(&op->key, versioning_on_read);
}

/* ---- the entry point ---- */

static void versioning_start(struct vfs_call *call)
{
    struct versioning *op = container_of(call, struct versioning, key.call);
    op->error = call->vfs->config.snapshot ? -EROFS : 0;
    versioning_move(op, op->error < 0 ? VERSIONING_END : VERSIONING_READ);
}

static void versioning_release(struct vfs_call *call)
{
    struct versioning *op = container_of(call, struct versioning, key.call);
    clone_close(&op->clone);
    vfs_node_unref(op->labelled);
    key_state_release(call);
}

void versions_change(struct vfs_node *bucket, const char *key, const struct versions_change *change,
                     struct object_version *ret, vfs_done_fn *done, void *arg)
{
    static const struct vfs_call_kind kind = {.release = versioning_release};
    struct versioning *op = base_alloc(sizeof *op);
    struct vfs_call *call = &op->key.call;
    assert(bucket_is_marked(bucket));
    key_state_init(&op->key, &kind, bucket, key, done, arg);
    call->writes = true;
    op->fs = call->vfs->fs;
    op->name = slice_str(call->path.text);
    op->ret = ret;
    op->until_ns = fs_now_ns(op->fs) + (uint64_t)PATIENCE_MS * NS_PER_MS;
    op->change = *change;
    if (change->action == VERSIONS_RELIST)
        op->change.version.place = vfs_text(call, slice_str(change->version.place));
    op->change.placement.attributes = vfs_attributes_copy(call, &change->placement.attributes);
    op->change.placement.attributes.set = change->placement.attributes.set;
    if (change->file && *change->file)
        op->input.size = vfs_content(*change->file)->view.attributes.size;
    vfs_call_start(call, versioning_start);
}
