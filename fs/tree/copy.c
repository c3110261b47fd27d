/* Copies a tree so that it appears atomically; see copy.h. */
#include "tree/copy.h"

#include "base/async_state_machine.h"
#include "tree/cleanup_journal.h"
#include "tree/trash_entry_lease.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_trace.h"
#include "vfs/vfs_trash.h"
#include "vfs/vfs_copy_workspace.h"

#include <stdlib.h>

#define STATE(name) COPYING_##name
#define TO(name)    (1u << COPYING_##name)
#define COPYING_STATES(S)                                                                          \
    S(NEW, NULL, TO(CHECK))                                                                        \
    /* Checks that the name is free. */                                                            \
    S(CHECK, copying_check, TO(CLAIM) | TO(END))                                                   \
    S(CLAIM, copying_claim, TO(OPEN) | TO(END))                                                    \
    S(OPEN, copying_open, TO(CLONE) | TO(WITHDRAW))                                                \
    S(CLONE, copying_clone, TO(CONFIRM) | TO(WITHDRAW))                                            \
    /* Only a reaper can change the copy, and it takes the claim first. */                         \
    S(CONFIRM, copying_confirm, TO(PUBLISH) | TO(WITHDRAW))                                        \
    S(PUBLISH, copying_publish, TO(FINISH) | TO(WITHDRAW))                                         \
    /* Deletes the journal, the workspace and the claim. */                                        \
    S(FINISH, copying_finish, TO(END) | TO(WITHDRAW))                                              \
    /* Leaves the workspace to the nodes. */                                                       \
    S(WITHDRAW, copying_withdraw, TO(END))                                                         \
    S(END, copying_end, 0)
enum { COPYING_STATES(OPERATION_ENUM) };

#define COPY_NAME "copy" /* in its workspace */

struct copying {
    struct copy_options options;
    uint8_t state;
    struct trash_claim claim;
    char workspace_name[TRASH_NAME_SIZE];
    struct vfs_node *workspace;
    enum copy_outcome outcome;
    struct reply failure;
};

static void copying_check(struct copying *), copying_claim(struct copying *),
    copying_open(struct copying *), copying_clone(struct copying *),
    copying_confirm(struct copying *), copying_publish(struct copying *),
    copying_finish(struct copying *), copying_withdraw(struct copying *),
    copying_end(struct copying *);

static bool copying_invariant(const struct copying *copy)
{
    return (copy->state <= COPYING_OPEN || copy->state >= COPYING_WITHDRAW ||
            copy->workspace != NULL) &&
           (copy->failure.error == 0 || copy->state >= COPYING_WITHDRAW);
}

static void copying_trace(const struct copying *copy, const char *type, const char *from,
                          const char *to)
{
    vfs_trace_state(copy->options.target, copy->options.path, type, from, to);
}

STATE_MACHINE(copying, COPYING_STATES, copying_invariant, copying_trace)

static struct vfs_path target_of(const struct copying *copy)
{
    const char *path = copy->options.path, *slash = strrchr(path, '/');
    return (struct vfs_path){.at = copy->options.directory, .text = slash ? slash + 1 : path};
}

static void fail(struct copying *copy, const struct vfs_result *result)
{
    reply_store(&copy->failure, result);
    copying_move(copy, copy->state <= COPYING_CLAIM ? COPYING_END : COPYING_WITHDRAW);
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
    vfs_stat(copy->options.target, target_of(copy), check_on_read, copy);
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
        copying_move(copy, copy->state == COPYING_CLAIM ? COPYING_OPEN : COPYING_PUBLISH);
}

static void copying_claim(struct copying *copy)
{
    trash_claim_do(&copy->claim, CLAIM_ADD, claim_on_stored, copy);
}

/* ---- OPEN and CLONE ---- */

static void open_on_opened(void *arg, const struct vfs_result *result)
{
    struct copying *copy = arg;
    if (result->error < 0) {
        fail(copy, result);
        return;
    }
    copy->workspace = vfs_node_ref(result->node);
    copying_move(copy, COPYING_CLONE);
}

static void copying_open(struct copying *copy)
{
    vfs_workspace_open(copy->options.target, copy->options.directory, copy->workspace_name,
                       open_on_opened, copy);
}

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

static void clone_on_copied(void *arg, uint64_t inode)
{
    const struct clone_options *given = &((struct copying *)arg)->options.clone;
    if (given->on_copied != NULL)
        given->on_copied(given->arg, inode);
}

void copy_continue(struct copying *copy, bool publishes)
{
    copying_move(copy, publishes ? COPYING_CONFIRM : COPYING_WITHDRAW);
}

static void clone_on_done(void *arg, bool is_whole)
{
    struct copying *copy = arg;
    if (is_whole && copy->options.on_cloned != NULL)
        copy->options.on_cloned(copy->options.clone.arg, copy);
    else
        copy_continue(copy, is_whole);
}

static void copying_clone(struct copying *copy)
{
    struct clone_options options = copy->options.clone;
    options.to = (struct vfs_path){.at = copy->workspace, .text = COPY_NAME};
    options.journal_id = copy->claim.entry.id;
    options.on_failure = clone_on_failure;
    options.on_transient = clone_on_transient;
    options.on_copied = clone_on_copied;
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
    static const struct vfs_result removed = {.error = -ENOENT, .why = COPY_REMOVED};
    struct copying *copy = arg;
    copy->outcome = result->error == 0                        ? COPY_DONE
                    : vfs_workspace_is_refusal(result->error) ? COPY_FAILED
                                                              : COPY_UNDECIDED;
    if (result->error < 0)
        fail(copy, result->error == -EEXIST   ? &exists
                   : result->error == -ENOENT ? &removed
                                              : result);
    else
        copying_move(copy, COPYING_FINISH);
}

static void copying_publish(struct copying *copy)
{
    vfs_workspace_publish((struct vfs_path){.at = copy->workspace, .text = COPY_NAME},
                          target_of(copy), publish_on_renamed, copy);
}

/* Ends the copy. Ignores an error of the cleanup, which a storage node finishes later. */
static void copying_on_cleaned_up(void *arg, int error, const char *why)
{
    (void)error;
    (void)why;
    copying_move(arg, COPYING_END);
}

static void finish_on_removed(void *arg, const struct vfs_result *result)
{
    struct copying *copy = arg;
    if (result->error < 0)
        copying_move(copy, COPYING_WITHDRAW);
    else
        trash_claim_do(&copy->claim, CLAIM_FINISH, copying_on_cleaned_up, copy);
}

static void finish_on_trash_found(void *arg, const struct vfs_result *result)
{
    struct copying *copy = arg;
    if (result->error < 0)
        copying_move(copy, COPYING_WITHDRAW);
    else
        vfs_remove(copy->options.target,
                   (struct vfs_path){.at = result->node, .text = copy->workspace_name}, VFS_RMDIR,
                   NULL, finish_on_removed, copy);
}

static void finish_on_journal_deleted(void *arg, int error, const char *why, struct slice value)
{
    struct copying *copy = arg;
    (void)why;
    (void)value;
    if (error < 0)
        copying_move(copy, COPYING_WITHDRAW);
    else
        vfs_find_trash(copy->options.target, finish_on_trash_found, copy);
}

static void copying_finish(struct copying *copy)
{
    vfs_workspace_close(copy->workspace);
    journal_write(&copy->claim.face, copy->claim.entry.id, slice_str(""), finish_on_journal_deleted,
                  copy);
}

/* ---- WITHDRAW and END ---- */

static void copying_withdraw(struct copying *copy)
{
    const struct store_face *face = &copy->claim.face;
    if (copy->workspace != NULL)
        vfs_workspace_close(copy->workspace);
    copy->claim.entry.kind = TRASH_TREE;
    copy->claim.entry.progress_s = (uint64_t)(face->wall_ns(face->arg) / 1000000000);
    trash_claim_do(&copy->claim, CLAIM_RELEASE, copying_on_cleaned_up, copy);
}

static void copying_end(struct copying *copy)
{
    vfs_node_unref(copy->workspace);
    copy->options.done(copy->options.clone.arg, copy->outcome,
                       copy->failure.error < 0 ? &copy->failure : NULL);
    reply_clear(&copy->failure);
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
    *copy = (struct copying){.options = *options, .outcome = COPY_FAILED};
    trash_name_format(entry.id, copy->workspace_name);
    trash_claim_init(&copy->claim, face, &entry);
    copying_move(copy, COPYING_CHECK);
}
