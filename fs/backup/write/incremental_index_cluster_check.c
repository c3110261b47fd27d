/* The cluster of an index; see incremental_index_cluster_check.h.
 *
 * Releases before 0.3.0 name no cluster, and drop the name when they rewrite an index. Such an
 * index is from this cluster if the directory still has one of its inode numbers: these are hashes
 * of random ids, so a file that is restored or written again in another cluster gets another one.
 */
#include "backup/write/incremental_index_cluster_check.h"

#include "base/name_quoting.h"
#include "tree/paths.h"
#include "backup/write/path_table_join.h"
#include "backup/write/tree_scan.h"
#include "client/spill_file.h"
#include "client/client.h"
#include "client/settings/snapshot_settings.h"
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

/* Returns the row's index entry, or NULL if its inode is unknown or the root, as in any cluster. */
static const struct stamp *known_inode(const struct row *row)
{
    return row->is_known && row->known.inode > FS_ROOT ? &row->known : NULL;
}

static const struct stamp *listed_inode(const struct row *row)
{
    return row->mark != ROW_UNLISTED ? &row->seen : NULL;
}

static void note_match(void *arg, struct row_cursor *at)
{
    (void)at;
    *(bool *)arg = true;
}

/* Returns EXIT_DONE if `directory` has an inode of the index, EXIT_NO if it has none, and
 * EXIT_NO_QUORUM, after printing the cause, if it cannot be listed. */
static int find_inode(struct store_client *client, const char *directory, struct index *index)
{
    struct store_io io;
    struct reply top = {0};
    struct tree_scan scan = {0};
    bool shares_inode = false;
    store_io_open(&io, client->remote);
    vfs_stat(io.vfs, (struct vfs_path){.text = directory}, reply_store, &top);
    int error = store_io_wait(&io, &top), status = EXIT_NO;
    if (error == 0 && S_ISDIR(top.attr.st_mode))
        tree_scan_run(&scan, &io, top.node, &index->files,
                      (struct tree_scan_options){.detail = VFS_LIST_NAMES});
    row_table_join(&index->files, &(struct row_join){.offers = known_inode,
                                                     .seeks = listed_inode,
                                                     .on_match = note_match,
                                                     .arg = &shares_inode});
    if (spill_has_failed())
        status = EXIT_NO_QUORUM; /* EXIT_NO would say that it is from another cluster */
    else if (shares_inode)
        status = EXIT_DONE;
    else if (store_io_failed(&io) || scan.errors > 0 ||
             (error < 0 && error != -ENOENT && error != -ENOTDIR))
        status = client_complain(*directory ? directory : "/",
                                 "cannot list it, so it is unknown whether the index is from this "
                                 "cluster; see toystore status");
    tree_scan_free(&scan);
    reply_clear(&top);
    store_io_close(&io);
    return status;
}

/* Returns true for the index of an empty store, whose chain may safely continue in any cluster. */
static bool is_of_empty_store(const char *directory, struct index *index)
{
    struct row_cursor at = {.rows = &index->files};
    bool has_top = row_cursor_seek(&at, "") != NULL;
    row_cursor_end(&at);
    return *directory == '\0' && index->files.count + index->versions.count == has_top;
}

int index_cluster_check(const struct index_cluster *cluster, const char *name,
                        const char *directory, struct index *index)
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
