/* subdirectory_search: lists the directories below the top of a confinement, breadth first.
 *
 * No record names a directory that was never renamed, nor looked up by an export. If another mount
 * moves a file into such a directory, a walk up from the file ends there, so the directory can only
 * be found from above. A handle from outside causes the same search, which is therefore bounded. */
#include "fs/core/confine/export_confinement_priv.h"
#include "fs/core/entries/dir_key_prefix.h"

#include <stdlib.h>

enum { DIRECTORIES_MAX = 500, ENTRIES_MAX = 20000, PAGE_ENTRIES = 1000 };

struct discovery {
    struct confinement *confinement;
    struct slice keys[DIRECTORIES_MAX]; /* keys of the subdirectories found so far; owned */
    size_t count, visited, entries;
    struct slice prefix; /* key prefix of the directory being listed; owned */
    confine_done_fn *done;
    void *arg;
};

static void discovery_end(struct discovery *discovery, int error)
{
    discovery->done(discovery->arg, error);
    for (size_t i = 0; i < discovery->count; i++)
        slice_free(discovery->keys[i]);
    slice_free(discovery->prefix);
    free(discovery);
}

static void discovery_list(struct discovery *discovery, uint64_t after);
static void discovery_visit_next(struct discovery *discovery);

static void discovery_on_entry(void *arg, int error, const struct seen *seen)
{
    struct discovery *discovery = arg;
    struct fs *fs = discovery->confinement->fs;
    struct slice key = discovery->keys[discovery->visited++];
    struct file_key scratch;
    if (error < 0 && error != -ENOENT) {
        discovery_end(discovery, -EIO);
        return;
    }
    if (error < 0 || seen->kind != TOYSTORE_DIRECTORY) {
        discovery_visit_next(discovery);
        return;
    }
    slice_replace(&discovery->prefix, dir_prefix_of(seen, key, &scratch));
    if (directory_at(fs, discovery->prefix) == NULL) {
        struct inode *directory = inode_for(fs, 0, key, seen);
        confine_keep(discovery->confinement, directory);
        inode_release(directory);
    }
    discovery_list(discovery, 0);
}

static void discovery_visit_next(struct discovery *discovery)
{
    if (discovery->visited == discovery->count)
        discovery_end(discovery, 0);
    else
        dentry_stat(discovery->confinement->fs, discovery->keys[discovery->visited], 0,
                    discovery_on_entry, discovery);
}

static void discovery_on_listed(void *arg, const struct toystore_result *result)
{
    struct discovery *discovery = arg;
    int error = error_of(result);
    if (error < 0 && error != -ENOENT && error != -ENOTDIR) {
        discovery_end(discovery, -EIO);
        return;
    }
    for (size_t i = 0; i < result->entry_count && discovery->count < DIRECTORIES_MAX; i++)
        if (result->entries[i].kind == TOYSTORE_DIRECTORY &&
            name_join(discovery->prefix, slice_from(result->entries[i].name),
                      &discovery->keys[discovery->count]) == 0)
            discovery->count++;
    discovery->entries += result->entry_count;
    if (result->more && result->entry_count > 0)
        discovery_list(discovery, result->entries[result->entry_count - 1].cookie);
    else
        discovery_visit_next(discovery);
}

static void discovery_list(struct discovery *discovery, uint64_t after)
{
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(discovery->prefix),
                                       .after = after,
                                       .limit = PAGE_ENTRIES,
                                       .strict = 1};
    if (discovery->count < DIRECTORIES_MAX && discovery->entries < ENTRIES_MAX)
        fs_submit(discovery->confinement->fs, &request, discovery_on_listed, discovery);
    else
        discovery_visit_next(discovery);
}

void confine_discover(struct confinement *confinement, confine_done_fn *done, void *arg)
{
    struct discovery *discovery = base_alloc(sizeof *discovery);
    *discovery = (struct discovery){.confinement = confinement, .done = done, .arg = arg};
    slice_replace(&discovery->prefix, inode_prefix(confinement->top));
    discovery_list(discovery, 0);
}
