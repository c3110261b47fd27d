/* s3_prune_empty(): follows the first entry of each directory down to an empty one, prunes that
 * path, and starts again, until the bucket is empty or something else than an implicit directory is
 * found. */
#include "s3/object/object_priv.h"

enum { ROUNDS_MAX = 1000 };

struct descent {
    struct s3_request *request;
    const char *path, *pruned; /* the current directory, and the last that was found empty */
    unsigned rounds;
    vfs_done_fn *done;
    void *arg;
};

static void descent_list(struct descent *descent, uint64_t after);

/* Ends the descent, and names the entry `name` of the current directory, which is `what`. */
static void descent_not_empty(struct descent *descent, const char *what, const char *name)
{
    const char *why =
        s3_format(descent->request, "it has the %s \"%s%s\"", what, descent->path, name);
    descent->done(descent->arg, &(struct vfs_result){.error = -ENOTEMPTY, .why = why});
}

static void descent_stop_at(struct descent *descent, const struct vfs_entry *entry)
{
    bool is_object = S_ISREG(entry->attr.st_mode) && s3_name_is_visible(entry->name) &&
                     strlen(descent->path) + strlen(entry->name) <= S3_KEY_MAX;
    descent_not_empty(descent, is_object ? "object" : "entry, which only a mount can remove,",
                      entry->name);
}

/* Restarts the descent at the top of the bucket, or ends it after an error or ROUNDS_MAX rounds. A
 * directory that another client removes meanwhile is no error. */
static void descent_restart(void *arg, const struct vfs_result *result)
{
    struct descent *descent = arg;
    bool vanished = result->error == -ENOENT && descent->path[0] != '\0';
    descent->path = "";
    if (result->error < 0 && !vanished)
        descent->done(descent->arg, result);
    else if (++descent->rounds > ROUNDS_MAX)
        descent->done(descent->arg,
                      &(struct vfs_result){.error = -ENOTEMPTY,
                                           .why = "it has many empty directories; try again"});
    else
        descent_list(descent, 0);
}

static void descent_on_inspected(void *arg, const struct vfs_result *found)
{
    if (found->error < 0)
        descent_restart(arg, found);
    else if (S_ISDIR(found->attr.st_mode) && vfs_xattr_find(found, S3_XATTR_IMPLICIT))
        descent_list(arg, 0);
    else
        descent_not_empty(arg, "directory object", "");
}

static void descent_on_listed(void *arg, const struct vfs_result *page)
{
    struct descent *descent = arg;
    struct s3_request *request = descent->request;
    if (page->error < 0) {
        descent_restart(descent, page);
    } else if (page->count > 0 && S_ISDIR(page->entries[0].attr.st_mode) &&
               strlen(descent->path) < S3_KEY_MAX) {
        descent->path = s3_format(request, "%s%s/", descent->path, page->entries[0].name);
        vfs_inspect(s3_vfs(request), s3_object_path(request, descent->path), descent_on_inspected,
                    descent);
    } else if (page->count == 0 && page->next != 0) {
        descent_list(descent, page->next);
    } else if (page->count == 0 && descent->path[0] == '\0') {
        descent->done(descent->arg, &(struct vfs_result){0});
    } else if (page->count == 0 && strcmp(descent->path, descent->pruned) != 0) {
        descent->pruned = descent->path;
        vfs_prune(s3_vfs(request), s3_object_path(request, descent->path), S3_XATTR_IMPLICIT, 0,
                  descent_restart, descent);
    } else if (page->count > 0) {
        descent_stop_at(descent, &page->entries[0]);
    } else {
        descent_not_empty(descent, "directory, which has a quota or is in use,", "");
    }
}

static void descent_list(struct descent *descent, uint64_t after)
{
    struct s3_request *request = descent->request;
    vfs_list(s3_vfs(request), s3_object_path(request, descent->path), after, VFS_LIST_NAMES,
             descent_on_listed, descent);
}

void s3_prune_empty(struct s3_request *request, vfs_done_fn *done, void *arg)
{
    struct descent *descent = s3_alloc(request, sizeof *descent);
    *descent =
        (struct descent){.request = request, .path = "", .pruned = "", .done = done, .arg = arg};
    descent_list(descent, 0);
}
