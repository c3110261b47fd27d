/* jobs: the changes of the workload; see trees.h. */
#include "sim/trees/trees.h"
#include "tree/copy.h"
#include "tree/paths.h"
#include "tree/trash_job.h"
#include "vfs/vfs_file_install.h"
#include "vfs/vfs_trash.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

static struct tree_record *record_of(const struct tree_worker *worker)
{
    return &trees_of(worker->sim)->records[worker->tree];
}

static void say(const struct tree_worker *worker, const char *what, int error)
{
    trace_say(worker->sim, &worker->sim->nodes[worker->mount->node], "trees: %s %s: %d", what,
              worker->path, error);
}

/* ---- the source ---- */

static void source_on_made(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    if (result->error == 0 || result->error == -EEXIST)
        worker->part++;
    if (worker->part <= tree_part_count)
        tree_build_source(worker);
    else
        tree_worker_end(worker);
}

/* It ends with the directory for the rescued parts. */
void tree_build_source(struct tree_worker *worker)
{
    static const struct tree_part last = {0};
    const struct tree_part *part =
        worker->part < tree_part_count ? &tree_parts[worker->part] : &last;
    char original[TREE_PATH_SIZE];
    struct vfs_path path = {.text = part == &last ? RESCUED : worker->path};
    snprintf(worker->path, sizeof worker->path, TREE_SOURCE "/%s", part->path ? part->path : "");
    snprintf(original, sizeof original, TREE_SOURCE "/%s", part->original ? part->original : "");
    if (part->size == 0)
        vfs_make(worker->vfs, path, &(struct vfs_attributes){.attr.st_mode = S_IFDIR | 0755}, NULL,
                 VFS_EXCLUSIVE, source_on_made, worker);
    else if (part->original != NULL)
        vfs_link(worker->vfs, (struct vfs_path){.text = original}, path, VFS_EXCLUSIVE,
                 source_on_made, worker);
    else
        vfs_put(worker->vfs, path, VFS_EXCLUSIVE, NULL, tree_part_bytes(worker->part),
                source_on_made, worker);
}

/* ---- cp -r ---- */

static bool copy_on_failure(void *arg, const char *path, mode_t kind, const struct reply *failure)
{
    const struct tree_worker *worker = arg;
    (void)kind;
    movers_check_failure(worker->sim, path, failure->error);
    return false;
}

static bool copy_on_progress(void *arg)
{
    (void)arg;
    return true;
}

static void copy_on_done(void *arg, enum copy_outcome outcome, const struct reply *failure)
{
    struct tree_worker *worker = arg;
    say(worker, "copied to", failure != NULL ? failure->error : -(int)outcome);
    if (failure != NULL)
        movers_check_failure(worker->sim, worker->path, failure->error);
    if (outcome != COPY_UNDECIDED)
        record_of(worker)->copy = outcome == COPY_DONE ? CHANGE_DONE : CHANGE_NONE;
    scratch_map_free(&worker->links);
    scratch_free(&worker->scratch);
    tree_worker_end(worker);
}

void tree_copy(struct tree_worker *worker)
{
    static struct scratch_file unused; /* the table of links fits into the cache */
    worker->tree = trees_of(worker->sim)->count++;
    record_of(worker)->copy = CHANGE_BEGUN;
    tree_set_path(worker);
    scratch_init(&worker->scratch, SCRATCH_BUFFER_SIZE);
    worker->scratch.file = &unused;
    worker->links.scratch = &worker->scratch;
    copy_start(&(struct copy_options){.clone = {.source = worker->vfs,
                                                .from = {.text = TREE_SOURCE},
                                                .links = &worker->links,
                                                .totals = &worker->totals,
                                                .on_failure = copy_on_failure,
                                                .on_progress = copy_on_progress,
                                                .arg = worker},
                                      .target = worker->vfs,
                                      .path = worker->path,
                                      .done = copy_on_done});
}

/* ---- rm -r ---- */

static void removal_on_freed(void *arg, int error, const char *why)
{
    (void)why;
    say(arg, "freed", error);
    tree_worker_end(arg);
}

static void removal_on_detached(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    say(worker, "detached", result->error);
    if (result->error < 0) {
        if (result->error != -ENOENT)
            movers_check_failure(worker->sim, worker->path, result->error);
        tree_worker_end(worker);
        return;
    }
    record_of(worker)->removal = CHANGE_DONE;
    trash_job_start(&(struct trash_job_options){
        .vfs = worker->vfs,
        .entry = {.id = worker->trash_id, .path = slice_str(worker->path)},
        .claim = CLAIM_ADD,
        .effort = movers_between(worker->sim, 0, 3) == 0 ? TRASH_LEAVES_TO_NODES : TRASH_REAPS,
        .done = removal_on_freed,
        .arg = worker});
}

static void removal_detach(struct tree_worker *worker)
{
    char name[TRASH_NAME_SIZE];
    worker->trash_id = trash_id_new(&worker->mount->face);
    trash_name_format(worker->trash_id, name);
    if (record_of(worker)->removal == CHANGE_NONE)
        record_of(worker)->removal = CHANGE_BEGUN;
    vfs_move_to_trash(worker->vfs, (struct vfs_path){.text = worker->path}, (struct toystore_op){0},
                      name, removal_on_detached, worker);
}

/* The pause lets the programs enter the tree first. */
void tree_remove(struct tree_worker *worker)
{
    trees_of(worker->sim)->doomed = worker->tree;
    tree_start_rescues(worker->sim);
    tree_set_path(worker);
    tree_worker_pause(worker, movers_between(worker->sim, 0, 100 * MS), removal_detach);
}

/* ---- programs inside a tree ---- */

static void rescue_on_done(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    bool is_too_late =
        result->error == -ENOENT || result->error == -ESTALE || result->error == -EAGAIN;
    say(worker, "rescued", result->error);
    if (result->error == 0) {
        record_of(worker)->rescues[worker->rescue] = CHANGE_DONE;
    } else if (!is_too_late) {
        movers_check_failure(worker->sim, worker->path, result->error);
        trees_of(worker->sim)->may_have_orphans = true;
    }
    tree_worker_end(worker);
}

/* The program acts at some time during the removal, which takes some dozen round trips. */
static void rescue_pause(struct tree_worker *worker, tree_step_fn *act)
{
    uint64_t longest_us = 100 * MS + 60 * worker->sim->plan.delay_high_us;
    tree_worker_pause(worker, movers_between(worker->sim, 0, longest_us), act);
}

static void link_or_create(struct tree_worker *worker)
{
    const struct rescue *rescue = &rescues[worker->rescue];
    struct vfs_path inside = {.at = worker->node, .text = rescue->name};
    if (rescue->way == RESCUE_LINK)
        vfs_link(worker->vfs, inside, (struct vfs_path){.text = worker->path}, VFS_EXCLUSIVE,
                 rescue_on_done, worker);
    else
        vfs_put(worker->vfs, inside, VFS_EXCLUSIVE, NULL, slice_str("new"), rescue_on_done, worker);
}

static void rescue_on_entered(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    if (result->error < 0) {
        tree_worker_end(worker);
        return;
    }
    worker->node = vfs_node_ref(result->node);
    rescue_pause(worker, link_or_create);
}

/* A move goes through the node's mount, after the kernel's lookups. They find these in turn. */
enum { MOVE_TARGET, MOVE_TREE, MOVE_DIRECTORY, MOVE_ENTRY };

static void move_on_renamed(void *arg, const struct fs_answer *answer)
{
    rescue_on_done(arg, &(struct vfs_result){.error = answer->error});
}

static void move_on_found(void *arg, const struct fs_answer *answer);

static void move_go_on(struct tree_worker *worker)
{
    static const struct fs_caller root = {.pid = 6};
    const struct rescue *rescue = &rescues[worker->rescue];
    const uint64_t *nodes = worker->nodes;
    struct fs *fs = worker->mount->fs;
    char tree[TREE_PATH_SIZE];
    snprintf(tree, sizeof tree, "t%u", worker->tree);
    const char *const names[] = {RESCUED, tree, rescue->directory, rescue->name};
    if (worker->part > MOVE_ENTRY)
        fs_rename(fs, nodes[MOVE_DIRECTORY], rescue->name, nodes[MOVE_TARGET],
                  strchr(worker->path, '/') + 1, 0, move_on_renamed, worker);
    else
        fs_lookup(fs, worker->part <= MOVE_TREE ? FS_ROOT : nodes[worker->part - 1],
                  names[worker->part], root, move_on_found, worker);
}

static void move_on_found(void *arg, const struct fs_answer *answer)
{
    struct tree_worker *worker = arg;
    if (answer->error < 0) {
        tree_worker_end(worker);
        return;
    }
    worker->nodes[worker->part++] = answer->node;
    if (worker->part == MOVE_ENTRY)
        rescue_pause(worker, move_go_on);
    else
        move_go_on(worker);
}

/* A rename is not durable, so there is none if the plan cuts the power of all nodes. */
void tree_rescue(struct tree_worker *worker)
{
    char directory[TREE_PATH_SIZE];
    unsigned number = (unsigned)movers_between(worker->sim, 0, RESCUES - 1);
    bool moves = rescues[number].way == RESCUE_MOVE;
    worker->tree = trees_of(worker->sim)->doomed;
    if (record_of(worker)->rescues[number] != CHANGE_NONE ||
        (moves && worker->sim->plan.total_loss)) {
        tree_worker_end(worker);
        return;
    }
    worker->rescue = number;
    record_of(worker)->rescues[number] = CHANGE_BEGUN;
    tree_set_path(worker);
    snprintf(directory, sizeof directory, "t%u/%s", worker->tree, rescues[number].directory);
    if (moves)
        move_go_on(worker);
    else
        vfs_stat(worker->vfs, (struct vfs_path){.text = directory}, rescue_on_entered, worker);
}

/* ---- snapshots ---- */

static void snapshot_on_taken(void *arg, const struct toystore_result *result)
{
    (void)result;
    tree_worker_end(arg);
}

void tree_take_snapshot(struct tree_worker *worker)
{
    const struct store_face *face = &worker->mount->face;
    struct buf value = {0};
    snapshot_request_encode(
        &value, &(struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str("")});
    face->submit(face->arg,
                 &(struct toystore_request){.type = TOYSTORE_SNAPSHOT,
                                            .value = slice_to_public(buf_slice(&value))},
                 snapshot_on_taken, worker);
    buf_free(&value);
}
