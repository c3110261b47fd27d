/* file_id: changes the FILEID of an open file that no other mount knows under that id. */
#ifndef TOYSTORE_FS_CONTENT_FILE_ID_H
#define TOYSTORE_FS_CONTENT_FILE_ID_H

#include "fs/core/content/open_file_content.h"

/* Returns a new FILEID for a file that takes the place of `old`. The id is transient (left out of
 * automatic snapshots) if `old` is. */
struct toystore_op file_id_successor(struct fs *fs, const struct toystore_op *old);
/* Makes a new file transient, so that automatic snapshots omit it (rules/snapshot_retention.h).
 * Does nothing once the file has been published or has chunks, because their keys contain its
 * FILEID. */
void content_make_transient(struct content *content);

#endif
