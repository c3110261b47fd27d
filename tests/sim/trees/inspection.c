/* inspection: the shape of the trees, and the oracle that reads one; see trees.h. */
#include "sim/trees/trees.h"
#include "tree/paths.h"

#include <stdio.h>
#include <stdlib.h>

const struct tree_part tree_parts[] = {
    {"", 0, NULL},          {"a", 100, NULL},     {"big", 40000, NULL},
    {"d", 0, NULL},         {"d/b", 50, NULL},    {"d/e", 0, NULL},
    {"d/e/c", 39000, NULL}, {"d/e/n", 10, NULL},  {"d/link", 40000, "big"},
    {"f", 0, NULL},         {"f/g", 38000, NULL}, {"f/h", 0, NULL},
    {"f/h/i", 20, NULL}};
const size_t tree_part_count = ARRAY_COUNT(tree_parts);

const struct rescue rescues[RESCUES] = {{RESCUE_MOVE, "d", "e"},     {RESCUE_MOVE, "f", "h"},
                                        {RESCUE_MOVE, "d", "b"},     {RESCUE_MOVE, "f", "g"},
                                        {RESCUE_LINK, "", "big"},    {RESCUE_LINK, "", "a"},
                                        {RESCUE_NOTHING, "d", "new"}};

struct slice tree_part_bytes(size_t part)
{
    static uint8_t bytes[PART_SIZE_MAX];
    uint32_t size = tree_parts[part].size;
    for (uint32_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)(size + i + i / 251);
    return slice_of(bytes, size);
}

void tree_set_path(struct tree_worker *worker)
{
    if (worker->rescue == RESCUES)
        snprintf(worker->path, sizeof worker->path, "t%u", worker->tree);
    else
        snprintf(worker->path, sizeof worker->path, RESCUED "/t%u-%u", worker->tree,
                 worker->rescue);
}

/* Returns the rest of `path` after the rescued name, or NULL if it is not at or below that. */
static const char *below_rescue(unsigned rescue, const char *path)
{
    char *top = path_join(rescues[rescue].directory, rescues[rescue].name);
    const char *rest = path_is_within(path, top) ? path + strlen(top) : NULL;
    free(top);
    return rest;
}

/* Returns the path of the current part below worker->path, or NULL if it need not be there. */
static const char *expected_path(const struct tree_worker *worker)
{
    const struct tree_record *record = &trees_of(worker->sim)->records[worker->tree];
    const char *path = tree_parts[worker->part].path;
    if (worker->rescue != RESCUES)
        return below_rescue(worker->rescue, path);
    for (unsigned i = 0; i < RESCUES; i++)
        if (rescues[i].way == RESCUE_MOVE && record->rescues[i] != CHANGE_NONE &&
            below_rescue(i, path) != NULL)
            return NULL;
    return path;
}

static void inspect_part(struct tree_worker *worker);

static void reject(const struct tree_worker *worker, const char *why)
{
    sim_fail(worker->sim, "in %s of the snapshot %llu (0: the present), \"%s\": %s", worker->path,
             (unsigned long long)worker->snapshot.at_us, tree_parts[worker->part].path, why);
}

/* Returns true if the call has failed, and has then ended the job. */
static bool has_failed(struct tree_worker *worker, const struct vfs_result *result)
{
    if (result->error == 0)
        return false;
    bool is_absent = result->error == -ENOENT;
    if (is_absent ? worker->presence == MUST_EXIST && expected_path(worker) != NULL
                  : trees_of(worker->sim)->is_quiet)
        reject(worker, result->why);
    tree_worker_end(worker);
    return true;
}

static void part_on_read(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    if (has_failed(worker, result))
        return;
    if (!slice_equal(slice_of(worker->bytes, result->size), tree_part_bytes(worker->part)))
        reject(worker, "it has other contents");
    vfs_close(worker->file);
    worker->file = NULL;
    worker->part++;
    inspect_part(worker);
}

static void part_on_opened(void *arg, const struct vfs_result *result)
{
    struct tree_worker *worker = arg;
    if (has_failed(worker, result))
        return;
    worker->file = result->file;
    if (worker->presence == MUST_BE_ABSENT)
        reject(worker, "it exists");
    if (S_ISDIR(result->attr.st_mode) != (tree_parts[worker->part].size == 0))
        reject(worker, "it is of another kind");
    worker->presence = MUST_EXIST;
    if (worker->file != NULL) {
        vfs_read(worker->file, 0, worker->bytes, sizeof worker->bytes, part_on_read, worker);
    } else {
        worker->part++;
        inspect_part(worker);
    }
}

static void inspect_part(struct tree_worker *worker)
{
    char path[2 * TREE_PATH_SIZE];
    while (worker->part < tree_part_count && expected_path(worker) == NULL)
        worker->part++;
    if (worker->part == tree_part_count) {
        trace_say(worker->sim, NULL, "trees: %s is whole in %llu", worker->path,
                  (unsigned long long)worker->snapshot.at_us);
        tree_worker_end(worker);
        return;
    }
    snprintf(path, sizeof path, "%s/%s", worker->path, expected_path(worker));
    vfs_inspect_open(worker->vfs, (struct vfs_path){.text = path}, part_on_opened, worker);
}

void tree_inspect(struct tree_worker *worker)
{
    tree_set_path(worker);
    inspect_part(worker);
}
