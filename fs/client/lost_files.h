/* lost_files: decides whether a file is unreadable because of a loss that an administrator has
 * acknowledged (PROTOCOL 18). A backup or mirror then goes on without that file.
 *
 * That takes positive evidence from the cluster's lists. A file that is unreadable for any other
 * reason, or of which nothing can be found out, still fails the copy. */
#ifndef TOYSTORE_FS_CLIENT_LOST_FILES_H
#define TOYSTORE_FS_CLIENT_LOST_FILES_H

#include "client/client.h"
#include "client/store_io.h"

struct lost_files {
    struct store_client *client;
    struct buf parts; /* see rules/lost_parts.h */
    struct buf files; /* see rules/reported_ids.h; empty while a loss is unacknowledged */
};

/* Reads the current lists. No call may be in progress. The caller frees *ret. */
void lost_files_read(struct store_client *client, struct lost_files *ret);
void lost_files_free(struct lost_files *lost);
static inline bool lost_files_are_none(const struct lost_files *lost)
{
    return lost->parts.size + lost->files.size == 0;
}

/* Returns true if an open file lacks a chunk or a page. Sends no request if nothing is listed. */
bool lost_files_have_data(const struct lost_files *lost, struct store_io *io,
                          struct vfs_file *file);
/* Returns true if `failed`, a call for the entry `name` of `directory`, has failed because that
 * entry, its file record or an extent page is lost. */
bool lost_files_have_name(const struct lost_files *lost, struct store_io *io,
                          const struct vfs_node *directory, const char *name,
                          const struct reply *failed);
/* Returns true if the record of this file is listed. A stat of such a file may succeed, with the
 * attributes that its name had at first. */
bool lost_files_list_record(const struct lost_files *lost, const struct toystore_op *file);
/* Opens the entry, and combines the tests of its data and its name. */
bool lost_files_have(const struct lost_files *lost, struct store_io *io, struct vfs_node *directory,
                     const char *name);
/* For a record whose key is not known, after a read has found it corrupt: returns true if the
 * nodes have nothing to report about it any more. No call may be in progress. */
bool lost_files_have_all(const struct lost_files *lost);

#endif
