/* Copies a tree so that it appears atomically; see copy.h. */
#include "tree/copy.h"

#include "base/state_table.h"
#include "tree/journal.h"
#include "tree/paths.h"
#include "tree/trash_job.h"
#include "vfs/vfs_install.h"
#include "vfs/vfs_sync.h"
#include "vfs/vfs_trace.h"

#include <stdlib.h>

#define STATE(name) COPYING_##name
#define TO(name)    (1u << COPYING_##name)
#define COPYING_STATES(S)                                                                          \
    S(NEW, NULL, TO(FIND))                                                                         \
    /* Finds the target's directory, and checks that the name is free. */                          \
    S(FIND, copying_find, TO(CHECK) | TO(END))                                                     \
    S(CHECK, copying_check, TO(CLAIM) | TO(END))                                                   \
    S(CLAIM, copying_claim, TO(CLONE) | TO(END))                                                   \
    S(CLONE, copying_clone, TO(CONFIRM) | TO(WITHDRAW))                                            \
    /* A node takes the claim before it touches the copy. Ours thus proves that the copy is whole. \
     */                                                                                            \
    S(CONFIRM, copying_confirm, TO(PUBLISH) | TO(WITHDRAW))                                        \
    S(PUBLISH, copying_publish, TO(FINISH) | TO(WITHDRAW))                                         \
    /* Deletes the journal and the claim. */                                                       \
    S(FINISH, copying_finish, TO(END))                                                             \
    S(WITHDRAW, copying_withdraw, TO(END))                                                         \
    S(END, copying_end, 0)
enum { COPYING_STATES(OPERATION_ENUM) };

struct copying {
    struct copy_options options;
    uint8_t state;
    struct trash_claim claim;
    struct vfs_node *parent;
    char *staging_path;
    enum copy_outcome outcome;
    struct reply failure;
};

static void copying_find(struct copying *), copying_check(struct copying *),
    copying_claim(struct copying *), copying_clone(struct copying *),
    copying_confirm(struct copying *), copying_publish(struct copying *),
    copying_finish(struct copying *), copying_withdraw(struct copying *),
    copying_end(struct copying *);

static bool copying_invariant(const struct copying *copy)
{
    return (copy->state <= COPYING_FIND || copy->state == COPYING_END || copy->parent != NULL) &&
           (copy->failure.error == 0 || copy->state >= COPYING_WITHDRAW);
}

static void copying_trace(const struct copying *copy, const char *type, const char *from,
                          const char *to)
{
    vfs_trace_state(copy->options.target, copy->options.path, type, from, to);
}

STATE_MACHINE(copying, COPYING_STATES, copying_invariant, copying_trace)

static struct vfs_path in_parent(const struct copying *copy, const char *path)
{
    const char *slash = strrchr(path, '/');
    return (struct vfs_path){.at = copy->parent, .text = slash != NULL ? slash + 1 : path};
}

static void fail(struct copying *copy, const struct vfs_result *result)
{
    reply_store(&copy->failure, result);
    copying_move(copy, copy->state <= COPYING_CLAIM ? COPYING_END : COPYING_WITHDRAW);
}

static void find_on_found(void *arg, const struct vfs_result *result)
{
    struct copying *copy = arg;
    if (result->error == -ENOENT) {
        fail(copy, &(struct vfs_result){.error = -ENOENT, .why = "its directory does not exist"});
    } else if (result->error < 0) {
        fail(copy, result);
    } else {
        copy->parent = vfs_node_ref(result->node);
        copying_move(copy, COPYING_CHECK);
    }
}

static void copying_find(struct copying *copy)
{
    char *parent = base_string(path_parent(copy->options.path));
    vfs_stat(copy->options.target, (struct vfs_path){.text = parent, .flags = VFS_FOLLOW},
             find_on_found, copy);
    free(parent);
}

static const struct vfs_result exists = {.error = -EEXIST, .why = COPY_TARGET_EXISTS};

static void check_on_read(void *arg, const struct vfs_result *result)
{
    if (result->error == -ENOENT)
        copying_move(arg, COPYING_CLAIM);
    else
        fail(arg, result->error == 0 ? &exists : result);
}

static void copying_check(struct copying *copy)
{
    vfs_stat(copy->options.target, in_parent(copy, copy->options.path), check_on_read, copy);
}

static void claim_on_stored(void *arg, int error, const char *why)
{
    struct copying *copy = arg;
    if (error == -EBUSY)
        why = "too many copies are in progress; try again later";
    else if (error == -ESTALE)
        why = "the command was silent for so long that the cluster has removed the copy; repeat it";
    if (error < 0)
        fail(copy, &(struct vfs_result){.error = error, .why = why});
    else
        copying_move(copy, copy->state == COPYING_CLAIM ? COPYING_CLONE : COPYING_PUBLISH);
}

static void copying_claim(struct copying *copy)
{
    trash_claim_do(&copy->claim, CLAIM_ADD, claim_on_stored, copy);
}

/* ---- CLONE ---- */

static bool clone_on_failure(void *arg, const char *path, mode_t kind, const struct reply *failure)
{
    const struct clone_options *given = &((struct copying *)arg)->options.clone;
    return given->on_failure(given->arg, path, kind, failure);
}

static bool clone_on_transient(void *arg, const char *path)
{
    const struct clone_options *given = &((struct copying *)arg)->options.clone;
    return given->on_transient == NULL || given->on_transient(given->arg, path);
}

static bool clone_on_progress(void *arg)
{
    const struct clone_options *given = &((struct copying *)arg)->options.clone;
    return given->on_progress(given->arg);
}

static void clone_on_done(void *arg, bool is_whole)
{
    copying_move(arg, is_whole ? COPYING_CONFIRM : COPYING_WITHDRAW);
}

static void copying_clone(struct copying *copy)
{
    struct clone_options options = copy->options.clone;
    options.to = in_parent(copy, copy->staging_path);
    options.journal_id = copy->claim.entry.id;
    options.on_failure = clone_on_failure;
    options.on_transient = clone_on_transient;
    options.on_progress = clone_on_progress;
    options.done = clone_on_done;
    options.arg = copy;
    clone_start(&options);
}

/* ---- CONFIRM, PUBLISH and FINISH ---- */

static void copying_confirm(struct copying *copy)
{
    trash_claim_do(&copy->claim, CLAIM_RENEW, claim_on_stored, copy);
}

static void publish_on_renamed(void *arg, const struct vfs_result *result)
{
    struct copying *copy = arg;
    copy->outcome = result->error == 0                                     ? COPY_DONE
                    : result->error == -EEXIST || result->error == -EDQUOT ? COPY_FAILED
                                                                           : COPY_UNDECIDED;
    if (result->error < 0)
        fail(copy, result->error == -EEXIST ? &exists : result);
    else
        copying_move(copy, COPYING_FINISH);
}

static void copying_publish(struct copying *copy)
{
    vfs_rename_exclusive(copy->options.target, in_parent(copy, copy->staging_path),
                         in_parent(copy, copy->options.path), publish_on_renamed, copy);
}

/* Ends the copy. Ignores an error of the cleanup, which a storage node finishes later. */
static void copying_on_cleaned_up(void *arg, int error, const char *why)
{
    (void)error;
    (void)why;
    copying_move(arg, COPYING_END);
}

static void finish_on_journal_deleted(void *arg, int error, const char *why, struct slice value)
{
    struct copying *copy = arg;
    (void)why;
    (void)value;
    trash_claim_do(&copy->claim, error == 0 ? CLAIM_FINISH : CLAIM_RELEASE, copying_on_cleaned_up,
                   copy);
}

static void copying_finish(struct copying *copy)
{
    journal_write(&copy->claim.face, copy->claim.entry.id, slice_str(""), finish_on_journal_deleted,
                  copy);
}

/* ---- WITHDRAW and END ---- */

static void withdraw_on_lapsed(void *arg, int error, const char *why)
{
    struct copying *copy = arg;
    (void)error;
    (void)why;
    trash_job_start(&(struct trash_job_options){.vfs = copy->options.target,
                                                .entry = copy->claim.entry,
                                                .claim = CLAIM_ADD,
                                                .effort = TRASH_LEAVES_TO_NODES,
                                                .done = copying_on_cleaned_up,
                                                .arg = copy});
}

static void copying_withdraw(struct copying *copy)
{
    trash_claim_do(&copy->claim, CLAIM_LAPSE, withdraw_on_lapsed, copy);
}

static void copying_end(struct copying *copy)
{
    vfs_node_unref(copy->parent);
    copy->options.done(copy->options.clone.arg, copy->outcome,
                       copy->failure.error < 0 ? &copy->failure : NULL);
    reply_clear(&copy->failure);
    free(copy->staging_path);
    free(copy);
}

void copy_start(const struct copy_options *options)
{
    const struct store_face *face = vfs_face(options->target);
    struct copying *copy = base_alloc(sizeof *copy);
    struct trash_entry entry = {.id = trash_id_new(face),
                                .kind = TRASH_COPY,
                                .progress_s = (uint64_t)(face->wall_ns(face->arg) / 1000000000),
                                .path = slice_str(options->path)};
    *copy = (struct copying){.options = *options,
                             .staging_path = trash_copy_path(entry.id, entry.path),
                             .outcome = COPY_FAILED};
    trash_claim_init(&copy->claim, face, &entry);
    copying_move(copy, COPYING_FIND);
}
