/* The cluster of an index; see index_cluster.h.
 *
 * Releases before 0.3.0 name no cluster, and drop the name when they rewrite an index. Such an
 * index is from this cluster if the directory still has one of its inode numbers: these are hashes
 * of random ids, so a file that is restored or written again in another cluster gets another one.
 */
#include "backup/index_cluster.h"

#include "base/quote.h"
#include "tree/paths.h"
#include "backup/scan.h"
#include "client/client.h"
#include "client/snapshot_settings.h"
#include "fs/core/store/fs_types.h"

enum { PROTOCOL_CHAINED_INDEX = 6 }; /* the first whose release reads INDEX_FORMAT_CHAINED */

int index_cluster_read(struct store_client *client, struct index_cluster *ret)
{
    bool is_chained = cluster_allows(client, (enum protocol_allows)PROTOCOL_CHAINED_INDEX);
    *ret = (struct index_cluster){
        .client = client, .format = is_chained ? INDEX_FORMAT_CHAINED : INDEX_FORMAT_UNCHAINED};
    if (!client_cluster_id(client, ret->id, sizeof ret->id))
        return EXIT_NO_QUORUM;
    if (ret->id[0] == '\0')
        return client_complain(client->node,
                               "this node does not name its cluster; see toystore status");
    return EXIT_DONE;
}

static bool shares_inode(const struct scan *scan, const struct index *index)
{
    struct map inodes = {0};
    bool found = false;
    MAP_EACH(entry, &index->stamps)
    {
        struct stamp *stamp = entry->value;
        if (stamp->inode > FS_ROOT) /* 0 is unknown, and every cluster has the root */
            map_put(&inodes, slice_of(&stamp->inode, sizeof stamp->inode), stamp);
    }
    for (size_t i = 0; i < scan->count && !found; i++) {
        const uint64_t *inode = &scan->entries[i].stamp.inode;
        found = map_get(&inodes, slice_of(inode, sizeof *inode)) != NULL;
    }
    map_free(&inodes);
    return found;
}

/* Returns EXIT_DONE if `directory` has an inode of the index, EXIT_NO if it has none, and
 * EXIT_NO_QUORUM, after printing the cause, if it cannot be listed. */
static int find_inode(struct store_client *client, const char *directory, const struct index *index)
{
    struct store_io io;
    struct reply top = {0};
    struct scan scan = {0};
    store_io_open(&io, client->remote);
    vfs_stat(io.vfs, (struct vfs_path){.text = directory}, reply_store, &top);
    int error = store_io_wait(&io, &top), status = EXIT_NO;
    if (error == 0 && S_ISDIR(top.attr.st_mode))
        scan_tree(&scan, &io, top.node, "", VFS_LIST_NAMES, false);
    if (shares_inode(&scan, index))
        status = EXIT_DONE;
    else if (store_io_failed(&io) || scan.errors > 0 ||
             (error < 0 && error != -ENOENT && error != -ENOTDIR))
        status = client_complain(*directory ? directory : "/",
                                 "cannot list it, so it is unknown whether the index is from this "
                                 "cluster; see toystore status");
    scan_free(&scan);
    reply_clear(&top);
    store_io_close(&io);
    return status;
}

/* The chain of an empty store has nothing that another cluster could delete or replace. */
static bool is_of_empty_store(const char *directory, const struct index *index)
{
    return *directory == '\0' && index->stamps.count == (index_get(index, "") != NULL);
}

int index_cluster_check(const struct index_cluster *cluster, const char *name,
                        const char *directory, const struct index *index)
{
    bool is_named = index->cluster[0] != '\0';
    if (is_named ? strcmp(index->cluster, cluster->id) == 0 : is_of_empty_store(directory, index))
        return EXIT_DONE;
    int status = is_named ? EXIT_NO : find_inode(cluster->client, directory, index);
    if (status != EXIT_NO)
        return status;
    if (is_named)
        fprintf(stderr, "toystore: %s: is the index of another cluster, %s,", quote_name(name),
                quote_name(index->cluster));
    else
        fprintf(
            stderr,
            "toystore: %s: names no cluster, and none of its files is here. It may be the index "
            "of another cluster,",
            quote_name(name));
    fputs(" whose files a backup would record as deleted. Keep its archives, and start a new chain "
          "with a new index in another directory\n",
          stderr);
    return EXIT_NO;
}
