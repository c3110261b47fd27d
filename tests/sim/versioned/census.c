/* census: counts the files that usage must show once all is quiet. A version and its copy at its
 * key count once, which is judged by their stamps. The nodes go by twin numbers instead. */
#include "sim/versioned/versioned.h"

#include "base/map.h"
#include "fs/core/store/op_id_encoding.h"
#include "vfs/versions/version_store_maintenance.h"
#include "vfs/vfs_hidden_bucket_dirs.h"

#include <stdlib.h>

struct census {
    struct sim *sim;
    struct vfs *vfs;
    struct map versions; /* a set of identities */
    struct map others;   /* a set of inode numbers: an interrupted rename leaves two names */
    unsigned pending;    /* calls */
};

static void census_on_listed(void *arg, const struct vfs_result *page);

static void census_on_annex(void *arg, const struct vfs_result *found)
{
    struct census *census = arg;
    if (found->error == 0)
        vfs_list(census->vfs, (struct vfs_path){.at = found->node}, 0, VFS_LIST_STAT,
                 census_on_listed, census);
    else if (found->error == -ENOENT)
        census->pending--;
    else
        sim_fail(census->sim, "when all is quiet an annex cannot be read: %s", found->why);
}

static void census_on_stat(void *arg, const struct vfs_result *found)
{
    struct census *census = arg;
    struct object_version version;
    if (found->error < 0)
        sim_fail(census->sim, "when all is quiet a file cannot be read: %s", found->why);
    if (S_ISDIR(found->attr.st_mode)) {
        census->pending++;
        vfs_annex(found->node, ANNEX_VERSIONS, VFS_MISSING_FAILS, census_on_annex, census);
        census_on_annex(census, found);
        return;
    }
    bool was_renamed = versions_parent(versions_parent(found->node)) == NULL; /* into the root */
    char *key = was_renamed ? NULL : versions_describe_data(found->node, &version);
    if (key) {
        struct buf identity = {0};
        put_op(&identity, &version.identity);
        map_put(&census->versions, buf_slice(&identity), census);
        buf_free(&identity);
    } else {
        map_put(&census->others, slice_of(&found->attr.st_ino, sizeof found->attr.st_ino), census);
    }
    free(key);
    census->pending--;
}

static void census_on_listed(void *arg, const struct vfs_result *page)
{
    struct census *census = arg;
    if (page->error < 0 || page->next != 0)
        sim_fail(census->sim, "when all is quiet a directory is not listed in one page");
    for (size_t i = 0; i < page->count; i++) {
        if (page->entries[i].node == NULL)
            sim_fail(census->sim, "when all is quiet %s cannot be read", page->entries[i].name);
        census->pending++;
        vfs_stat(census->vfs, (struct vfs_path){.at = page->entries[i].node}, census_on_stat,
                 census);
    }
    census->pending--;
}

static void census_on_freed(void *arg)
{
    ((struct census *)arg)->pending--;
}

static void census_wait(struct census *census)
{
    struct sim *sim = census->sim;
    uint64_t end_us = sim->now_us + 600 * SECOND;
    while (census->pending > 0 && sim->now_us < end_us)
        sim_loop_until(sim, sim->now_us + 10 * MS);
    if (census->pending > 0)
        sim_fail(sim, "when all is quiet the files are not counted");
}

unsigned versioned_count_files(struct mover_mount *mount)
{
    struct census census = {.sim = mount->sim,
                            .vfs = vfs_new(&(struct vfs_config){.face = mount->face, .strict = 1}),
                            .pending = 1};
    vfs_list(census.vfs, (struct vfs_path){0}, 0, VFS_LIST_STAT, census_on_listed, &census);
    census_wait(&census);
    census.pending = 1;
    vfs_free(census.vfs, census_on_freed, &census);
    census_wait(&census);
    unsigned count = (unsigned)(census.others.count + census.versions.count);
    map_free(&census.others);
    map_free(&census.versions);
    return count;
}
