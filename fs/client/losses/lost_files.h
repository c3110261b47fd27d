/* lost_files: decides whether a file is unreadable because of a loss that an administrator has
 * acknowledged (protocol/losses.md#acknowledged-losses). A backup or mirror then goes on without
 * that file, as it does without a version that a power cut has torn (rules/torn_files.h).
 *
 * That takes positive evidence from the cluster's lists. A file that is unreadable for any other
 * reason, or of which nothing can be found out, still fails the copy. */
#ifndef TOYSTORE_FS_CLIENT_LOSSES_LOST_FILES_H
#define TOYSTORE_FS_CLIENT_LOSSES_LOST_FILES_H

#include "client/client.h"
#include "client/files/blocking_store_io.h"

struct lost_files {
    struct store_client *client;
    /* Ids of chunks, pages and records acknowledged as lost (rules/lost_data_id_list.h). */
    struct buf parts;
    /* Ids of the files reported as lost (rules/reported_lost_files.h); empty while any loss is
     * unacknowledged. */
    struct buf files;
    /* Sorted ids of new files that a power cut left incomplete (rules/torn_files.h). */
    struct buf torn;
};

/* Reads the cluster's lists of lost data, once no node is searching for files that a power cut left
 * incomplete. No other request may be in progress on the connection. The caller frees *ret. */
void lost_files_read(struct store_client *client, struct lost_files *ret);
void lost_files_free(struct lost_files *lost);
static inline bool lost_files_are_none(const struct lost_files *lost)
{
    return lost->parts.size + lost->files.size + lost->torn.size == 0;
}

/* Returns true if a power cut has left `file` incomplete (torn), in the snapshot or the current
 * data that `io` reads. */
bool lost_files_have_torn(const struct lost_files *lost, struct store_io *io,
                          const struct toystore_op *file);
/* Returns true if a power cut has left an open file incomplete, or the file lacks a chunk or an
 * extent page because of an acknowledged loss. Sends no request if `lost` is empty. */
bool lost_files_have_data(const struct lost_files *lost, struct store_io *io,
                          struct vfs_file *file);
/* Returns true if `failed`, a call for the entry `name` of `directory`, has failed because that
 * entry, its file record or an extent page is lost. */
bool lost_files_have_name(const struct lost_files *lost, struct store_io *io,
                          const struct vfs_node *directory, const char *name,
                          const struct reply *failed);
/* Returns true if the file's record is listed as lost. A stat of such a file may still succeed,
 * with the original attributes of its directory entry. */
bool lost_files_list_record(const struct lost_files *lost, const struct toystore_op *file);
/* Returns true if the file `name` in `directory` is unreadable because of an acknowledged loss. */
bool lost_files_have(const struct lost_files *lost, struct store_io *io, struct vfs_node *directory,
                     const char *name);
/* Returns true if a corrupt record whose key is unknown can be put down to an acknowledged loss:
 * some files are listed as lost, and all losses are acknowledged. No other request may be in
 * progress on the connection. */
bool lost_files_have_all(const struct lost_files *lost);

#endif
